"""Choose one of a task's schedules, and pause, resume or otherwise change it.

A *schedule* is a row in the state table that starts work without an operator, and each such start is an *attempt*. A
task has at most one schedule of each name: "retrain" trains it again, and "evaluate" only measures it. A removed
schedule keeps its row, with `is_removed`. A `ScheduleEntry` is a schedule's summary for users.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Any

from edgetrain.contracts.schedules import ScheduleEntry, ScheduleName, TaskSchedule, format_time
from edgetrain.contracts.seen import SeenSchedule
from edgetrain.errors import UsageError
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.schedule_attention import update_attention
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.server.state.seen import apply_once, check_schedule


def choose_schedule(store: ScheduleStore, task: str, *, is_evaluation: bool) -> ScheduleName:
    """Return the name of the schedule that a command means.

    With `is_evaluation` that is "evaluate". Otherwise it is "retrain", unless the task has only the other one.
    """
    names: tuple[ScheduleName, ...] = ("evaluate",) if is_evaluation else ("retrain", "evaluate")
    stored = {one.name for one in store.schedules(task) if not one.is_removed}
    return next((name for name in names if name in stored), names[0])


def change_schedule(
    store: ScheduleStore,
    task: str,
    name: ScheduleName,
    choose_fields: Callable[[TaskSchedule], dict[str, Any]],
    seen: SeenSchedule | None = None,
) -> TaskSchedule:
    """Change a schedule, and return its new row.

    `choose_fields` gets the stored row, and returns the new values by field name.

    Raises:
        ChangedMeanwhile: the schedule is no longer as it was `seen`.
        UsageError: the task does not have it.
    """

    def change(row: TaskSchedule | None) -> TaskSchedule:
        check_schedule(seen, row)
        if row is None or row.is_removed:
            kind, option = (" that only measures", " and --rounds 0") if name == "evaluate" else ("", "")
            raise UsageError(
                f"task {task!r} has no schedule{kind}: "
                f"set one with `edgetrain schedule {task} --every 7d --monthly-dollars 5`{option}"
            )
        return row.model_copy(update=choose_fields(row))

    return store.change(task, name, apply_once(change))


def pause_schedule(
    store: ScheduleStore, task: str, name: ScheduleName, now: datetime, seen: SeenSchedule | None = None
) -> ScheduleEntry:
    """Let a schedule begin no further attempt.

    One that is paused already keeps its reason. Raises as `change_schedule` does.
    """
    # `asked_at` is an additional due time, as from `--now`. The pause cancels it.
    fields = {"is_paused": True, "is_paused_by_operator": True, "paused_at": format_time(now), "asked_at": None}
    return store.summarise(change_schedule(store, task, name, lambda row: {} if row.is_paused else fields, seen), now)


def resume_schedule(
    store: ScheduleStore, task: str, name: ScheduleName, now: datetime, seen: SeenSchedule | None = None
) -> ScheduleEntry:
    """End a schedule's pause, whatever its reason. Its budgets and times stay. Raises as `change_schedule` does."""
    fields = {"is_paused": False, "is_paused_by_operator": False, "paused_at": None, "pause_reason": None}
    resumed = change_schedule(store, task, name, lambda _: fields, seen)
    # The first call stores the time at which the task's devices should be awake for the next attempt. The second
    # updates the task's entry in the list of what needs an operator's attention.
    store.keep_appointment(resumed, now)
    update_attention(store, MonitoringStore(store.rows), resumed)
    return store.summarise(resumed, now)
