"""Measure the restart of a cloud: how fast its objects and items are restored, and how fast they were written.

    python -m benchmarks.speed.restart [--objects 5000] [--items 20000] [--bytes 4096] [--json]

Both are measured in this process, through the HTTP front and without sockets:
the time is that of the store and of moto, not of HTTP. A write ends when it is on the disk.
The CPU time of a restart hardly depends on the machine's other load.
"""

import argparse
import json
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from localcloud.durable import Store
from localcloud.dynamodb import DynamoDbApi
from localcloud.front import Front
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.s3 import S3Api, objects

BUCKET = "benchmark"
TABLE = "benchmark"
BATCH = 25
WRITERS = 16


class Data:
    """S3 and DynamoDB on a folder, as in a cloud."""

    def __init__(self, folder: Path) -> None:
        objects.backend().reset()
        moto = MotoApplication()
        self.store = Store(folder)
        self.s3 = S3Api(moto, folder / "objects", self.store)
        self.dynamodb = DynamoDbApi(moto, self.store)
        front = Front(moto, b"{}")
        front.serve("s3", self.s3)
        front.serve("dynamodb", self.dynamodb)
        self.clients = Loopback(front)


def seconds(work: Callable[[], Any]) -> float:
    start = time.perf_counter()
    work()
    return time.perf_counter() - start


def restored(work: Callable[[], int], expected: int) -> dict[str, float]:
    """Return the seconds and CPU seconds of restoring the data."""
    start = time.perf_counter()
    used = time.process_time()
    count = work()
    measured = {"restore_seconds": time.perf_counter() - start, "restore_cpu_seconds": time.process_time() - used}
    if count != expected:
        raise SystemExit(f"{count} came back of {expected}")
    return measured


def repeat(work: Callable[[int], Any], count: int) -> None:
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(work, range(count)))


def fill(data: Data, count: int, items: int, size: int) -> tuple[float, float]:
    """Write objects and items; return the seconds for each kind."""
    s3 = data.clients.client("s3")
    dynamodb = data.clients.client("dynamodb")
    s3.create_bucket(Bucket=BUCKET)
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    dynamodb.create_table(
        TableName=TABLE,
        KeySchema=[{"AttributeName": "PK", "KeyType": "HASH"}, {"AttributeName": "SK", "KeyType": "RANGE"}],
        AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in ("PK", "SK")],
        BillingMode="PAY_PER_REQUEST",
    )

    def put(number: int) -> None:
        body = number.to_bytes(8, "big") * (size // 8)
        s3.put_object(Bucket=BUCKET, Key=f"runs/{number % 50}/{number}", Body=body, Metadata={"number": str(number)})

    def put_batch(number: int) -> None:
        first = number * BATCH
        rows = [
            {"PK": {"S": f"run#{n % 100}"}, "SK": {"S": str(n)}, "examples": {"N": str(n)}, "key": {"S": "k" * 60}}
            for n in range(first, min(first + BATCH, items))
        ]
        dynamodb.batch_write_item(RequestItems={TABLE: [{"PutRequest": {"Item": row}} for row in rows]})

    return seconds(lambda: repeat(put, count)), seconds(lambda: repeat(put_batch, -(-items // BATCH)))


def measure(count: int, items: int, size: int) -> dict[str, Any]:
    """Write, restart, and count the restored data."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-restart-") as name:
        folder = Path(name)
        data = Data(folder)
        writing, keeping = fill(data, count, items, size)
        data.store.close()
        again = Data(folder)
        back = restored(again.s3.restore, count), restored(again.dynamodb.restore, items)
    return {
        "objects": {"count": count, "bytes": size, "written_per_second": count / writing, **back[0]},
        "items": {"count": items, "written_per_second": items / keeping, **back[1]},
    }


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=5_000)
    parser.add_argument("--items", type=int, default=20_000)
    parser.add_argument("--bytes", type=int, default=4_096)
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args(arguments)
    measured = measure(options.objects, options.items, options.bytes)
    if options.json:
        print(json.dumps(measured))
        return
    for name, of in measured.items():
        wall = of["restore_seconds"]
        cpu = of["restore_cpu_seconds"]
        print(
            f"{of['count']:,} {name}: written {of['written_per_second']:,.0f}/s, back in {wall:.2f} s "
            f"({of['count'] / wall:,.0f}/s), {cpu:.2f} s of the processor ({of['count'] / cpu:,.0f}/s)"
        )


if __name__ == "__main__":
    main()
