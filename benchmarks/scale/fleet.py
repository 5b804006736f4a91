"""Measure how many devices one embedded cloud can serve: `python -m benchmarks.scale.fleet`.

    python -m benchmarks.scale.fleet [--devices 500] [--rounds 2] [--json]

Simulated devices ask for work as often as the API requests, download the model, report that they train,
and upload an update, in rounds that need one update from each.
They do not train: the benchmark compares the duration of each request with the same request from a single device.
Afterwards it checks that every update is in its round, and verifies the run. Devices and cloud share the machine.
"""

import argparse
import hashlib
import json
import platform
import statistics
import tempfile
import threading
import time
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import numpy as np

from benchmarks.deployed import lift_limits
from benchmarks.tables import Table, add_write_option, say
from edgetrain import keys
from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import fresh_cloud
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import join
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.identity import device_key
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.device.training import RETRY_SECONDS
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.contracts import Availability, RunRow, SealedRound, TensorSpec, Ticket, UpdateOffer
from edgetrain.errors import ApiUnavailable
from edgetrain.federated import weights
from edgetrain.federated.protocol.assignment import make_assignment
from edgetrain.importing.imports import import_task
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.fleet.enrolling import enrol
from edgetrain.server.state.starting import start_or_resume
from edgetrain.storage.base import read_record
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task

TASK = "digits"
MODEL = "mlp"
STACKS: Final = ("EdgetrainFederated", "EdgetrainEdge")
ROUTES: Final = (
    "POST /device/enrolment",
    "GET /device/tasks/next",
    "POST /device/rounds/{id}/heartbeat",
    "POST /device/rounds/{id}/updates",
)
#: Requests of the single device.
ALONE: Final = 50
#: Devices that enrol concurrently.
JOINING: Final = 8
WINDOW: Final = 10
#: Devices wait longer after each failed attempt; the benchmark limits this more strictly.
MAX_PAUSE: Final = 15
#: Much longer than a round takes.
ROUND_SECONDS: Final = 1_800
AVAILABILITY: Final = Availability(examples=10)


@dataclass
class Times:
    """The durations of requests: kind -> seconds. `away`: requests without an answer, which devices repeat."""

    seconds: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    away: list[str] = field(default_factory=list)
    answered: list[float] = field(default_factory=list)

    def of[T](self, kind: str, ask: Callable[[], T]) -> T:
        """Return the result of `ask`, repeated until there is an answer, with growing pauses as on devices."""
        pauses = Pauses(RETRY_SECONDS, MAX_PAUSE)
        while True:
            began = time.monotonic()
            try:
                answer = ask()
            except ApiUnavailable as error:
                self.away.append(f"{kind}: {error}")
                time.sleep(pauses.after(answered=False))
                continue
            self.answered.append(time.monotonic())
            self.seconds[kind].append(self.answered[-1] - began)
            return answer

    def busiest(self) -> float:
        """Return the requests a second in the busiest `WINDOW` seconds."""
        ends = sorted(self.answered)
        return max(bisect_right(ends, begin + WINDOW) - number for number, begin in enumerate(ends)) / WINDOW


def live(device: DeviceApi, specs: Sequence[TensorSpec], times: Times, over: threading.Event) -> None:
    """Run a device until the run is over."""
    while not over.is_set():
        answer = times.of("ask for work", lambda: device.next_task(TASK, AVAILABILITY))
        if answer.ticket is None:
            over.wait(answer.seconds)
        else:
            take_part(device, answer.ticket, specs, times)


def take_part(device: DeviceApi, ticket: Ticket, specs: Sequence[TensorSpec], times: Times) -> None:
    times.of("fetch the model", lambda: b"".join(device.transfers.download(ticket.weights.url, ticket.weights.size)))
    times.of("heartbeat", lambda: device.heartbeat(ticket))
    update = made_up(ticket, specs)
    digest = hashlib.sha256(update).hexdigest()
    offer = UpdateOffer(ticket=ticket.ticket, num_examples=AVAILABILITY.examples, size=len(update), sha256=digest)
    upload = times.of("offer the update", lambda: device.offer(ticket, offer)).upload
    if upload is not None:
        times.of("upload it", lambda: device.transfers.put(upload.url, upload.headers, update))
    if not times.of("have it counted", lambda: device.offer(ticket, offer)).counted:
        raise SystemExit(f"an update of {ticket.client} was uploaded and is not found")


def made_up(ticket: Ticket, specs: Sequence[TensorSpec]) -> bytes:
    """Return an update without training."""
    rng = np.random.default_rng(list(ticket.client.encode()))
    delta = {spec.name: rng.random(spec.shape, np.float32) / 100 for spec in specs}
    return weights.encode(delta, make_assignment(ticket).metadata(AVAILABILITY.examples))


def enrolled(connection: Connection, url: str, name: str, folder: Path) -> DeviceApi:
    """Enrol a device and return its API."""
    publisher, store = connect_publisher(connection)
    http = UrllibHttp()
    code = enrol(store, publisher, name, url, datetime.now(UTC)).code
    return DeviceApi(join(folder, url, code, http), device_key(folder), http)


@contextmanager
def deployed() -> Iterator[tuple[Connection, Federation, Path]]:
    """Start a separate cloud with a task whose model is small: updates have 27 kB."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-fleet-") as scratch:
        folder = Path(scratch)
        with fresh_cloud(folder / "cloud") as running:
            deploy_application(running.endpoint, only=STACKS)
            connection = Connection.embedded(running.endpoint)
            federation = connect(connection)
            # Devices enrol gradually. Without raised limits some would get 429 although the cloud could answer.
            lift_limits(connection, read_outputs(connection)["ApiId"], *ROUTES)
            import_task(
                federation, get_task(TASK), Split(clients=2, alpha=1, seed=0), model=MODEL, progress=lambda _: None
            )
            yield connection, federation, folder


def measure(size: int, rounds: int) -> dict[str, Any]:
    """Return all figures of one run."""
    specs = load_or_build(get_task(TASK), MODEL).spec.weights
    with deployed() as (connection, federation, folder):
        url = federation.outputs.require("api_url")
        say(f"{size} devices join")
        began = time.monotonic()
        with ThreadPoolExecutor(JOINING) as pool:
            names = [f"device-{number}" for number in range(size)]
            fleet = list(pool.map(lambda name: enrolled(connection, url, name, folder / name), names))
        joined = time.monotonic() - began
        alone = Times()
        together = Times()
        for _ in range(ALONE):
            alone.of("ask for work", lambda: fleet[0].next_task(TASK, AVAILABILITY))
        say(f"{rounds} rounds with all of them")
        wanted = {"lambda": 0, "device": size}
        run_input = {
            "task": TASK,
            "run_id": "fleet",
            "rounds": rounds,
            "cohort": wanted,
            "device_wait_seconds": ROUND_SECONDS,
        }
        start_or_resume(federation, run_input)
        over = threading.Event()
        began = time.monotonic()
        with ThreadPoolExecutor(size) as pool:
            lives = [pool.submit(live, device, specs, together, over) for device in fleet]
            row = ended(federation, "fleet")
            seconds = time.monotonic() - began
            over.set()
            for life in lives:
                life.result()
        counted = [
            len(read_record(federation.runs, keys.sealed_round("fleet", number), SealedRound).accepted)
            for number in range(1, rounds + 1)
        ]
        findings = verify_run(federation.runs, federation.models, "fleet").findings
    return {
        "devices": size,
        "rounds": rounds,
        "status": row.status,
        "updates_counted": counted,
        "findings": [str(finding) for finding in findings],
        "seconds": round(seconds, 1),
        "requests": len(together.answered),
        "busiest_a_second": round(together.busiest(), 1),
        "joined_a_second": round(size / joined, 1),
        "without_answer": len(together.away),
        "alone": summary(alone.seconds),
        "together": summary(together.seconds),
    }


def ended(federation: Federation, run_id: str) -> RunRow:
    """Return the run's row once the run has ended."""
    while True:
        time.sleep(1)
        row = next((row for row in federation.state_table.runs() if row.run_id == run_id), None)
        if row is not None and row.status != "RUNNING":
            return row


def summary(seconds: Mapping[str, list[float]]) -> dict[str, dict[str, float]]:
    """Return milliseconds by kind of request."""
    rows = {}
    for kind, times in seconds.items():
        cuts = statistics.quantiles(times, n=100, method="inclusive")
        rows[kind] = {"requests": len(times), "p50_ms": round(1000 * cuts[49], 1), "p99_ms": round(1000 * cuts[98], 1)}
    return rows


def show(document: dict[str, Any], page: Path | None) -> None:
    """Print the figures as a table."""
    table = Table("fleet", "request", "how many", "p50 ms", "p99 ms", "p50 / single device")
    bound = document["alone"]["ask for work"]["p50_ms"]
    for kind, row in document["together"].items():
        ratio = f"{row['p50_ms'] / bound:.1f}" if kind == "ask for work" else ""
        table.add_row(kind, f"{row['requests']:,}", f"{row['p50_ms']:g}", f"{row['p99_ms']:g}", ratio)
    table.show(page)
    print(
        f"{document['devices']} devices, {document['rounds']} rounds in {document['seconds']} s: "
        f"{document['requests']:,} requests, {document['busiest_a_second']} a second in the busiest {WINDOW} seconds, "
        f"{document['without_answer']} without an answer; updates counted: {document['updates_counted']}, "
        f"run {document['status']}, findings of its verification: {len(document['findings'])}"
    )


def main() -> None:
    """Read the arguments, measure, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=int, default=500)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    if arguments.devices < 1 or arguments.rounds < 1:
        parser.error("--devices and --rounds: expected at least 1")
    document = {
        "benchmark": "fleet",
        "python": platform.python_version(),
        **measure(arguments.devices, arguments.rounds),
    }
    if arguments.json:
        print(json.dumps(document, indent=2))
    else:
        show(document, arguments.write)


if __name__ == "__main__":
    main()
