"""Say what a schedule waits for. An *attempt* is its work at one due time."""

from datetime import UTC, datetime

from edgetrain.contracts.schedules import Attempt, ScheduleEntry
from edgetrain.contracts.waiting import WaitReason


def find_waiting(entry: ScheduleEntry, now: datetime) -> WaitReason | None:
    """Return what holds a schedule up, or None if it only computes, or waits for its next time."""
    schedule = entry.schedule
    if schedule.is_paused:
        return WaitReason(code="pause", sentence=f"It is {schedule.explain_pause()}", needs_person=True)
    if schedule.current is not None and schedule.current.phase != "ended":
        return _find_awaited_clients(schedule.current)
    if (release := schedule.release) is not None and release.outcome == "in_stages":
        sentence = f"It waits until the roll-out of version {release.version} has passed its stages."
        return WaitReason(code="stages", sentence=sentence, needs_person=False)
    # Setting a schedule again may have raised its budgets, so earlier attempts say nothing about them.
    last = next((one for one in entry.attempts if one.due_at >= schedule.set_at), None)
    if last is None or last.outcome != "budget_spent":
        return None
    sentence = f"It waits for its budget: {last.why.removesuffix('.')}."
    # An attempt that has an input was started, so only a privacy budget can have ended it in this way.
    settings = schedule.input.get("privacy") or schedule.input.get("example_privacy") or {}
    total = schedule.total_epsilon
    if last.input or (total is not None and round(entry.epsilon + (settings.get("epsilon") or 0) - total, 9) > 0):
        return WaitReason(code="epsilon", sentence=sentence, needs_person=True)
    is_this_month = last.due_at.startswith(f"{now.astimezone(UTC):%Y-%m}")
    # If nothing is spent, the next month has no more room than this one.
    return (
        WaitReason(code="dollars", sentence=sentence, needs_person=not entry.month_dollars) if is_this_month else None
    )


def _find_awaited_clients(attempt: Attempt) -> WaitReason | None:
    """Return the sites or the devices whose answers an attempt in progress needs."""
    if attempt.phase not in ("training", "comparing") or (attempt.place == "cloud" and attempt.phase == "comparing"):
        return None
    work = "train" if attempt.phase == "training" else "measure"
    if sites := attempt.input.get("sites"):
        sentence = f"Its attempt waits for the sites to {work}: {', '.join(sites)}."
        return WaitReason(code="sites", sentence=sentence, needs_person=False)
    if (attempt.input.get("cohort") or {}).get("device"):
        return WaitReason(code="devices", sentence=f"Its attempt waits for devices to {work}.", needs_person=False)
    return None
