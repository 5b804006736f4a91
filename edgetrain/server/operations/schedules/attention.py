"""Remember the attempt of a schedule that still needs attention."""

from datetime import datetime

from edgetrain.contracts.schedules import Attempt, TaskSchedule, format_time
from edgetrain.server.state.schedule_attention import PROBLEMS


def note_problem(schedule: TaskSchedule, ended: Attempt, now: datetime) -> TaskSchedule:
    """Return a schedule with its `problem` set or cleared by an attempt that has ended.

    A version that waits for a person remains the problem if a later attempt finds nothing new to train on.
    """
    before = schedule.problem
    if ended.outcome in PROBLEMS:
        since = format_time(now)
        if before is not None and before.outcome == ended.outcome:
            since = schedule.problem_since or before.due_at
        return schedule.model_copy(update={"problem": ended, "problem_since": since})
    is_waiting = before is not None and before.outcome == "needs_person" and before.version is not None
    if ended.outcome in ("skipped", "withdrawn") or (ended.outcome == "nothing_new" and is_waiting):
        return schedule
    return schedule.model_copy(update={"problem": None, "problem_since": None})
