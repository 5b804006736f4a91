"""Run, pause and remove schedules, for `Deployment.schedules`.

A schedule is a row in the state table. Functions in the cloud look at these rows each minute (a *tick*), and start and
advance the *attempts*, each of which is one retraining or one evaluation. This module starts no attempt itself: it
changes the row, and invokes a tick, which saves waiting for the next minute.

A schedule's `purpose` is to retrain or only to evaluate. `update_attention` refreshes the task's entry under *Needs
attention* after a schedule has changed.
*Stages* are the growing percentages of devices to which a new version is rolled out before it is promoted.
"""

import time
from datetime import UTC, datetime
from typing import Final

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs, require_format
from edgetrain.cloud.session import Session
from edgetrain.cloud.ticks import invoke_tick
from edgetrain.contracts.schedules import Attempt, ScheduleEntry, format_time
from edgetrain.deployment.naming import FORMAT_OUTPUTS
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment.catalogue import FORMAT
from edgetrain.migrations.deployment.schedules import move_yardsticks
from edgetrain.server.state.budget_copies import mark_restore
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.server.state.rejections import warn_if_still_served
from edgetrain.server.state.schedule_attention import update_attention
from edgetrain.server.state.schedule_changes import change_schedule, choose_schedule, pause_schedule, resume_schedule
from edgetrain.server.state.schedules import ScheduleStore, allow_rollouts
from edgetrain.storage.executions import StepFunctionsExecutions
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore

# For each way to train: the function that advances its schedules, and the stack's output with its state machine.
TICKS: Final = {"federated": "RunSchedules", "central": "RunCentralSchedules"}
MACHINES: Final = {"federated": "StateMachineArn", "central": "CentralTrainingArn"}
#: The shortest time between two ticks that `run_now` invokes while it waits.
MIN_PAUSE_SECONDS: Final = 1


def connect_schedules(session: Session) -> ScheduleStore:
    """Return the deployment's schedules."""
    require_format(read_outputs(session.connection))
    return ScheduleStore(TableRows(session.connection.client("dynamodb"), session.federation.outputs.ledger_table))


def pause_schedules(connection: Connection) -> None:
    """Pause all schedules of a cloud that was restored from a backup, and let its private runs wait.

    The backup may still have data that were erased since, and may not know of budgets that were spent since.
    """
    outputs = read_outputs(connection)
    if (bucket := outputs.get("ModelsBucket")) is not None:
        mark_restore(S3ObjectStore(connection.client("s3"), bucket), datetime.now(UTC))
    if (table := outputs.get("LedgerTable")) is not None:
        store = ScheduleStore(TableRows(connection.client("dynamodb"), table))
        if outputs.get(FORMAT_OUTPUTS["rounds"]) != str(FORMAT) and bucket is not None:
            # The pause cannot wait for the deployment that migrates the rest.
            move_yardsticks(store.rows, S3ObjectStore(connection.client("s3"), bucket))
        for schedule in store.schedules():
            update_attention(store, MonitoringStore(store.rows), store.set_paused(schedule, datetime.now(UTC)))


def run_now(session: Session, task: str, *, is_evaluation: bool) -> Attempt:
    """Ask for an attempt now, or join the one in progress, and return it when it has ended.

    An attempt is recognised by the time for which it was due. A paused schedule is resumed. `is_evaluation` chooses the
    schedule that only measures.
    """
    # Starting the embedded cloud imports this module for `pause_schedules`, and does not need these two.
    from edgetrain.operating.schedules.progress import describe_progress
    from edgetrain.server.operations.schedules.planning import make_attempt

    store = connect_schedules(session)
    now = format_time(datetime.now(UTC))
    name = choose_schedule(store, task, is_evaluation=is_evaluation)
    with session.record("RunSchedule", task=task):
        # `asked_at` is a further due time. It is not set if an attempt is in progress, or has been asked for already.
        schedule = change_schedule(
            store, task, name, lambda row: {} if row.current or row.asked_at else {"asked_at": now}
        )
        if schedule.is_paused:
            # Pausing with None ends the pause.
            update_attention(store, MonitoringStore(store.rows), store.set_paused(schedule, None))
    due_at = schedule.asked_at if schedule.current is None else schedule.current.due_at
    noted = set[str]()
    while True:
        invoke_tick(session.connection, TICKS[schedule.next_architecture], {"task": task})
        row = next((one for one in store.schedules(task) if one.name == schedule.name), None)
        # The attempt is neither waiting nor in progress: it has ended, or the schedule has dropped it.
        if row is None or due_at not in (row.asked_at, row.current and row.current.due_at):
            break
        schedule = row
        if row.current is not None:
            for sentence in describe_progress(session.federation, row.current, only_measures=row.purpose == "evaluate"):
                if sentence not in noted:
                    noted.add(sentence)
                    session.reporter.note(sentence)
        time.sleep(max(MIN_PAUSE_SECONDS, session.poll_interval))
    # The same due time always gives the same id, so this attempt is made only to look up the ended one.
    if (attempt := store.ended.find(make_attempt(schedule, due_at or now))) is not None:
        return attempt
    if row is not None and row.is_paused:
        raise UsageError(f"the schedule of task {task!r} has just been {row.explain_pause().removesuffix('.')}")
    raise UsageError(f"the schedule of task {task!r} was removed or replaced before its attempt began")


def set_pause(session: Session, task: str, *, is_evaluation: bool, is_paused: bool) -> ScheduleEntry:
    """Pause or resume a task's schedule. `is_evaluation` chooses the one that only measures."""
    store = connect_schedules(session)
    change = pause_schedule if is_paused else resume_schedule
    with session.record("PauseSchedule" if is_paused else "ResumeSchedule", task=task):
        return change(store, task, choose_schedule(store, task, is_evaluation=is_evaluation), datetime.now(UTC))


def remove_schedule(session: Session, task: str, *, is_evaluation: bool) -> None:
    """Remove a task's schedule, and stop its attempt. `is_evaluation` chooses the one that only measures."""
    store = connect_schedules(session)
    outputs = read_outputs(session.connection)
    chosen = choose_schedule(store, task, is_evaluation=is_evaluation)
    with session.record("RemoveSchedule", task=task):
        schedule = change_schedule(store, task, chosen, lambda _: {"is_removed": True, "rollout": None})
    # The schedule has no `rollout` now, so this withdraws its permission to roll out.
    allow_rollouts(session.federation.models, schedule)
    # With an attempt in progress, the row stays until a tick has charged that attempt's cost.
    if (attempt := schedule.current) is None:
        store.delete(schedule)
    elif (machine := outputs.get(MACHINES[attempt.architecture])) is not None:
        executions = StepFunctionsExecutions(session.connection.client("stepfunctions"), machine)
        # The attempt's own execution has its id as the name, and `evaluations` names its further executions.
        for name in (attempt.id, *attempt.evaluations):
            if (execution := executions.named(name)) is not None and execution.status == "RUNNING":
                executions.stop(execution.arn, "the schedule was removed")
                session.reporter.note(f"Stopped {name}.")
        invoke_tick(session.connection, TICKS[attempt.architecture], {"task": task})
    update_attention(store, MonitoringStore(store.rows), schedule)
    _hand_over_release(session, store, schedule.release)


def _hand_over_release(session: Session, store: ScheduleStore, release: Attempt | None) -> None:
    """Tell the user what a removed schedule will no longer do for its latest version.

    `release` is the ended attempt whose version is in stages, live, or being withdrawn.
    """
    if release is None:
        return
    if release.outcome == "in_stages":
        command = f"edgetrain models promote {release.task} --version {release.version}"
        store.ended.revise(release, release.end("skipped", "the schedule was removed during its stages"))
        session.reporter.note(f"Version {release.version} is not promoted: if it passes its stages, run `{command}`.")
    rollout = DeviceStore(store.rows).rollout(release.task)
    # If devices have rejected the version that the API serves, the removed schedule will not withdraw it. So no
    # schedules are passed, and the warning leaves that to the user.
    if (warning := warn_if_still_served(session.federation.models, (), rollout)) is not None:
        session.reporter.note(warning)
