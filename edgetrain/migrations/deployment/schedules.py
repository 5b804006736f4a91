"""Bring the schedules and their ended attempts to today's format."""

import json
from collections.abc import Iterator
from functools import partial, reduce
from typing import Final

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.migrations.deployment.settings import EVERY_DAYS, MONTHLY_DOLLARS
from edgetrain.migrations.deployment.stored_rows import Json, list_tasks, rewrite
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.server.state.attempts import TaskTotals, Totals
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.schedule_attention import update_attention
from edgetrain.server.state.schedules import ScheduleStore
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.rows import BODY, TableRows

#: The task that the setting `retrain` has retrained.
DETECTOR: Final = "detection"
REPLACED: Final = "it replaces the setting retrain, and nobody has chosen its interval and its budget yet."


def renew_schedules(stores: Stores, _position: str | None) -> None:
    """Move the yardsticks of 0.8 to their versions, replace its setting `retrain`, and drop a vain input of 0.7."""
    move_yardsticks(stores.rows, stores.models)
    _replace_setting(stores)

    def drop_input(schedule: Json) -> None:
        if schedule["purpose"] == "evaluate":  # whose runs refuse it
            schedule["input"].pop("accept_interface_change", None)

    rewrite(stores.rows, row_keys.DYNAMO_SCHEDULES, drop_input)


def _replace_setting(stores: Stores) -> None:
    """Turn the row of the setting `retrain` into an ordinary schedule, unless its task has one.

    The row has neither an interval nor a budget. So the schedule is paused, which raises an alarm.
    """
    rows = stores.rows
    key = row_keys.dynamo_task_entry(DETECTOR, "deployed")
    if (item := rows.item(row_keys.DYNAMO_SCHEDULES, key)) is None:
        return
    stored = json.loads(item[BODY]["S"])
    terms = {
        "every_seconds": EVERY_DAYS * 86_400,
        "next_at": stored["set_at"],
        "asked_at": None,
        "monthly_dollars": MONTHLY_DOLLARS,
    }
    pause = {"is_paused": True, "is_paused_by_operator": False, "pause_reason": REPLACED}
    paused = TaskSchedule.model_validate_json(json.dumps(stored | terms | pause))
    new_key = row_keys.dynamo_task_entry(DETECTOR, paused.name)
    schedule = rows.change(row_keys.DYNAMO_SCHEDULES, new_key, TaskSchedule, lambda own: own or paused)
    if schedule != paused:
        stores.warn(f"The setting retrain is gone, so only its own schedule retrains task {DETECTOR}.")
    update_attention(ScheduleStore(rows), MonitoringStore(rows), schedule)
    rows.delete(row_keys.DYNAMO_SCHEDULES, key)


def move_yardsticks(rows: TableRows, models: ObjectStore) -> None:
    """Store each schedule's yardsticks with their versions, and remove them from its row, which can then be read."""

    def renew(schedule: Json) -> None:
        yardsticks = schedule.pop("yardsticks", {})
        for attempt in filter(None, map(schedule.get, ("current", "release", "problem"))):
            # An attempt had one only if its version had passed the gate.
            if yardstick := attempt.pop("yardstick", None):
                yardsticks.setdefault(str(attempt["version"]), yardstick)
        for version, yardstick in yardsticks.items():
            key = keys.model_file(schedule["task"], int(version), keys.YARDSTICK_FILE)
            models.put_once(key, json.dumps(yardstick).encode())

    rewrite(rows, row_keys.DYNAMO_SCHEDULES, renew)


def add_up_attempts(stores: Stores, position: str | None) -> Iterator[str]:
    """Give each task the totals of its attempts. Release 0.6 kept none, and 0.7 and 0.8 added them up page by page.

    The row keeps `"unread_after": null`. Without it, a function of those two releases whose stack is not updated yet
    would charge all attempts a second time.
    """
    rows = stores.rows
    for task in list_tasks(stores, position):
        rewrite(rows, row_keys.dynamo_attempts(task), lambda attempt: attempt.pop("yardstick", None))
        if rows.page(row_keys.dynamo_attempts(task), Attempt, limit=1)[0] or rows.item(
            row_keys.DYNAMO_ATTEMPT_TOTALS, task
        ):
            rows.change(row_keys.DYNAMO_ATTEMPT_TOTALS, task, _StoredTotals, partial(_add_up, rows, task))
        yield task


class _StoredTotals(TaskTotals):
    """The row with the sort key after which its attempts were still to be added."""

    unread_after: str | None = None  # type: ignore[assignment]


def _add_up(rows: TableRows, task: str, stored: _StoredTotals | None) -> _StoredTotals:
    """Return a task's totals with all its attempts.

    They are read after the row, so that the write fails if another one is charged meanwhile.
    """
    counted = reduce(TaskTotals.add, rows.all(row_keys.dynamo_attempts(task), Attempt), TaskTotals())
    schedules = {} if stored is None else {**stored.schedules}
    is_whole = stored is not None and stored.unread_after is None
    for name, totals in counted.schedules.items():
        if not (is_whole and name in schedules and _covers(schedules[name], totals)):
            schedules[name] = totals
    return _StoredTotals(schedules=schedules)


def _covers(stored: Totals, counted: Totals) -> bool:
    """Return whether stored totals have all that the attempts have spent, and the newest of them."""
    dollars = (stored.dollars_by_month.get(month, 0) >= spent for month, spent in counted.dollars_by_month.items())
    return all(dollars) and stored.epsilon >= counted.epsilon and stored.newest[:1] >= counted.newest[:1]
