"""Show a task's schedules under *Needs attention* for as long as a pause or their last results call for it.

*Needs attention* is the list of problems that operators are shown, and each of its entries is an `Attention`. A
*schedule* retrains or evaluates a task regularly, and an *attempt* is one such occasion. A *finding* is one reason for
attention. A task has at most one schedule of each name in `SUBJECTS`.
"""

from collections.abc import Iterator
from typing import Final

from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import TaskSchedule
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.schedules import ScheduleStore

#: The outcomes of an attempt that need attention, each with its words.
PROBLEMS: Final = {"failed": "has failed", "budget_spent": "has spent its budget", "needs_person": "needs a person"}
#: A schedule's name -> the subject of a sentence about it.
SUBJECTS: Final = {"retrain": "The schedule", "evaluate": "The schedule that measures"}


def update_attention(schedules: ScheduleStore, monitoring: MonitoringStore, changed: TaskSchedule) -> None:
    """Set or clear the one entry that a task has for all its schedules.

    `changed` is a schedule as it is about to be stored, and the others are read. The entry names every finding. It
    begins with the newest one, and has that one's `since`.
    """
    rows = [changed, *(one for one in schedules.schedules(changed.task) if one.name != changed.name)]
    findings = [finding for one in rows if not one.is_removed for finding in _list_findings(one)]
    if not findings:
        # None is the version: entries about schedules belong to no version.
        monitoring.clear_attention(changed.task, "schedule", None)
        return
    findings.sort(key=lambda one: (one.since, one.summary), reverse=True)
    summary = " ".join(one.summary for one in findings)
    causes = tuple(cause for one in findings for cause in one.causes or ())
    monitoring.set_attention(findings[0].model_copy(update={"summary": summary, "causes": causes or None}))


def _list_findings(schedule: TaskSchedule) -> Iterator[Attention]:
    """Yield an entry for a pause that no operator has asked for, and one for an attempt that still needs attention."""

    def describe(since: str, words: str) -> Attention:
        summary = f"{SUBJECTS[schedule.name]} {words}"
        return Attention(
            task=schedule.task,
            kind="schedule",
            version=None,
            since=since,
            is_alarming=True,
            summary=summary,
            # The fleet's watcher alarms for each cause that it has not seen, so this text must stay the same while the
            # finding lasts.
            causes=(f"{schedule.name} since {since}",),
        )

    if schedule.is_paused and not schedule.is_paused_by_operator:
        yield describe(schedule.paused_at or schedule.set_at, f"is {schedule.explain_pause()}")
    if (problem := schedule.problem) is not None:
        version = "" if problem.version is None else f" (version {problem.version})"
        words = f"{PROBLEMS[str(problem.outcome)]}{version}: {problem.why}."
        yield describe(schedule.problem_since or problem.due_at, words)
