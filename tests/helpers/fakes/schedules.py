"""A deployment in memory for schedules. Runs pass the real StartRun, and then end as a test says."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from typing import Any

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts import (
    ClosedRound,
    EvaluatedRound,
    FileEntry,
    FrozenWeight,
    Manifest,
    ReportedRound,
    RoundCost,
    ServedPointer,
    SiteRow,
)
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Attempt, TaskSchedule, format_time
from edgetrain.server.operations.run_schedules import run_schedules
from edgetrain.server.operations.schedules.services import EdgeServices, Services
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.live_version import find_live_version
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.schedules import ScheduleStore, allow_rollouts
from edgetrain.storage.base import write_record
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.devices import FakeKms, MemoryTable
from tests.helpers.fakes.federation import ARN, MemoryExecutions
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.stores import memory_stores
from tests.helpers.rounds.federation import Federation, put_data, put_program

DAY = timedelta(days=1)
DEVICES = {"cohort": {"lambda": 0, "device": 2}}
PLAN = StagePlan(percents=(10, 100), wait_seconds=60)
SERVED_SPEC = SPEC.model_copy(update={"frozen": (FrozenWeight(name="bias", offset=0, axes=(0,)),)})


@cache
def _play_round() -> ClosedRound:
    federation = Federation()
    put_program(federation.stores)
    put_data(federation.stores, 6)
    federation.start()
    federation.play()
    return federation.closed()


@contextmanager
def store_schedule(store: ScheduleStore, task: str) -> Iterator[None]:
    """Store a schedule that is due next week, with two attempts that have ended."""
    now = datetime.now(UTC)
    at = now.isoformat()
    common = {"task": task, "architecture": "central", "input": {}}
    weekly = {"every_seconds": 7 * 86_400, "next_at": (now + timedelta(7)).isoformat(), "set_at": at}
    schedule = TaskSchedule(**common, **weekly, purpose="retrain", monthly_dollars=5)
    ended = partial(Attempt, **common, phase="ended", due_at=at, ended_at=at)
    store.add_attempt(
        schedule, ended(id="a", outcome="worse", version=2, dollars=4.9, why="its AP50 is 0.1, below 0.4"), now
    )
    store.add_attempt(schedule, ended(id="b", outcome="budget_spent", why="0.10 dollars are left for this month"), now)
    store.change(task, schedule.name, lambda _: schedule)
    try:
        yield
    finally:
        store.delete(schedule)


class Scheduled:
    """The stores of RunSchedules with the toy task, whose version 1 is live. `now` moves only on request."""

    def __init__(self) -> None:
        self.now = datetime(2026, 3, 2, 3, tzinfo=UTC)
        self.table = MemoryTable()
        self.rows = TableRows(self.table, "table")
        self.devices = DeviceStore(self.rows)
        self.sites = SiteStore(self.rows)
        self.schedules = ScheduleStore(self.rows)
        self.stores = stores = replace(memory_stores(), sites=self.sites, devices=self.devices)
        self.data = stores.data
        self.runs = stores.runs
        self.models = stores.models
        self.state_table = stores.state_table
        self.tickets = stores.tickets
        self.monitoring = self.devices.monitoring
        self.executions = MemoryExecutions()
        self.promotions = MemoryExecutions()
        self.rollouts = Rollouts(self.devices, self.models, Publisher(FakeKms(), "key"), lambda: self.now)
        self.edge = EdgeServices(self, self.promotions, self.rollouts.roll_out)
        self.versions: list[Manifest] = []
        put_program(stores, made=SERVED_SPEC)
        put_data(stores, 4)
        self.serve(self.publish().version)

    def set(self, given: dict[str, Any] | None = None, **fields: Any) -> None:
        """Set a daily schedule that is due now."""
        usual = {"task": "toy", "purpose": "retrain", "architecture": "federated", "every_seconds": 86_400}
        usual |= {"monthly_dollars": 5, "next_at": format_time(self.now), "set_at": format_time(self.now)}
        row = TaskSchedule(input={"task": "toy", **(given or {})}, **usual | fields)
        self.schedules.change(row.task, row.name, lambda _: row)
        allow_rollouts(self.models, row)

    def tick(self, after: timedelta = timedelta(0), services: Services | None = None, **event: str) -> Attempt | None:
        """Run the function twice, as a repeated delivery would, and return the newest attempt."""
        self.now += after
        for _ in range(2):
            run_schedules(services or self.edge, event, self.now)
        return next((one for entry in self.schedules.entries(self.now, "toy") for one in entry.attempts), None)

    def join(self, name: str, declared: dict[str, Any] | None = None) -> None:
        row = SiteRow(name=name, device=name, account=None, tasks=("toy",), wake=None, joined_at="", declared=declared)
        self.rows.put(row_keys.DYNAMO_SITES, name, row)

    def publish(
        self, model: str = keys.MODEL_FILE, metrics: dict[str, float] | None = None, **lineage: Any
    ) -> Manifest:
        version = len(self.versions) + 1
        files = []
        program = {
            name: self.models.get(keys.program_file("toy", "p1", name)) for name in (keys.WEIGHTS_FILE, keys.SPEC_FILE)
        }
        for name, body in {**program, model: b"model"}.items():
            key = keys.model_file("toy", version, name)
            self.models.put(key, body)
            files.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
        manifest = Manifest(
            task="toy", version=version, created_at="", files=tuple(files), metrics=metrics or {}, lineage=lineage
        )
        self.versions.append(write_record(self.models, keys.model_file("toy", version, keys.MANIFEST_FILE), manifest))
        return manifest

    def serve(self, version: int) -> None:
        at = format_time(self.now)
        pointer = ServedPointer(task="toy", version=version, manifest_sha256="0" * 64, promoted_at=at)
        self.models.put(keys.served_pointer("toy"), pointer.model_dump_json().encode())

    def running(self) -> tuple[str, dict[str, Any]]:
        """Return the name and the input of the only execution in progress."""
        (one,) = (one for one in self.executions.known.values() if one.status == "RUNNING")
        return one.arn.removeprefix(ARN), json.loads(one.input)

    def start(self) -> str:
        name, given = self.running()
        Federation(self.stores).start(name, **{"clients_per_round": None, **given})
        return name

    def end(self, status: str = "SUCCEEDED", error: str | None = None, cause: str | None = None) -> Attempt:
        self.executions.end(ARN + self.running()[0], status, error, cause)
        return self.tick()

    def train(
        self,
        dollars: float = 0.01,
        done: int | None = None,
        model: str = keys.MODEL_FILE,
        accuracy: float | None = None,
        clients: int = 2,
        missing: tuple[str, ...] = (),
    ) -> Attempt:
        """End the run with a new version."""
        name = self.start()
        done = done or self.state_table.run(name).rounds
        metrics = {} if accuracy is None else {"accuracy": accuracy}
        dataset_id = read_run_record(self.runs, name).dataset_id
        version = self.publish(model, metrics, run_id=name, round=done, dataset_id=dataset_id).version
        closed = _play_round().model_copy(
            update={"updates": _play_round().updates[:1] * clients, "missing_devices": missing}
        )
        cost = RoundCost(round_dollars=dollars / done, run_dollars=dollars)
        last = EvaluatedRound(closed=closed, metrics={}, evaluated_at=0, cost=cost)
        write_record(self.runs, keys.evaluated_round(name, done), last)
        ended = {"status": "SUCCEEDED", "rounds_done": done, "model_version": version}
        self.state_table.change_run(name, lambda row: row.model_copy(update=ended))
        return self.end()

    def report(self, name: str, accuracy: float, **fields: Any) -> None:
        usual = {"round": 1, "examples": 100, "sites": (), "devices": ("a", "b"), "clients": (), "spread": {}}
        result = ReportedRound(metrics={"loss": accuracy, "accuracy": accuracy}, **usual | fields)
        write_record(self.runs, keys.reported_round(name, result.round), result)

    def measure(self, accuracy: float, **fields: Any) -> Attempt:
        """End the evaluation with this result."""
        self.report(self.start(), accuracy, **fields)
        return self.end()

    def promote(self) -> Attempt:
        (arn,) = (arn for arn, one in self.promotions.known.items() if one.status == "RUNNING")
        self.serve(self.promotions.inputs[arn]["version"])
        self.promotions.end(arn, "SUCCEEDED")
        return self.tick()

    def finish(self, accuracy: float = 0.9, **training: Any) -> Attempt:
        """End the run with a version that beats the live one on today's examples, and any promotion that follows."""
        self.train(accuracy=accuracy, **training)
        attempt = self.measure(accuracy)
        if attempt.phase == "comparing":
            attempt = self.measure(accuracy - 0.1)
        return self.promote() if attempt.phase == "promoting" else attempt

    def pass_stages(self) -> Attempt:
        stages = self.devices.rollout("toy").stages.model_copy(update={"is_complete": True})
        self._change_rollout(stages=stages, percent=stages.plan.percents[-1])
        return self.tick()

    def halt(self) -> None:
        self._change_rollout(state="HALTED", halt_reason="its answers differ")

    def _change_rollout(self, **fields: Any) -> None:
        fields["changed_at"] = self.now.isoformat(timespec="seconds")
        self.devices.change_rollout("toy", lambda row: row.model_copy(update=fields))

    @property
    def served(self) -> int | None:
        return find_live_version(self.models, None, "toy")

    @property
    def row(self) -> TaskSchedule:
        return self.schedules.schedules("toy")[-1]
