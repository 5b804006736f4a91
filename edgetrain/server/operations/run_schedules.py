"""RunSchedules: begin the attempts that are due, and advance those in progress (ADR 88).

Each step replaces the schedule's row on condition that it is unchanged, and names in that row what the next step starts. So ticks may be
lost, repeated or concurrent.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

from edgetrain.contracts.schedules import Attempt, TaskSchedule, format_time
from edgetrain.errors import PermanentError
from edgetrain.server.operations.failures import Failures
from edgetrain.server.operations.schedules.attention import choose_problem, update_attention
from edgetrain.server.operations.schedules.comparing import compare_with_live, follow_evaluation
from edgetrain.server.operations.schedules.planning import make_attempt, plan_attempt
from edgetrain.server.operations.schedules.releasing import promote_version, roll_out_version
from edgetrain.server.operations.schedules.services import CentralServices, Services, Stores, read_manifest
from edgetrain.server.operations.schedules.training import follow_run, follow_training
from edgetrain.server.state.live_version import find_live_version


def run_schedules(services: Services, event: Mapping[str, Any], now: datetime) -> None:
    """Take all steps that are possible now. The rule of `-c retrain` sends its `time` in the event.

    Raises:
        Exception: the first error of a schedule, after all others have had their turn.
    """
    schedules, failures = services.stores.schedules.schedules(), Failures()
    if isinstance(services, CentralServices) and _mirror_setting(services, schedules, event.get("time"), now):
        schedules = services.stores.schedules.schedules()
    for schedule in schedules:
        with failures.collect(schedule.task):
            row: TaskSchedule | None = schedule
            while row is not None and (row.is_removed or not row.is_paused):
                row = _advance(services, row, now) or _claim(services, row, now)
    failures.raise_first()


def _mirror_setting(
    services: CentralServices, schedules: list[TaskSchedule], due_at: str | None, now: datetime
) -> bool:
    """Keep a row for the setting `-c retrain` while it is deployed, and make it due at `due_at`. Return whether it has changed."""
    store, given = services.stores.schedules, services.deployed_input
    row = next((one for one in schedules if one.name == "deployed"), None)
    if given is None:
        return row is not None and store.replace(row, is_removed=True) is not None
    if row is not None and row.input == given and not row.is_removed and due_at is None:
        return False
    fields: dict[str, Any] = {"input": {**given}, "is_removed": False}
    if due_at is not None:
        fields["asked_at"] = format_time(datetime.fromisoformat(due_at))
    first = TaskSchedule(
        task=given["task"],
        purpose="retrain",
        architecture="central",
        input={},
        every_seconds=None,
        next_at=None,
        monthly_dollars=None,
        set_at=format_time(now),
    )
    store.change(first.task, first.name, lambda stored: (stored or first).model_copy(update=fields))
    return True


def _advance(services: Services, schedule: TaskSchedule, now: datetime) -> TaskSchedule | None:
    """Take one step of the current attempt. Return the changed row, or None if it has to wait or another tick was faster."""
    store, attempt = services.stores.schedules, schedule.current
    if attempt is None:
        is_done = schedule.architecture == services.architecture and _is_decided(services.stores, schedule.problem)
        return _settle(services.stores, schedule, None, now) if is_done else None
    if attempt.phase == "ended":
        store.add_attempt(schedule, attempt, now)
        return _settle(services.stores, schedule, choose_problem(schedule.problem, attempt), now)
    if schedule.next_architecture != services.architecture:
        return None
    try:
        stepped = _take_step(services, schedule, attempt)
    except PermanentError as error:
        stepped = attempt.end("failed", str(error))
    if schedule.is_removed and stepped.outcome == "failed":  # the removal has stopped its run
        stepped = stepped.replace(outcome="skipped")
    if stepped != attempt:
        return store.replace(schedule, current=stepped)
    if attempt.architecture == "federated":
        store.keep_appointment(schedule, now)
    return None


def _take_step(services: Services, schedule: TaskSchedule, attempt: Attempt) -> Attempt:
    """Return the attempt after its next step, or unchanged while it waits for an execution."""
    stores = services.stores
    if attempt.phase == "rolling_out" and schedule.rollout is None:
        return attempt.end("promoted")
    if schedule.is_removed and attempt.phase == "comparing":
        return attempt.replace(data_state=None).end("skipped", "the schedule was removed")
    if isinstance(services, CentralServices):
        return follow_training(services, attempt)
    if attempt.schedule == "evaluate":
        return follow_evaluation(stores, attempt)
    if attempt.version is None:
        return follow_run(stores, attempt)
    new = read_manifest(stores.models, attempt.task, attempt.version)
    if attempt.phase == "comparing":
        return compare_with_live(stores, schedule, attempt, new)
    if attempt.phase == "rolling_out" and schedule.rollout is not None:
        return roll_out_version(services, schedule.rollout, attempt, new)
    return promote_version(services, attempt, new)


def _is_decided(stores: Stores, problem: Attempt | None) -> bool:
    """Return whether a version that was left to a person has gone live, or a later one."""
    if problem is None or problem.outcome != "needs_person" or problem.version is None:
        return False
    return (find_live_version(stores.models, stores.devices, problem.task) or 0) >= problem.version


def _settle(stores: Stores, schedule: TaskSchedule, problem: Attempt | None, now: datetime) -> TaskSchedule | None:
    """Leave a schedule without a current attempt, after showing its `problem`, and telling devices of its next time."""
    idle = schedule.model_copy(update={"current": None, "problem": problem})
    update_attention(stores.schedules, stores.monitoring, idle)
    stores.schedules.keep_appointment(idle, now)
    return stores.schedules.replace(schedule, current=None, problem=problem)


def _claim(services: Services, schedule: TaskSchedule, now: datetime) -> TaskSchedule | None:
    """Begin the attempt of a due time, and move `next_at` into the future. Return the changed row, or None."""
    stores, store = services.stores, services.stores.schedules
    if schedule.is_removed and schedule.current is None:
        update_attention(store, stores.monitoring, schedule)
        store.delete(schedule)
    due_at, next_at = _find_due_time(schedule, now)
    if due_at is None or schedule.is_removed or schedule.architecture != services.architecture:
        return None
    attempt, earlier, current = make_attempt(schedule, due_at), store.attempts(schedule.task), schedule.current
    is_repeated = any(one is not None and one.id == attempt.id for one in (current, *earlier))
    if current is None and not is_repeated:
        planned = _plan(services, schedule, attempt, earlier)
        return store.replace(schedule, current=planned, next_at=next_at, asked_at=None)
    claimed = store.replace(schedule, next_at=next_at, asked_at=None)
    if claimed is not None and current is not None and not is_repeated:
        store.add_attempt(schedule, attempt.end("skipped", f"attempt {current.id} was still in progress"), now)
    return claimed


def _find_due_time(schedule: TaskSchedule, now: datetime) -> tuple[str | None, str | None]:
    """Return the time that is due, if any, and the next one. Of several missed times only the last is due."""
    if schedule.next_at is None or schedule.every_seconds is None or schedule.next_at > format_time(now):
        return schedule.asked_at, schedule.next_at
    first, every = datetime.fromisoformat(schedule.next_at), timedelta(seconds=schedule.every_seconds)
    last = first + (now - first) // every * every
    return schedule.asked_at or format_time(last), format_time(last + every)


def _plan(services: Services, schedule: TaskSchedule, attempt: Attempt, earlier: list[Attempt]) -> Attempt:
    rollout = services.stores.devices.rollout(schedule.task)
    if schedule.name == "retrain" and rollout is not None and rollout.is_staged:
        return attempt.end(
            "skipped", f"the roll-out of version {rollout.ordered.version} has not passed all its stages"
        )
    instance_type = services.instance_type if isinstance(services, CentralServices) else None
    try:
        return plan_attempt(services.stores, schedule, attempt, earlier, instance_type)
    except PermanentError as error:
        return attempt.end("failed", str(error))
