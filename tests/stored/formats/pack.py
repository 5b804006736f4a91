"""Pack what a release has stored as a test's input: `python pack.py FOLDER NUMBER`.

`FOLDER/data` is the data directory of a stopped embedded cloud, and the rest are a user's files: task files, saved
models, devices' folders and their answers. The archive has those, each account's rows and objects, and no code.
"""

import io
import json
import re
import sqlite3
import sys
import tarfile
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from tempfile import gettempdir

#: A larger run, version, program, data set or user's folder keeps only its records.
MAX_BYTES = 260_000
RECORDS = (".json", ".jsonl", ".py", ".toml")
MAX_RECORD_BYTES = 100_000
BUCKETS = re.compile(r"edgetrain(?:storage|site)-([a-z]+)bucket", re.IGNORECASE)
TABLES = re.compile(r"Edgetrain(?:Storage|Site)-")


def read_account(folder: Path, name: str) -> Iterator[tuple[str, bytes]]:
    with closing(sqlite3.connect(f"file:{folder}/store.sqlite?immutable=1", uri=True)) as store:
        rows = store.execute("select kind, owner, name, text from rows order by kind, owner, name").fetchall()
    items = [text for kind, table, _, text in rows if kind == "item" and TABLES.match(table)]
    yield f"accounts/{name}/rows.jsonl", "\n".join(items).encode()
    for kind, bucket, key, text in rows:
        if kind == "object" and (match := BUCKETS.match(bucket)) and (sha256 := json.loads(text)[-1].get("sha256")):
            yield f"accounts/{name}/{match[1]}/{key}", (folder / "objects" / sha256[:2] / sha256).read_bytes()


def read_files(folder: Path) -> Iterator[tuple[str, bytes]]:
    data = folder / "data"
    for store in sorted(data.rglob("store.sqlite")):
        yield from read_account(store.parent, "operator" if store.parent == data else store.parent.name)
    for file in sorted(folder.rglob("*")):
        if file.is_file() and not file.is_relative_to(data) and "__pycache__" not in file.parts:
            yield file.relative_to(folder).as_posix(), file.read_bytes()


def find_group(name: str) -> tuple[str, ...]:
    """Return the folder that is kept whole or not, such as that of a run."""
    return tuple(name.split("/")[: 5 if name.startswith("accounts/") else 2])


def pack(folder: Path, number: int) -> None:
    # Reports are large, and the output of some commands names a folder of this machine.
    here = gettempdir().encode() + b"/"
    files = {name: body for name, body in read_files(folder) if not name.endswith(".html") and here not in body}
    sizes = Counter()
    for name, body in files.items():
        sizes[find_group(name)] += len(body)
    with tarfile.open(Path(__file__).with_name(f"{number}.tar.xz"), "w:xz") as archive:
        for name, body in files.items():
            if sizes[find_group(name)] <= MAX_BYTES or (name.endswith(RECORDS) and len(body) <= MAX_RECORD_BYTES):
                member = tarfile.TarInfo(name)
                member.size = len(body)
                member.mode = 0o600
                archive.addfile(member, io.BytesIO(body))


if __name__ == "__main__":
    pack(Path(sys.argv[1]), int(sys.argv[2]))
