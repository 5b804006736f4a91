"""The rows of schedules in the state table (ADR 86).

A *schedule* retrains or measures a task at intervals, within budgets. Each time is an *attempt*: the current one is in
the schedule's row, and ended ones are in `attempts.py`. An *appointment* tells a task's sleeping devices when an
attempt will need them.

A *tick* is one run of the function RunSchedules, each minute. A *charge* is the dollars and the epsilon (privacy loss)
that an attempt has spent. A *roll-out* sends a version to devices in stages, by signed orders.
"""

import json
import logging
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from itertools import groupby
from typing import Any, Final

from pydantic import ValidationError

from edgetrain import keys, limits
from edgetrain.aws import row_keys
from edgetrain.contracts import RunInput
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import Appointment, Attempt, ScheduleEntry, TaskSchedule, format_time
from edgetrain.server.state.attempts import MAX_SHOWN_ATTEMPTS, AttemptStore, TaskTotals
from edgetrain.server.state.change_effects import change_and_record, compare_schedules
from edgetrain.server.state.changes import ChangeStore
from edgetrain.server.state.waiting_schedules import find_waiting
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.rows import BODY, TableRows

logger = logging.getLogger(__name__)

#: The tasks whose entries are read concurrently.
TASKS_AT_ONCE: Final = 8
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

    @property
    def ended(self) -> AttemptStore:
        """Return the attempts that have ended."""
        return AttemptStore(self.rows)

    def read_unparsed(self, task: str | None = None) -> dict[str, str]:
        """Return the JSON of a task's schedules, or of all, by sort key, so that an unreadable row fails alone."""
        prefix = "" if task is None else row_keys.dynamo_task_entry(task, "")
        items = self.rows.items(row_keys.DYNAMO_SCHEDULES, prefix)
        return {item["SK"]["S"]: item.get(BODY, {}).get("S", "") for item in items}

    def schedules(self, task: str | None = None) -> list[TaskSchedule]:
        """Return the schedules of a task, or of all tasks.

        An unreadable one is only logged here. RunSchedules parses the rows itself, and reports it as a failure.
        """
        found = []
        for key, body in self.read_unparsed(task).items():
            try:
                found.append(TaskSchedule.model_validate_json(body))
            except ValidationError as error:
                logger.warning("The schedule %s is left out, because it cannot be read: %s", key, error)
        return found

    def change(self, task: str, name: str, change: Callable[[TaskSchedule | None], TaskSchedule]) -> TaskSchedule:
        """Replace a schedule by the result of `change`, as `TableRows.change` does."""
        write = partial(
            self.rows.change, row_keys.DYNAMO_SCHEDULES, row_keys.dynamo_task_entry(task, name), TaskSchedule
        )
        return change_and_record(ChangeStore(self.rows), write, change, compare_schedules)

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

    def set_paused(self, schedule: TaskSchedule, since: datetime | None) -> TaskSchedule:
        """Pause a schedule from the time `since`, as after restoring a backup. With None, end any kind of pause.

        Unlike `replace`, this succeeds even if a tick has changed the row since it was read.
        """
        paused_at = None if since is None else format_time(since)
        fields = {
            "is_paused": since is not None,
            "paused_at": paused_at,
            "pause_reason": None,
            "is_paused_by_operator": False,
        }
        return self.change(schedule.task, schedule.name, lambda row: (row or schedule).model_copy(update=fields))

    def delete(self, schedule: TaskSchedule) -> None:
        """Delete a schedule unless it has changed since it was read.

        Its attempts stay, and count against later budgets.
        """
        key = row_keys.dynamo_task_entry(schedule.task, schedule.name)
        self.rows.delete(row_keys.DYNAMO_SCHEDULES, key, known=schedule)
        self.rows.delete(row_keys.DYNAMO_APPOINTMENTS, key)

    def keep_appointment(self, schedule: TaskSchedule, now: datetime) -> None:
        """Tell the task's devices to be awake during the schedule's current attempt, or else for its next one."""
        if not schedule.has_devices:
            return
        at = now if schedule.current is not None else max(now, datetime.fromisoformat(schedule.next_at))
        begins_at = at.timestamp() - APPOINTMENT_LEAD_SECONDS
        ends_at = at.timestamp() + APPOINTMENT_SECONDS
        row = Appointment(task=schedule.task, begins_at=begins_at, ends_at=ends_at)
        key = row_keys.dynamo_task_entry(schedule.task, schedule.name)
        self.rows.put(row_keys.DYNAMO_APPOINTMENTS, key, row, expires_at=ends_at)

    def add_attempt(self, schedule: TaskSchedule, attempt: Attempt, now: datetime) -> None:
        """Record and charge an attempt that has ended, once. One with a charge or a version never expires."""
        expires_at = None
        if not (attempt.dollars or attempt.epsilon or attempt.version):
            expires_at = now.timestamp() + KEPT_INTERVALS * schedule.every_seconds
        self.ended.add(attempt.replace(ended_at=format_time(now)), expires_at)

    def attempts(self, task: str, totals: TaskTotals | None = None) -> list[Attempt]:
        """Return the latest ended attempts of each schedule that a task has had, newest first."""
        totals = totals or self.ended.read_totals(task)
        return self.ended.read(task, (key for one in totals.schedules.values() for key in one.newest))

    def summarise(self, schedule: TaskSchedule, now: datetime) -> ScheduleEntry:
        """Return one schedule with its spending and its latest attempts."""
        totals = self.ended.read_totals(schedule.task)
        return summarise_schedule(schedule, totals, now, self.attempts(schedule.task, totals))

    def entries(self, now: datetime, task: str | None = None) -> list[ScheduleEntry]:
        """Return the schedules of a task, or of all readable tasks, with their spending and their latest attempts."""

        def summarise(name: str, schedules: list[TaskSchedule]) -> list[ScheduleEntry]:
            try:
                totals = self.ended.read_totals(name)
                attempts = self.attempts(name, totals)
            except ValidationError as error:
                if task is not None:
                    raise
                logger.warning(
                    "The schedules of %s are left out, because their attempts cannot be read: %s", name, error
                )
                return []
            return [summarise_schedule(one, totals, now, attempts) for one in schedules]

        # A removed schedule keeps its row until its current attempt is charged. The rows' keys begin with the task, so
        # each task's schedules are adjacent, as `groupby` requires.
        shown = (one for one in self.schedules(task) if not one.is_removed)
        by_task = {name: [*schedules] for name, schedules in groupby(shown, lambda one: one.task)}
        with ThreadPoolExecutor(TASKS_AT_ONCE) as pool:
            return [entry for entries in pool.map(summarise, by_task, by_task.values()) for entry in entries]


def allow_rollouts(models: ObjectStore, schedule: TaskSchedule) -> None:
    """Store in ModelsBucket whether, and by which plan, a retraining schedule may roll out.

    The schedule's row is not trusted for that: otherwise anything that can write the state table could get orders
    signed.
    """
    if schedule.name == "retrain":
        body = "null" if schedule.rollout is None else schedule.rollout.model_dump_json()
        models.put(keys.allowed_rollout(schedule.task), body.encode(), content_type="application/json")


def is_rollout_allowed(models: ObjectStore, task: str, plan: StagePlan) -> bool:
    """Return whether `allow_rollouts` has last stored this plan."""
    key = keys.allowed_rollout(task)
    allowed = None if models.find(key) is None else json.loads(models.get(key))
    return allowed is not None and StagePlan.model_validate(allowed) == plan


def summarise_schedule(
    schedule: TaskSchedule, totals: TaskTotals, now: datetime, ended: Sequence[Attempt] = ()
) -> ScheduleEntry:
    """Return what a schedule has spent or reserved. `ended` has the latest attempts of its whole task, newest first."""
    attempts = [one for one in ended if one.schedule == schedule.name]
    if (current := schedule.current) is not None:
        # The current attempt counts with what it has reserved. Only this copy of the totals changes.
        totals = totals.add(current)
        if all(one.id != current.id for one in attempts):
            attempts.insert(0, current)
    entry = ScheduleEntry(
        schedule=schedule,
        month_dollars=totals.get(schedule.name).dollars_by_month.get(f"{now.astimezone(UTC):%Y-%m}", 0),
        # Dollars count by schedule and month. Epsilon counts over all time, and over all of the task's schedules.
        epsilon=sum(one.epsilon for one in totals.schedules.values()),
        attempts=tuple(attempts[:MAX_SHOWN_ATTEMPTS]),
    )
    return entry.model_copy(update={"waiting": find_waiting(entry, now)})


def get_epsilon(run: RunInput) -> float:
    """Return the epsilon that a run's input names, for clients or for examples, or else 0."""
    settings = run.privacy or run.example_privacy
    return 0 if settings is None else settings.epsilon or 0
