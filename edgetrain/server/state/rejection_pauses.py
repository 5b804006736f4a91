"""Pause a task's retraining after a halt or a rollback has *rejected* a version.

The roll-out's row knows only its own rejection. RunSchedules looks at it each minute, but the next roll-out may replace
it sooner. So whoever rolls back, or replaces a rejected roll-out, stores the pause at once.
"""

from datetime import datetime

from edgetrain.contracts import Rollout
from edgetrain.contracts.schedules import TaskSchedule, format_time
from edgetrain.server.state.change_entries import caused_by, outside_entry
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.rejections import warn_if_still_served
from edgetrain.server.state.schedule_attention import update_attention
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.storage.base import ObjectStore


def store_pauses(models: ObjectStore, store: ScheduleStore, rollout: Rollout | None, now: datetime) -> None:
    """Pause the task's schedules that retrain, if this roll-out has rejected a version and has not paused them yet."""
    if rollout is None or rollout.rejected_version is None:
        return
    for schedule in store.schedules(rollout.ordered.task):
        if schedule.purpose != "retrain" or schedule.is_removed or schedule.paused_by_rollout == rollout.number:
            continue

        def pause(stored: TaskSchedule | None, read: TaskSchedule = schedule) -> TaskSchedule:
            return pause_after_rejection(models, store, stored or read, rollout, now)

        if pause(schedule) != schedule:
            with outside_entry(), caused_by("schedule"):
                paused = store.change(schedule.task, schedule.name, pause)
                update_attention(store, MonitoringStore(store.rows), paused)


def pause_after_rejection(
    models: ObjectStore, store: ScheduleStore, schedule: TaskSchedule, rollout: Rollout | None, now: datetime
) -> TaskSchedule:
    """Return the schedule, paused if the task's roll-out has halted or was rolled back since the schedule was set.

    Each rejection pauses it only once (`paused_by_rollout`), so that an operator can resume it. While the pause lasts,
    its reason is renewed, because it warns for as long as the API still serves the rejected version.
    """
    if rollout is None or rollout.rejected_version is None:
        return schedule
    if schedule.paused_by_rollout != rollout.number:
        # A rejection from before the schedule was set does not pause it. A roll-out's time has only whole seconds.
        if datetime.fromisoformat(rollout.changed_at) < datetime.fromisoformat(schedule.set_at).replace(microsecond=0):
            return schedule
        pause = {"is_paused": True, "paused_at": format_time(now), "paused_by_rollout": rollout.number}
        # `asked_at` is a requested extra attempt, which the pause cancels.
        schedule = schedule.model_copy(update={**pause, "asked_at": None, "is_paused_by_operator": False})
    if not schedule.is_paused or schedule.is_paused_by_operator:
        return schedule
    warning = warn_if_still_served(models, store.schedules(schedule.task), rollout)
    return schedule.model_copy(update={"pause_reason": f"{describe_rejection(rollout)}. {warning or ''}".strip()})


def describe_rejection(rollout: Rollout) -> str:
    """Return the reason for a pause or a withdrawal, as a clause without a full stop."""
    if rollout.state != "HALTED":
        return f"version {rollout.rejected_version} was rolled back"
    reason = f": {rollout.halt_reason.removesuffix('.')}" if rollout.halt_reason else ""
    return f"the roll-out of version {rollout.rejected_version} has halted{reason}"
