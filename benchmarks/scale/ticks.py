"""Measure the ticks and the console's overview with a large fleet and a year's history:
`python -m benchmarks.scale.ticks`.

benchmarks/README.md describes the method.
"""

import argparse
import hashlib
import resource
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final

import numpy as np

from benchmarks.scale.memory_services import MACHINE, OWN_KEY, Generated, MemoryServices
from benchmarks.tables import add_write_option, markdown, show
from edgetrain import contracts, keys, limits
from edgetrain.aws import row_keys
from edgetrain.aws.telemetry import Measures
from edgetrain.common.p256 import new_key, public_pem
from edgetrain.contracts.devices import StagePlan, Stages
from edgetrain.contracts.drift import Counts, CountsPart, ReceivedCounts, Reference, SourceRow, WatchRow
from edgetrain.contracts.schedules import TaskSchedule, format_time
from edgetrain.federated.fleet.histograms import hide_small_groups
from edgetrain.federated.fleet.watches import add_part
from edgetrain.models.inference.counting import HistogramCounter
from edgetrain.models.inference.quantities import Quantity
from edgetrain.server.api.devices.enrol_device import ID_DIGITS
from edgetrain.server.api.fleet.list_fleet import list_devices
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.http import Request, Response
from edgetrain.server.api.models.list_models import list_models
from edgetrain.server.api.monitoring.get_monitoring import get_monitoring
from edgetrain.server.api.runs.list_runs import list_runs
from edgetrain.server.operations.run_schedules import run_schedules
from edgetrain.server.operations.schedules.planning import make_attempt
from edgetrain.server.operations.schedules.services import EdgeServices
from edgetrain.server.operations.watch_fleet import watch_fleet
from edgetrain.server.state.fleet.task_devices import Reporter

NOW: Final = datetime(2026, 12, 31, 12, 1, tzinfo=UTC)
YESTERDAY: Final = (NOW - timedelta(days=1)).isoformat()
COLUMNS: Final = 43
FILES_OF_VERSION: Final = 7
#: Every device with such a number has a part waiting, or a full disk. They are primes, so that all tasks have some.
WAITING_EVERY: Final = 11
UNHEALTHY_EVERY: Final = 101
#: More parts than one tick adds.
MAX_WAITING: Final = 1_000
#: The processor seconds that a tick and a page may take.
MAX_TICK_SECONDS: Final = 20
MAX_PAGE_SECONDS: Final = 2
MAX_TICKS: Final = 60


def make_counts() -> Counts:
    """Return a day's counts of a regression on a table."""
    quantities = [Quantity("answer", scale=1), *(Quantity("column", f"sensor {at}", scale=1) for at in range(COLUMNS))]
    values = np.random.default_rng(0).normal(size=(8_000, len(quantities)))
    return hide_small_groups(HistogramCounter(quantities).count(values, values), limits.MIN_GROUP)


def name_task(number: int) -> str:
    """Return the name of the task with this number."""
    return f"task-{number:02}"


@dataclass(frozen=True)
class Numbering:
    """The devices by their numbers. Ids are spread evenly, as hashes are. The first task has every second device."""

    devices: int
    tasks: int

    def make_id(self, number: int) -> str:
        """Return a device's id."""
        return f"{number * 16**ID_DIGITS // self.devices:0{ID_DIGITS}x}"

    def find_task(self, number: int) -> str:
        """Return a device's task."""
        return name_task(1 + number // 2 % (self.tasks - 1) if number % 2 else 0)

    def list_numbers(self, task: int) -> range:
        """Return the numbers of a task's devices."""
        return range(2 * task - 1, self.devices, 2 * (self.tasks - 1)) if task else range(0, self.devices, 2)


def receive(task: str, source: str, part: CountsPart) -> ReceivedCounts:
    """Return a part as it has arrived: yesterday if it ends a day, and otherwise now."""
    at = YESTERDAY if part.ends_day else NOW.isoformat()
    return ReceivedCounts(task=task, source=source, received_at=at, part=part)


def store_fleet(cloud: MemoryServices, fleet: Numbering, version: int, counts: Counts) -> None:
    """Store the devices with counts of two versions, and waiting parts.

    Their rows are made on demand, so a million cost nothing.
    """
    row: WatchRow | None = None
    for name in ("first", "second", "third"):
        part = CountsPart(id=name, version=version, counts=counts, ends_day=name != "third")
        row = add_part(row, receive("any", OWN_KEY, part), counts, YESTERDAY)
    assert row is not None
    drift = row.watch.drift
    judged_at = row.judged_at

    def share(partition: str, numbers: range, text: str) -> None:
        cloud.table[partition].generated = Generated(numbers, fleet.make_id, lambda _: text)

    def make_report(number: int) -> str:
        report = contracts.DeviceReport(
            task=fleet.find_task(number),
            version=version,
            pictures=1,
            errors=0,
            queued=0,
            dropped=0,
            software="1",
            problems=() if number % UNHEALTHY_EVERY else ("disk_full",),
        )
        device = fleet.make_id(number)
        return contracts.ReportRow(device=device, report=report, reported_at=NOW.isoformat()).model_dump_json()

    def make_source(number: int) -> str:
        source = fleet.make_id(number)
        task = fleet.find_task(number)
        return SourceRow(source=source, task=task, version=version, drift=drift, judged_at=judged_at).model_dump_json()

    everyone = range(fleet.devices)
    enrolled = contracts.DeviceRow(
        device=OWN_KEY, name=OWN_KEY, public_key=public_pem(new_key().public_key()), enrolled_at=YESTERDAY
    )
    share(row_keys.DYNAMO_DEVICES, everyone, enrolled.model_dump_json())
    cloud.table[row_keys.DYNAMO_REPORTS].generated = Generated(
        everyone, lambda number: row_keys.dynamo_report(fleet.make_id(number), fleet.find_task(number)), make_report
    )
    cloud.table[row_keys.DYNAMO_SOURCES].generated = Generated(
        everyone,
        lambda number: row_keys.dynamo_source(fleet.make_id(number), fleet.find_task(number), version),
        make_source,
    )
    check_in = contracts.CheckIn(
        client=OWN_KEY, kind="device", availability=contracts.Availability(examples=500), seen_at=NOW.timestamp()
    )
    reporter = Reporter(device=OWN_KEY, renewed_at=NOW.timestamp())
    for number in range(fleet.tasks):
        task = name_task(number)
        own = fleet.list_numbers(number)
        share(row_keys.dynamo_check_ins(task), own, check_in.model_dump_json())
        share(row_keys.dynamo_reporters(task), own, reporter.model_dump_json())
        for one in (version - 1, version):
            share(row_keys.dynamo_watches(task, one), own, row.model_dump_json())
        store_rollout(cloud, task, len(own), version, counts)
    waiting = CountsPart(id="waiting", version=version, counts=counts, ends_day=False)
    for number in everyone[::WAITING_EVERY][:MAX_WAITING]:
        cloud.monitoring.receive(receive(fleet.find_task(number), fleet.make_id(number), waiting))


def store_rollout(cloud: MemoryServices, task: str, devices: int, version: int, counts: Counts) -> None:
    """Store a task's roll-out, with a stage and a judgement that are due."""
    order = contracts.RolloutOrder(task=task, sequence=1, version=version, previous=version - 1, ordered_at=YESTERDAY)
    stages = Stages(plan=StagePlan(percents=(50,), wait_seconds=86_400), index=0, began_at=YESTERDAY)
    signed = contracts.Signed(body=order.model_dump_json(), signature="AAAA")
    cloud.table[row_keys.DYNAMO_ROLLOUTS].put(
        task,
        contracts.Rollout(
            order=signed, ordinal=1, percent=50, chosen=devices // 2, halts_at=20, changed_at=YESTERDAY, stages=stages
        ),
    )
    for one in (version - 1, version):
        cloud.objects.put(keys.model_file(task, one, keys.REFERENCE_FILE), Reference(counts=counts))
    cloud.monitoring.request_judgement(task, version, "devices")


def store_versions(cloud: MemoryServices, task: str, versions: int) -> None:
    """Store a task's program, and its versions."""
    spec = contracts.TaskSpec(
        task=task,
        title=task,
        model="m",
        program_batch=1,
        x=contracts.TensorSpec(name="x", shape=(COLUMNS,)),
        y=(contracts.TensorSpec(name="y", shape=()),),
        weights=(),
        labels=("a", "b"),
        loss="own",
        client=contracts.ClientSettings(),
    )
    body = spec.model_dump_json().encode()
    file = contracts.FileEntry(
        name=keys.SPEC_FILE,
        key=keys.program_file(task, "p", keys.SPEC_FILE),
        sha256=hashlib.sha256(body).hexdigest(),
        size=len(body),
    )
    cloud.objects.put(keys.program_pointer(task), contracts.ProgramPointer(task=task, program_id="p", files=(file,)))
    cloud.objects.put(file.key, spec)
    for version in range(1, versions + 1):
        manifest = contracts.Manifest(
            task=task, version=version, created_at=YESTERDAY, files=(), metrics={}, lineage={}
        )
        cloud.objects.put(keys.model_file(task, version, keys.MANIFEST_FILE), manifest)
        for number in range(1, FILES_OF_VERSION):
            cloud.objects.put(keys.model_file(task, version, f"file-{number}"), "")


def store_schedules(cloud: MemoryServices, task: str, days: int) -> None:
    """Store a daily retraining and a daily evaluation that are due, with their earlier attempts and runs."""
    run = contracts.RunRow(
        run_id=OWN_KEY,
        task=task,
        status="SUCCEEDED",
        execution_arn=f"{MACHINE}:{OWN_KEY}",
        created_at=YESTERDAY,
        rounds=3,
    ).model_dump_json()
    for rounds in (3, 0):
        schedule = TaskSchedule(
            task=task,
            purpose="retrain" if rounds else "evaluate",
            architecture="federated",
            input={"task": task, "rounds": rounds, "cohort": {"device": 20}},
            every_seconds=86_400,
            next_at=format_time(NOW),
            monthly_dollars=50,
            set_at=YESTERDAY,
        )
        cloud.table[row_keys.DYNAMO_SCHEDULES].put(row_keys.dynamo_task_entry(task, schedule.name), schedule)
        for day in range(days):
            attempt = make_attempt(schedule, format_time(NOW - timedelta(days=days - day)))
            attempt = attempt.replace(input=schedule.input, version=day + 1, dollars=0.01).end(
                "measured", "accuracy is 0.93 on 500 examples"
            )
            cloud.table[row_keys.dynamo_attempts(task)].put(row_keys.dynamo_point(attempt.due_at, attempt.id), attempt)
            cloud.table[row_keys.DYNAMO_RUNS].put(attempt.id, run)


def measure_calls(
    cloud: MemoryServices, call: Callable[[], object], is_done: Callable[[], bool], bound: float
) -> list[object]:
    """Repeat a call until its work is done.

    Return their number, and the most requests, processor seconds and memory of one.
    """
    seconds = list[float]()
    requests = list[int]()
    while not seconds or not is_done():
        if len(seconds) == MAX_TICKS:
            raise RuntimeError(f"work is left after {MAX_TICKS} calls")
        began = time.process_time()
        cloud.requests = 0
        answer = call()
        if isinstance(answer, Response) and answer.body is not None:
            answer.body.model_dump_json()
        seconds.append(time.process_time() - began)
        requests.append(cloud.requests)
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // (2**20 if sys.platform == "darwin" else 2**10)
    return [len(seconds), f"{max(requests):,}", f"{max(seconds):.1f}", f"{max(seconds) / bound:.2f}", peak_mb]


def store_deployment(devices: int, tasks: int, days: int) -> MemoryServices:
    """Return services with a fleet, and its tasks' history."""
    cloud = MemoryServices()
    store_fleet(cloud, Numbering(devices, tasks), days, make_counts())
    for task in map(name_task, range(tasks)):
        store_versions(cloud, task, days)
        store_schedules(cloud, task, days)
    return cloud


def measure(devices: int, tasks: int, days: int) -> Iterator[list[object]]:
    """Yield the row of each tick and each route."""
    cloud = store_deployment(devices, tasks, days)

    def is_watched() -> bool:
        is_waiting = cloud.table[row_keys.DYNAMO_COUNTS].texts or cloud.table[row_keys.DYNAMO_DUE_JUDGEMENTS].texts
        have_passed = all(one.stages and one.stages.is_complete for one in cloud.devices.rollouts())
        return have_passed and not is_waiting and cloud.monitoring.findings.read_sweep().after is None

    watch = partial(watch_fleet, cloud.devices, cloud.models, Measures(), NOW)
    yield ["WatchFleet", *measure_calls(cloud, watch, is_watched, MAX_TICK_SECONDS)]
    advance = partial(run_schedules, EdgeServices(cloud, cloud.executions, None), {}, NOW)
    yield ["RunSchedules", *measure_calls(cloud, advance, lambda: len(cloud.started) == 2 * tasks, MAX_TICK_SECONDS)]
    routes: dict[str, Callable[[Request], Response]] = {
        "/runs?view=overview": partial(list_runs, cloud.watched_runs, cloud.watched_rounds),
        "/models?view=overview": partial(
            list_models, cloud.catalogue, {}, cloud.devices, can_roll_out=True, has_endpoints=True
        ),
        "/devices?health=unhealthy": partial(
            list_devices, Fleet(cloud.devices, cloud.sites, cloud.models, NOW.timestamp)
        ),
        "/monitoring": partial(get_monitoring, cloud.monitoring, partial(cloud.schedules.entries, NOW)),
    }
    for path, route in routes.items():
        request = Request(query=path.partition("?")[2], claims={"cognito:groups": "[operators]"})
        yield [f"`GET {path}`", *measure_calls(cloud, partial(route, request), lambda: True, MAX_PAGE_SECONDS)]


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.scale.ticks", description=__doc__)
    parser.add_argument("--devices", type=int, default=10_000)
    parser.add_argument("--tasks", type=int, default=50)
    parser.add_argument("--days", type=int, default=365)
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    head = [
        "function",
        "calls until all is done",
        "requests",
        "processor seconds",
        "relative to its bound",
        "peak MB so far",
    ]
    show(markdown(head, measure(options.devices, options.tasks, options.days)), "ticks", options.write)


if __name__ == "__main__":
    main()
