"""Show a task's schedules under *Needs attention* for as long as their last results call for it."""

from typing import Final

from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.schedules import ScheduleStore

#: The outcomes that need attention, the most urgent first.
PROBLEMS: Final = {"failed": "has failed", "budget_spent": "has spent its budget", "needs_person": "needs a person"}


def choose_problem(before: Attempt | None, ended: Attempt) -> Attempt | None:
    """Return a schedule's `problem` after an attempt. A version keeps waiting for a person while nothing is new."""
    if ended.outcome in PROBLEMS:
        return ended
    is_waiting = before is not None and before.outcome == "needs_person" and before.version is not None
    return before if ended.outcome == "skipped" or (ended.outcome == "nothing_new" and is_waiting) else None


def update_attention(schedules: ScheduleStore, monitoring: MonitoringStore, changed: TaskSchedule) -> None:
    """Set or clear a task's row, by the problems of one schedule as it will be stored, and of the task's others."""
    rows = [changed, *(one for one in schedules.schedules(changed.task) if one.name != changed.name)]
    problems = {str(one.problem.outcome): one.problem for one in rows if one.problem and not one.is_removed}
    if (outcome := next((name for name in PROBLEMS if name in problems), None)) is None:
        monitoring.clear_attention(changed.task, "schedule", None)
        return
    worst = problems[outcome]
    version = "" if worst.version is None else f" (version {worst.version})"
    attention = Attention(
        task=changed.task,
        kind="schedule",
        version=None,
        since=worst.due_at,
        is_alarming=outcome != "needs_person",
        summary=f"The schedule {PROBLEMS[outcome]}{version}: {worst.why}.",
    )
    monitoring.set_attention(attention)
