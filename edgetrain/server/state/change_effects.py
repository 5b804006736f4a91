"""Record what a write has really changed, by comparing a row with the one that it has replaced.

The stores of roll-outs, schedules and live versions call this, so it covers routes, commands and ticks alike. The facts
go into the open entry of `change_entries.py`. Without one, the deployment has acted by itself, and gets its own entry.
"""

import logging
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from datetime import datetime
from typing import Final, NamedTuple

from edgetrain.common.text.durations import format_duration
from edgetrain.contracts import CheckIn, Contract, Rollout
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.server.state.change_entries import (
    is_recording,
    new_automatic_change,
    note,
    read_noted,
    record_change,
    report_change,
)
from edgetrain.server.state.changes import ChangeStore

logger = logging.getLogger(__name__)

#: The fields of a schedule's input that have facts of their own.
NAMED_SETTINGS: Final = frozenset({"task", "rounds"})


class Effect(NamedTuple):
    """The fields of `Facts` that a write yields, and its `action` if the deployment makes such a change by itself."""

    action: str | None
    facts: dict[str, object]


def change_and_record[Row: Contract](
    store: ChangeStore | None,
    write: Callable[[Callable[[Row | None], Row]], Row],
    change: Callable[[Row | None], Row],
    compare: Callable[[Row | None, Row], Effect],
) -> Row:
    """Change a row, record the effect, and return the new row.

    Args:
        store: the record. A simulation has none.
        write: a compare-and-swap such as `TableRows.change`, which applies a function to the stored row.
        change: that function. A repeated step finds its work done, so it changes nothing and adds no entry.
        compare: returns the effect of replacing its first argument by its second.
    """
    before: Row | None = None

    def remember(row: Row | None) -> Row:
        # After a conflict this is called again, so the last row is the one that was replaced.
        nonlocal before
        before = row
        return change(row)

    after = write(remember)
    if is_recording():
        note(**compare(before, after).facts)
    elif store is not None and after != before and (effect := compare(before, after)).action is not None:
        report_change(store, effect.action, **effect.facts)
    return after


def record_promotion(
    store: ChangeStore | None, task: str, version: int, previous: int | None
) -> AbstractContextManager[object]:
    """Return the context in which a step writes a task's pointer to its live version.

    A step that is repeated after the write finds the version live, and does not come here. The entry is therefore
    written first. If the write fails, it may still have taken effect, so its result stays `unknown`.
    """
    if store is None:
        return nullcontext()
    return record_change(
        store,
        new_automatic_change("PromoteVersion", task=task, version=version, previous_version=previous),
        find_refusal=lambda _: None,
        failed=lambda: logger.exception("the result of a promotion was not recorded"),
    )


def note_fleet_page(devices: int, *, is_first: bool) -> None:
    """Count the devices of a fleet's page. A command has one entry for all pages, and a request one for each."""
    counted = read_noted().devices
    note(devices=(counted or 0) + devices, is_continued=counted is None and not is_first)


def compare_rollouts(before: Rollout | None, after: Rollout) -> Effect:
    """Return what has happened to a task's roll-out. The reason of a halt has devices' figures, and is left out."""
    order = after.ordered
    facts: dict[str, object] = {"task": order.task, "version": order.version, "previous_version": order.previous}
    if after.rolled_back is not None and (before is None or before.number != after.number):
        return Effect("RollBackModel", facts | {"previous_version": after.rolled_back})
    facts |= {"percent": after.percent, "devices": after.chosen}
    if after.stages is not None:
        facts |= {"stage": after.stages.index + 1, **_describe_plan(after.stages.plan)}
    if before is None or before.number != after.number:
        if before is not None and before.state == "ROLLING" and not before.is_settled:
            facts["replaced_version"] = before.ordered.version
        return Effect("RollOutModel", facts)
    if after.state == "HALTED":
        return Effect(None if before.state == "HALTED" else "HaltRollout", facts)
    facts["previous_percent"] = before.percent
    if before.stages is not None and after.stages is None:
        facts |= _describe_plan(before.stages.plan, "previous_")
    if before.stages is not None and after.stages is not None:
        if after.stages.is_complete and not before.stages.is_complete:
            return Effect("CompleteStages", facts)
        if after.stages.index > before.stages.index:
            return Effect("AdvanceStage", facts)
    return Effect(None if after.percent == before.percent else "RollOutModel", facts)


def compare_schedules(before: TaskSchedule | None, after: TaskSchedule) -> Effect:
    """Return what has happened to a schedule."""
    facts: dict[str, object] = {"task": after.task, "schedule": after.name}
    if after.is_removed:
        return Effect(None, facts | {"stops_attempt": after.current is not None})
    if before is None or before.is_removed:
        return Effect(None, facts | _describe_terms(after))
    if before.current is None and after.current is not None and after.current.phase != "ended":
        return _describe_start(after.current)
    if after.is_paused and not after.is_paused_by_operator and before.paused_at != after.paused_at:
        return Effect("PauseSchedule", facts | {"is_restored": after.is_restored})
    facts["ends_pause"] = before.is_paused and not after.is_paused
    # A schedule may be set again with the same values, and its stages can also be set alone.
    if (
        before == after
        or before.set_at != after.set_at
        or before.input != after.input
        or _describe_terms(before) != _describe_terms(after)
    ):
        names = sorted((before.input.keys() | after.input.keys()) - NAMED_SETTINGS)
        facts |= {
            "is_replacement": True,
            **_describe_terms(after),
            **_describe_terms(before, "previous_"),
            "settings": tuple(name for name in names if before.input.get(name) != after.input.get(name)),
        }
    return Effect(None, facts)


def compare_check_ins(task: str, run_id: str | None, before: CheckIn | None, after: CheckIn) -> Effect:
    """Return whether a round has suspended a client for its refused updates. `run_id` is None for a private run."""
    if after.set_aside_at is None or (before is not None and before.set_aside_at is not None):
        return Effect(None, {})
    # A client's kind is also the name of the fact: `device`, `browser` or `site`.
    return Effect("SuspendClient", {"task": task, "cause": "run", "run": run_id, after.kind: after.client})


def _describe_start(attempt: Attempt) -> Effect:
    """Return the run or the central training that a schedule's attempt starts."""
    facts: dict[str, object] = {"task": attempt.task, "base_version": attempt.input.get("base_version")}
    if attempt.architecture == "central":
        return Effect("StartTraining", facts | {"training": attempt.id})
    return Effect("LaunchRun", facts | {"run_id": attempt.id, "rounds": attempt.input.get("rounds")})


def _describe_terms(schedule: TaskSchedule, prefix: str = "") -> dict[str, object]:
    """Return a schedule's times, budgets, rounds and stages, with a prefix before each name."""
    seconds = schedule.every_seconds
    # Only attempts that are whole days apart have one time of day.
    next_at = schedule.next_at if seconds % 86_400 == 0 else None
    terms = {
        "every": format_duration(seconds),
        "at": None if next_at is None else f"{datetime.fromisoformat(next_at):%H:%M}",
        "monthly_dollars": schedule.monthly_dollars,
        "total_epsilon": schedule.total_epsilon,
        "rounds": schedule.input.get("rounds"),
    }
    return {prefix + name: value for name, value in terms.items()} | _describe_plan(schedule.rollout, prefix)


def _describe_plan(plan: StagePlan | None, prefix: str = "") -> dict[str, object]:
    if plan is None:
        return {}
    return {f"{prefix}stages": plan.percents, f"{prefix}wait": format_duration(plan.wait_seconds)}
