"""The rows of schedules, of their ended attempts, and of the times in which they need devices (ADR 88)."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

from edgetrain import keys, limits
from edgetrain.common import row_keys
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Appointment, Attempt, ScheduleEntry, TaskSchedule, format_time
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.rows import TableRows

#: The attempts in an entry.
MAX_SHOWN_ATTEMPTS: Final = 20
#: An attempt that has spent nothing is kept for this many intervals of its schedule.
KEPT_INTERVALS: Final = 1000
#: Devices wake this long before an attempt, and stay awake this long after its last tick.
APPOINTMENT_LEAD_SECONDS: Final = 2 * limits.TICK_SECONDS
APPOINTMENT_SECONDS: Final = 10 * limits.TICK_SECONDS


class _Outdated(Exception):
    """Leaves a row unchanged."""


@dataclass(frozen=True)
class ScheduleStore:
    """The schedules of one deployment."""

    rows: TableRows

    def schedules(self, task: str | None = None) -> list[TaskSchedule]:
        """Return the schedules of a task, or of all tasks."""
        prefix = "" if task is None else row_keys.dynamo_task_entry(task, "")
        return [*self.rows.all(row_keys.DYNAMO_SCHEDULES, TaskSchedule, prefix)]

    def change(self, task: str, name: str, change: Callable[[TaskSchedule | None], TaskSchedule]) -> TaskSchedule:
        """Replace a schedule by the result of `change`, as `TableRows.change` does."""
        return self.rows.change(row_keys.DYNAMO_SCHEDULES, row_keys.dynamo_task_entry(task, name), TaskSchedule, change)

    def replace(self, schedule: TaskSchedule, **fields: Any) -> TaskSchedule | None:
        """Change fields of a schedule, and return the new row; None if it was changed or deleted since it was read."""
        changed = schedule.model_copy(update=fields)

        def swap(stored: TaskSchedule | None) -> TaskSchedule:
            if stored != schedule:
                raise _Outdated
            return changed

        try:
            return self.change(schedule.task, schedule.name, swap)
        except _Outdated:
            return None

    def set_paused(self, schedule: TaskSchedule, *, is_paused: bool) -> None:
        """Pause a schedule, or let it go on, even if a tick has changed it since it was read."""
        self.change(
            schedule.task, schedule.name, lambda row: (row or schedule).model_copy(update={"is_paused": is_paused})
        )

    def delete(self, schedule: TaskSchedule) -> None:
        """Delete a schedule unless it has changed since it was read. Its attempts stay, and count against later budgets."""
        key = row_keys.dynamo_task_entry(schedule.task, schedule.name)
        self.rows.delete(row_keys.DYNAMO_SCHEDULES, key, known=schedule)
        self.rows.delete(row_keys.DYNAMO_APPOINTMENTS, key)

    def keep_appointment(self, schedule: TaskSchedule, now: datetime) -> None:
        """Tell the task's devices to be awake during the schedule's current attempt, or else for its next one."""
        if not schedule.has_devices or schedule.next_at is None:
            return
        at = now if schedule.current is not None else max(now, datetime.fromisoformat(schedule.next_at))
        begins_at, ends_at = at.timestamp() - APPOINTMENT_LEAD_SECONDS, at.timestamp() + APPOINTMENT_SECONDS
        row = Appointment(task=schedule.task, begins_at=begins_at, ends_at=ends_at)
        key = row_keys.dynamo_task_entry(schedule.task, schedule.name)
        self.rows.put(row_keys.DYNAMO_APPOINTMENTS, key, row, expires_at=ends_at)

    def add_attempt(self, schedule: TaskSchedule, attempt: Attempt, now: datetime) -> None:
        """Record an attempt that has ended, unless it is recorded already. One that counts against a budget never expires."""
        expires_at = None
        if not (attempt.dollars or attempt.epsilon or attempt.version):
            expires_at = now.timestamp() + KEPT_INTERVALS * (schedule.every_seconds or 86_400)
        partition, key = row_keys.dynamo_attempts(attempt.task), row_keys.dynamo_point(attempt.due_at, attempt.id)
        self.rows.add(partition, key, attempt.replace(ended_at=format_time(now)), expires_at=expires_at)

    def attempts(self, task: str) -> list[Attempt]:
        """Return the ended attempts of all schedules that a task has had, newest first."""
        return [*self.rows.all(row_keys.dynamo_attempts(task), Attempt)][::-1]

    def entries(self, now: datetime, task: str | None = None) -> list[ScheduleEntry]:
        """Return the schedules of a task, or of all tasks, with their spending and their latest attempts."""
        return [
            summarise_schedule(one, self.attempts(one.task), now) for one in self.schedules(task) if not one.is_removed
        ]


def allow_rollouts(models: ObjectStore, schedule: TaskSchedule) -> None:
    """Store whether and how a retraining schedule may roll out, outside the state table, whose writers must not get orders signed."""
    if schedule.name == "retrain":
        body = "null" if schedule.rollout is None else schedule.rollout.model_dump_json()
        models.put(keys.allowed_rollout(schedule.task), body.encode(), content_type="application/json")


def is_rollout_allowed(models: ObjectStore, task: str, plan: StagePlan) -> bool:
    """Return whether `allow_rollouts` has last stored this plan."""
    key = keys.allowed_rollout(task)
    allowed = None if models.find(key) is None else json.loads(models.get(key))
    return allowed is not None and StagePlan.model_validate(allowed) == plan


def summarise_schedule(schedule: TaskSchedule, ended: list[Attempt], now: datetime) -> ScheduleEntry:
    """Add up what a schedule has spent or reserved. `ended` has the attempts of its whole task, newest first."""
    current = schedule.current
    attempts = ended if current is None or any(one.id == current.id for one in ended) else [current, *ended]
    own = [one for one in attempts if one.schedule == schedule.name]
    month = f"{now.astimezone(UTC):%Y-%m}"
    return ScheduleEntry(
        schedule=schedule,
        month_dollars=sum(one.dollars for one in own if one.due_at.startswith(month)),
        epsilon=sum(one.epsilon for one in attempts),
        attempts=tuple(own[:MAX_SHOWN_ATTEMPTS]),
    )
