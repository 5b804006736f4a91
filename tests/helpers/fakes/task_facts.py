"""Facts about the task `pumps`, for tests of the rules and of what shows their results."""

from dataclasses import replace
from typing import Any

from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.fleet_summary import VersionDevices
from edgetrain.contracts.schedules import ScheduleEntry, TaskSchedule
from edgetrain.server.api.models.messages import VersionSummary
from edgetrain.server.api.runs.messages import RunEntry, RunResult, ShownMetric
from edgetrain.server.api.task_state.concluding import conclude
from edgetrain.server.api.task_state.facts import (
    Abilities,
    Facts,
    FleetFacts,
    Rights,
    RunFacts,
    VersionFacts,
    find_offered_version,
)
from edgetrain.server.api.task_state.messages import TaskClients, TaskFleet, TaskState, TaskStates, Work

TIME = "2026-03-01T00:00:00+00:00"
ACCURACY = ShownMetric(name="accuracy", title="Accuracy", is_share=True, is_error=False)
OPERATOR = Rights(runs=True, release=True, fleet=True)
WHOLE = Abilities(can_roll_out=True, has_endpoints=True)


def summarise(version: int | None, warning: str | None = None) -> VersionSummary | None:
    """Return a version whose accuracy is 0.9 and its number in hundredths."""
    if version is None:
        return None
    result = RunResult(shown=ACCURACY, value=0.9 + version / 100)
    return VersionSummary(version=version, created_at=TIME, result=result, warning=warning)


def offer(version: int, **fields: Any) -> RolloutDocument:
    usual = {"task": "pumps", "sequence": 1, "percent": 100, "state": "ROLLING", "chosen": 3, "halts_at": 1}
    return RolloutDocument(**{**usual, "version": version, "previous_version": version - 1 or None, **fields})


def with_versions(
    newest: int, live: int | None = None, rollout: RolloutDocument | None = None, **fields: Any
) -> dict[str, Any]:
    """Return the fields of `Facts` for these versions. `fields` may have the newest one's warning and comparison."""
    versions = VersionFacts(
        newest=summarise(newest, fields.pop("warning", None)),
        live=summarise(live),
        offered=summarise(rollout and find_offered_version(rollout)),
        comparison=fields.pop("comparison", None),
    )
    return {"versions": versions, "rollout": rollout, **fields}


def with_clients(devices: int, imported: int = 0, suspended: int = 0) -> dict[str, Any]:
    """Return the fields of `Facts` for devices that all train and run version 1, and for imported clients."""
    versions = (VersionDevices(version=1, devices=devices),) if devices else ()
    shown = TaskFleet(
        total=devices, suspended=suspended, is_exact=True, versions=versions, health=(), examples=0, counted_at=None
    )
    free = devices - suspended
    return {
        "clients": TaskClients(imported=imported, devices=free, sites=(), are_devices_suspended=devices > 0 == free),
        "fleet": FleetFacts(training=devices, may_train=free, shown=shown),
    }


def with_run(status: str) -> dict[str, Any]:
    empty = dict.fromkeys(("stopped_at", "model_version", "error"))
    run = RunEntry(run_id="r", task="pumps", number=3, status=status, rounds_done=1, rounds=2, started_at=TIME, **empty)
    work = Work(kind="run", id="r", name="Run 3", started_at=TIME, sentence="1 of 2 rounds done.", run=run)
    return {"runs": RunFacts(newest=run, latest_training=run, running=(work,) if status == "RUNNING" else ())}


def with_schedule(**fields: Any) -> dict[str, Any]:
    usual = {"task": "pumps", "purpose": "retrain", "architecture": "federated", "input": {}, "set_at": TIME}
    schedule = TaskSchedule(**usual, every_seconds=86_400, next_at=TIME, monthly_dollars=5, **fields)
    return {"schedules": (ScheduleEntry(schedule=schedule, month_dollars=0, epsilon=0, attempts=()),)}


def state_of(fields: dict[str, Any], rights: Rights = OPERATOR, abilities: Abilities = WHOLE) -> TaskState:
    """Return the state of a task with three devices and these other facts."""
    return conclude(replace(Facts(task="pumps", **with_clients(3)), **fields), rights, abilities)


def answer_with(*states: TaskState) -> dict[str, Any]:
    """Return the body of `GET /state` for these tasks."""
    gaps = tuple({gap: None for state in states for gap in state.gaps})
    return TaskStates(tasks=states, can_roll_out=True, has_endpoints=True, gaps=gaps).model_dump(mode="json")
