"""Refuse a change whose subject is no longer as the operator saw it.

Each `check_*` takes what was `seen` (`edgetrain.contracts.seen`), or None to accept any state, and the subject as it is
stored. It raises `ChangedMeanwhile` with a sentence that says what the subject is now.

The API, the commands and Python all call these inside the compare-and-swap that makes the change. So no other change
can come between the check and the write.
"""

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

from edgetrain.common.text.durations import format_duration
from edgetrain.contracts import Contract, DeviceRow, Rollout, SiteRow
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import TaskSchedule
from edgetrain.contracts.seen import SeenDevice, SeenFleet, SeenLive, SeenRollout, SeenRun, SeenSchedule, SeenSite
from edgetrain.errors import ChangedMeanwhile

RUN_STATES: Final = {
    "RUNNING": "it is running",
    "SUCCEEDED": "it has succeeded",
    "FAILED": "it has failed",
    "ABORTED": "it was stopped",
    "TIMED_OUT": "it has timed out",
}


def apply_once[Row: Contract](change: Callable[[Row | None], Row]) -> Callable[[Row | None], Row]:
    """Wrap the `change` of a compare-and-swap, so that it recognises its own write.

    If the reply to a write is lost, boto3 repeats it, the condition fails, and `change` gets its own result. It would
    then act again, or take that result for another operator's change.

    This is only for changes that set values. Two callers that each add to a count could arrive at the same row.
    """
    written: str | None = None

    def change_once(row: Row | None) -> Row:
        nonlocal written
        if row is not None and row.model_dump_json() == written:
            return row
        changed = change(row)
        written = changed.model_dump_json()
        return changed

    return change_once


def check_live(seen: SeenLive | None, pointer: str | None) -> None:
    """Check a task's live version. `pointer` is the content of its `served.json`.

    Without a pointer, nothing was ever promoted. The caller may still have seen the version that an endpoint came with.
    """
    if seen is not None and pointer is not None and _differs(seen, present := SeenLive.of(pointer)):
        raise _build_refusal("the live version", f"version {present.version} is live now")


def check_rollout(seen: SeenRollout | None, row: Rollout | None) -> None:
    """Check a task's roll-out."""
    if _differs(seen, SeenRollout.of(row)):
        raise _build_refusal("the roll-out", _describe_rollout(row))


def check_schedule(seen: SeenSchedule | None, row: TaskSchedule | None) -> None:
    """Check a schedule. Its attempts do not change it, but a pause after a halt does."""
    if _differs(seen, SeenSchedule.of(row)):
        raise _build_refusal("the schedule", _describe_schedule(row))


def check_device(seen: SeenDevice | None, row: DeviceRow) -> None:
    """Check a device."""
    if _differs(seen, SeenDevice.of(row)):
        state = _describe_member(row.suspended_at, row.revoked_at)
        raise _build_refusal("the device", f"it is called {row.name}, and {state}")


def check_fleet(seen: SeenFleet, row: DeviceRow) -> None:
    """Check the device that stands for a fleet. Many rows are written, so this comes just before the first."""
    if _differs(seen, SeenFleet.of(row)):
        state = _describe_member(row.suspended_at, row.revoked_at)
        raise _build_refusal(
            "the fleet", f"it has the device {row.name}, {'and' if row.revoked_at else 'which'} {state}"
        )


def check_site(seen: SeenSite | None, row: SiteRow) -> None:
    """Check a site."""
    if _differs(seen, SeenSite.of(row)):
        state = _describe_member(row.suspended_at, row.left_at)
        raise _build_refusal(f"site {row.name}", f"it joined on {_format_time(row.joined_at)}, and {state}")


def check_run(seen: SeenRun | None, present: SeenRun) -> None:
    """Check a run."""
    if _differs(seen, present):
        when = "" if present.stopped_at is None else f" ({_format_time(present.stopped_at)})"
        raise _build_refusal("the run", RUN_STATES[str(present.status)] + when)


def _differs(seen: Contract | None, present: Contract) -> bool:
    """Return whether one of the fields that the caller has given has another value now."""
    return seen is not None and any(getattr(seen, name) != getattr(present, name) for name in seen.model_fields_set)


def _build_refusal(subject: str, state: str) -> ChangedMeanwhile:
    return ChangedMeanwhile(f"{subject} has changed meanwhile: {state}")


def _describe_rollout(row: Rollout | None) -> str:
    if row is None:
        return "the task has none"
    version = row.ordered.version
    if row.state == "HALTED":
        return f"that of version {version} has halted"
    if row.rolled_back is not None:
        return f"the devices were rolled back from version {row.rolled_back} to version {version}"
    share = "all devices" if row.percent == 100 else f"{row.percent} % of the devices"
    stages = f", {_describe_stages(row.stages.plan)}" if row.stages is not None and row.is_staged else ""
    return f"version {version} is now rolled out to {share}{stages}"


def _describe_schedule(row: TaskSchedule | None) -> str:
    if row is None or row.is_removed:
        return "it was removed"
    state = "active"
    if row.is_paused:
        state = "paused by an operator" if row.is_paused_by_operator else "paused"
    terms = f", with an interval of {format_duration(row.every_seconds)} and ${row.monthly_dollars:g} a month"
    stages = "" if row.rollout is None else f", and rolls out {_describe_stages(row.rollout)}"
    return f"it is now {state}. It was last set on {_format_time(row.set_at)}{terms}{stages}"


def _describe_stages(plan: StagePlan) -> str:
    return f"in stages of {', '.join(map(str, plan.percents))} %"


def _describe_member(suspended_at: str | None, revoked_at: str | None) -> str:
    if revoked_at is not None:
        return f"its key was revoked on {_format_time(revoked_at)}"
    return "is not suspended" if suspended_at is None else f"was suspended on {_format_time(suspended_at)}"


def _format_time(moment: str) -> str:
    return f"{datetime.fromisoformat(moment).astimezone(UTC):%Y-%m-%d at %H:%M} UTC"
