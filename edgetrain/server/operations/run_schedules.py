"""The function RunSchedules, which runs each minute and carries out the schedules (ADR 86).

When a schedule is due, it begins an *attempt*, which goes through phases: it trains, compares the new version with the
live one, and rolls it out or promotes it. After that, the attempt is the schedule's *release*, which is followed
further because its roll-out may still halt. The modules in `schedules/` have the steps.

No call, or *tick*, waits for an execution. Each step replaces the schedule's row on condition that it is unchanged, and
names in that row what the next step starts. So ticks may be lost, repeated or concurrent.

`lambdas/operations/run_schedules/` calls `run_schedules`. The function is deployed twice, once for each *architecture*:
federated runs and central trainings. Both read all schedules, and `services.architecture` says which one this is.
Further terms:

- A schedule's *purpose* is `retrain` or `evaluate`, and that is also its `name`.
- To *claim* a due time is to store its attempt as the schedule's `current` one.
- A schedule's `problem` is an ended attempt that needs *attention*, which is an entry that the operator sees.
- `schedule.rollout` is the plan of stages for new versions. `stores.devices.rollout` returns the task's actual
  roll-out.
- An attempt's `data_state` is equal for the same data, so that a later attempt can see that nothing is new.
- `schedules.ended` stores the ended attempts, and the totals that the schedule's budgets of money and privacy need.

Times in the rows are texts from `format_time`, which sort as the times do.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, Final

from edgetrain.contracts.schedules import Attempt, TaskSchedule, format_time
from edgetrain.errors import PermanentError
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.operations.failures import Failures
from edgetrain.server.operations.schedules.attention import note_problem
from edgetrain.server.operations.schedules.comparing import compare_with_live, follow_evaluation
from edgetrain.server.operations.schedules.fates import follow_release
from edgetrain.server.operations.schedules.planning import make_attempt, plan_attempt
from edgetrain.server.operations.schedules.releasing import is_served, promote_version, roll_out_version
from edgetrain.server.operations.schedules.services import CentralServices, RetrainingStores, Services
from edgetrain.server.operations.schedules.training import follow_run, follow_training
from edgetrain.server.state.change_entries import caused_by
from edgetrain.server.state.live_version import find_live_version, read_manifest
from edgetrain.server.state.rejection_pauses import pause_after_rejection
from edgetrain.server.state.schedule_attention import update_attention

#: After this time, a tick begins no further schedule. The others wait for the next tick.
ALLOWANCE: Final = Allowance(processor_seconds=10, seconds=35)


def run_schedules(services: Services, event: Mapping[str, Any], now: datetime) -> None:
    """Take the steps that are possible now. The event may name one `task`.

    Raises:
        Exception: the first error of a schedule, after all others have had their turn.
    """
    failures = Failures()
    schedules = _read_schedules(services.stores, event.get("task"), failures)
    for schedule in ALLOWANCE.take_shuffled(schedules):
        with failures.collect(schedule.task), caused_by("schedule"):
            _run_schedule(services, schedule, now)
    failures.raise_first()


def _read_schedules(stores: RetrainingStores, task: str | None, failures: Failures) -> list[TaskSchedule]:
    """Return the schedules of one task, or of all. Each row is parsed separately, so a damaged one blocks no other."""
    schedules = []
    for key, body in stores.schedules.read_unparsed(task).items():
        with failures.collect(key):
            schedules.append(TaskSchedule.model_validate_json(body))
    return schedules


def _run_schedule(services: Services, schedule: TaskSchedule, now: datetime) -> None:
    """Take a schedule's steps until it has to wait."""
    row: TaskSchedule | None = schedule
    # Each step returns the changed row, or None if there is nothing more to do now. A schedule that a restore has
    # paused takes no step, unless it is to be removed.
    while row is not None and (row.is_removed or not row.is_restored):
        followed = _follow_rollout(services, row, now)
        if followed != row:
            row = _store(services.stores, row, followed)
        else:
            row = _advance(services, row, now) or _claim(services, row, now)


def _follow_rollout(services: Services, schedule: TaskSchedule, now: datetime) -> TaskSchedule:
    """Return a schedule as the task's roll-out leaves it: paused, or with the next step of its release.

    The caller stores the result if it differs from `schedule`.
    """
    stores = services.stores
    if schedule.purpose != "retrain" or schedule.is_removed:
        return schedule
    rollout = stores.devices.rollout(schedule.task)
    schedule = pause_after_rejection(stores.models, stores.schedules, schedule, rollout, now)
    # Only the function of federated runs may start the promotions that a release needs.
    if schedule.release is None or isinstance(services, CentralServices):
        return schedule
    release = follow_release(services, schedule.release, rollout)
    if release == schedule.release:
        return schedule
    without_release = schedule.model_copy(update={"release": None})
    if release is None:
        return without_release
    # The release has changed, so the stored history of attempts is corrected.
    stores.schedules.ended.revise(schedule.release, release)
    return _note_outcome(without_release, release, now)


def _note_outcome(schedule: TaskSchedule, ended: Attempt, now: datetime) -> TaskSchedule:
    """Return a schedule with the problem and the release that an attempt leaves."""
    schedule = note_problem(schedule, ended, now)
    is_released = ended.outcome in ("in_stages", "promoted", "withdrawn")
    return schedule.model_copy(update={"release": ended}) if is_released else schedule


def _advance(services: Services, schedule: TaskSchedule, now: datetime) -> TaskSchedule | None:
    """Take one step of the current attempt.

    Returns:
        The changed row; None if the attempt has to wait, or if another tick was faster.
    """
    stores = services.stores
    store = stores.schedules
    # Without an attempt, the only step is to clear a problem that a person has settled.
    if (attempt := schedule.current) is None:
        if schedule.architecture != services.architecture or not _is_decided(stores, schedule.problem):
            return None
        return _store(stores, schedule, schedule.model_copy(update={"problem": None, "problem_since": None}))
    if attempt.phase == "ended":
        store.add_attempt(schedule, attempt, now)
        idle = _note_outcome(schedule.model_copy(update={"current": None}), attempt, now)
        # An *appointment* tells the task's idle devices to be awake for the current or the next attempt.
        store.keep_appointment(idle, now)
        return _store(stores, schedule, idle)
    # This function is deployed twice, for federated runs and for central trainings. The step is the other one's.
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
    # First come the cases in which the schedule was paused, removed or changed during the attempt. Without its
    # `data_state`, the same data count as new for the next attempt. Then follows the step of the attempt's phase.
    is_stopped = schedule.is_removed or schedule.is_paused
    if attempt.phase == "rolling_out" and (is_stopped or schedule.rollout is None) and is_served(stores, attempt):
        return attempt.end("promoted")
    if is_stopped and attempt.phase in ("comparing", "rolling_out"):
        why = f"the schedule was {'removed' if schedule.is_removed else 'paused'}"
        return attempt.replace(data_state=None).end("skipped", why)
    if attempt.phase == "rolling_out" and schedule.rollout is None:  # it was set again, without stages
        return attempt.replace(phase="promoting") if attempt.promoted_at is None else attempt.end("promoted")
    if isinstance(services, CentralServices):
        return follow_training(services, schedule, attempt)
    if attempt.schedule == "evaluate":
        return follow_evaluation(stores, attempt)
    if attempt.version is None:
        return follow_run(stores, attempt)
    new = read_manifest(stores.models, attempt.task, attempt.version)
    if attempt.phase == "comparing":
        return compare_with_live(stores, schedule, attempt, new)
    if attempt.phase == "rolling_out" and schedule.rollout is not None:
        return roll_out_version(services, schedule.rollout, attempt, new)
    return promote_version(services, attempt, new.version)


def _is_decided(stores: RetrainingStores, problem: Attempt | None) -> bool:
    """Return whether a `problem` is settled: its version was left to a person, and it or a later one is live now."""
    if problem is None or problem.outcome != "needs_person" or problem.version is None:
        return False
    return (find_live_version(stores.models, stores.devices, problem.task) or 0) >= problem.version


def _store(stores: RetrainingStores, schedule: TaskSchedule, changed: TaskSchedule) -> TaskSchedule | None:
    """Replace a schedule's row, after showing what needs attention. Return None if another process was faster."""
    # The attention entry is written before the row, and without a condition. So first check that the row is still
    # current.
    if schedule not in stores.schedules.schedules(schedule.task):
        return None
    update_attention(stores.schedules, stores.monitoring, changed)
    return stores.schedules.replace(schedule, **dict(changed))


def _claim(services: Services, schedule: TaskSchedule, now: datetime) -> TaskSchedule | None:
    """Begin the attempt of a due time, and move `next_at` into the future. Return the changed row, or None."""
    stores = services.stores
    store = services.stores.schedules
    # A removed schedule's row is deleted only now that its last attempt has ended. The function then returns None
    # below.
    if schedule.is_removed and schedule.current is None:
        update_attention(store, stores.monitoring, schedule)
        store.delete(schedule)
    due_at, next_at = _find_due_time(schedule, now)
    if due_at is None or schedule.is_removed or schedule.is_paused or schedule.architecture != services.architecture:
        return None
    attempt = make_attempt(schedule, due_at)
    current = schedule.current
    # An attempt's id follows from its due time, so this finds a time that has been claimed before.
    is_repeated = (current is not None and current.id == attempt.id) or store.ended.find(attempt) is not None
    if current is None and not is_repeated:
        if (planned := _plan(services, schedule, attempt)) is None:
            store.keep_appointment(schedule, now)
            return None
        return store.replace(schedule, current=planned, next_at=next_at, asked_at=None)
    # The time is used up without a new attempt. If another attempt is in the way, the history shows it as skipped.
    claimed = store.replace(schedule, next_at=next_at, asked_at=None)
    if claimed is not None and current is not None and not is_repeated:
        store.add_attempt(schedule, attempt.end("skipped", f"attempt {current.id} was still in progress"), now)
    return claimed


def _find_due_time(schedule: TaskSchedule, now: datetime) -> tuple[str | None, str]:
    """Return the time that is due, if any, and the next one. Of several missed times only the last is due."""
    # `asked_at` is an extra due time, from `--now`.
    if schedule.next_at > format_time(now):
        return schedule.asked_at, schedule.next_at
    first = datetime.fromisoformat(schedule.next_at)
    every = timedelta(seconds=schedule.every_seconds)
    # The latest of the times first, first + every, first + 2 * every and so on that is not in the future.
    last = first + (now - first) // every * every
    return schedule.asked_at or format_time(last), format_time(last + every)


def _plan(services: Services, schedule: TaskSchedule, attempt: Attempt) -> Attempt | None:
    """Return the planned attempt, or None if it has to wait for a change of the live version.

    A planned attempt may have ended already, as skipped or failed.
    """
    rollout = services.stores.devices.rollout(schedule.task)
    if schedule.name == "retrain" and rollout is not None and rollout.is_staged:
        return attempt.end(
            "skipped", f"the roll-out of version {rollout.ordered.version} has not passed all its stages"
        )
    # The last release is still in stages, or is being withdrawn, so the live version is about to change.
    if schedule.release is not None and schedule.release.outcome != "promoted":
        return None
    instance_type = services.instance_type if isinstance(services, CentralServices) else None
    try:
        return plan_attempt(services.stores, schedule, attempt, instance_type)
    except PermanentError as error:
        return attempt.end("failed", str(error))
