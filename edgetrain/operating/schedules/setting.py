"""Check a schedule as far as that is possible before its first attempt, and store it.

A *schedule* trains or measures a task's model at regular times. Each of these is an *attempt*: a federated run or a
central training, which starts from the input that is stored with the schedule.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from typing import Any

from edgetrain.cloud.outputs import read_outputs, require
from edgetrain.cloud.session import Session
from edgetrain.common.text.option_words import option
from edgetrain.contracts import TrainingInput
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.contracts.seen import SeenSchedule
from edgetrain.errors import UsageError
from edgetrain.federated.privacy.budgets import INSTEAD_OF_CENTRAL, refuse_without_privacy
from edgetrain.operating.fleet.stages import note_evidence
from edgetrain.operating.schedules.acting import connect_schedules
from edgetrain.runs.inputs import compose
from edgetrain.runs.planning import make_run_checker
from edgetrain.runs.reachable import check_reachable
from edgetrain.runs.starting import complete_input
from edgetrain.runs.task_devices import use_task_devices
from edgetrain.runs.task_files import check_changes, prepare_job
from edgetrain.server.operations.schedules import budgets
from edgetrain.server.reports.run_budgets import check_schedule_budget
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.fleet.task_devices import TaskDevices
from edgetrain.server.state.schedule_setting import (
    DECIDED_BY_ATTEMPTS,
    check_attempts,
    make_schedule,
    parse_terms,
    refuse_own_fields,
    split_consent,
    store_schedule,
)
from edgetrain.server.state.schedules import allow_rollouts
from edgetrain.server.validation.inputs import parse_as
from edgetrain.server.validation.run_options import name_option


@dataclass(frozen=True, kw_only=True)
class WantedSchedule:
    """The arguments of `Schedules.set`, unchecked.

    Attributes:
        task: The task's name or file.
        document: A whole input of a run or a central training, or an empty one.
        options: The single options that the user has given. They override the document.
        every: The time between two attempts.
        at: The time of day of the first attempt, in UTC. With None, it comes after one interval.
        monthly_dollars: The most that the attempts may cost in a month.
        total_epsilon: The most that the epsilons of all private attempts may add up to.
        rollout: The stages in which a promoted version is rolled out to devices. None: it is not rolled out.
        is_central: Whether the attempts are central trainings, instead of federated runs.
    """

    task: str
    document: Mapping[str, Any]
    options: Mapping[str, Any]
    every: str | timedelta
    at: str | None
    monthly_dollars: float
    total_epsilon: float | None
    rollout: StagePlan | None
    is_central: bool


def set_schedule(session: Session, wanted: WantedSchedule, now: datetime) -> ScheduleEntry:
    """Check a schedule and the input of its attempts, and store it in place of an earlier one.

    A schedule that is replaced keeps an operator's pause, and without `at` its time of day.

    Raises:
        ChangedMeanwhile: that schedule has changed during the checks, which can take minutes.
    """
    # `terms` are the schedule's checked times and budgets.
    terms = parse_terms(wanted.every, wanted.at, wanted.monthly_dollars, wanted.total_epsilon, now)
    # This refuses fields such as `run_id`, for which each attempt gets its own value.
    refuse_own_fields({**wanted.document, **wanted.options})
    outputs = _check_deployment(session, wanted)
    store = connect_schedules(session)
    earlier = {(one.task, one.name): one for one in store.schedules() if not one.is_removed}
    attempt_input = _check_training(session, wanted, outputs) if wanted.is_central else _check_run(session, wanted)
    schedule = make_schedule(session.federation, terms, attempt_input, wanted.rollout, is_central=wanted.is_central)
    if wanted.rollout is not None:
        note_evidence(TaskDevices(store.rows), schedule.task, wanted.rollout, session.reporter.note)
    replaced = earlier.get((schedule.task, schedule.name))
    with session.record("SetSchedule", task=schedule.task, schedule=schedule.name):
        entry = store_schedule(store, schedule, terms, seen=SeenSchedule.of(replaced))
        # Whether the schedule may roll out is stored in ModelsBucket. If its row in the state table decided that,
        # anything that can write the table could get roll-outs signed.
        allow_rollouts(session.federation.models, schedule)
    if replaced is not None and replaced.is_paused and not entry.schedule.is_paused:
        session.reporter.note("The schedule was paused, and setting it has ended that pause.")
    elif entry.schedule.is_paused:
        session.reporter.note(f"The schedule stays {entry.schedule.explain_pause()}")
    return entry


def _check_deployment(session: Session, wanted: WantedSchedule) -> Mapping[str, str]:
    """Return the deployment's outputs, after checking that it has the functions that the schedule needs."""
    connection = session.connection
    outputs = read_outputs(connection)
    if wanted.is_central:
        require(outputs, ["RunCentralSchedulesFunction"], "central training on a schedule is", connection)
    if wanted.rollout is not None or not wanted.is_central:
        require(outputs, ["RunSchedulesFunction"], "the stack EdgetrainEdge, which runs schedules, is", connection)
    if wanted.rollout is not None and outputs["SchedulesRollOut"] == "no":
        raise UsageError(
            f"{option('stages')}: this deployment lets no function sign roll-outs (api_rollouts=no): "
            "leave it out, and run `edgetrain models rollout --stages` after a promotion"
        )
    return outputs


def _check_training(session: Session, wanted: WantedSchedule, outputs: Mapping[str, str]) -> dict[str, Any]:
    """Return the input of a central training, after uploading its task."""
    # The loop raises for the first option that a central training does not have.
    for name in sorted(wanted.options.keys() - TrainingInput.model_fields.keys()):
        raise UsageError(f"{name_option(name)} is for federated runs: leave out that option, or {option('central')}")
    if wanted.total_epsilon is not None:
        raise UsageError(
            f"{option('total_epsilon')}: expected none with {option('central')}, which has no differential privacy"
        )
    # This is `session.federation`, after a check that the task exists. `prepare_job` takes a function because it
    # connects only if it has to, and returns the task's name.
    federation = session.open_federation(wanted.task)
    task = prepare_job(lambda: federation, wanted.task, session.reporter.note)
    training_input = {**wanted.document, **wanted.options, "task": task}
    training = parse_as(TrainingInput, training_input)
    index = read_index(federation.data, task)
    # A central training has no differential privacy, so it is refused if the task has a privacy budget.
    refuse_without_privacy(federation.state_table.privacy_budget(task), INSTEAD_OF_CENTRAL)
    # `pictures` is set only for a detector's data.
    if training.min_feedback is not None and index.pictures is None:
        raise UsageError(
            f"{option('min_feedback')}: task {task!r} is no detector, so it gets no feedback: leave it out"
        )
    least = budgets.price_job(training.instance_type or outputs["TrainingInstanceType"], budgets.MIN_JOB_SECONDS)
    if wanted.monthly_dollars < least:
        raise UsageError(
            f"{option('monthly_dollars')} is {wanted.monthly_dollars:g}: "
            f"expected more than {least:.3f}, which one training job may cost"
        )
    return training.model_dump(mode="json", exclude_unset=True)


def _check_run(session: Session, wanted: WantedSchedule) -> dict[str, Any]:
    """Return the input of the schedule's runs, after storing what it refers to and checking it as StartRun would."""
    if "min_feedback" in wanted.options:
        raise UsageError(f"{option('min_feedback')} is for central training: add {option('central')}")
    federation = session.federation
    # `consent` has `accept_interface_change`, if it was given: the user's permission to promote a version with other
    # inputs or answers. Each attempt decides on that and on `promote`, so both are left out of the checks. The consent
    # is added again at the end, to be stored.
    document, consent = split_consent(wanted.document, wanted.options, has_stages=wanted.rollout is not None)
    options = {name: value for name, value in wanted.options.items() if name not in DECIDED_BY_ATTEMPTS}
    # `typed` is the run as the user gave it. `composed` also has a number of devices if the task has no imported data
    # and the user named no clients. `check_attempts` does not store that number, so that each attempt counts anew.
    typed = compose(wanted.task, options, document)
    composed = use_task_devices(session, typed)
    # This builds the task's program again if its file has changed.
    check_changes(session, composed)
    run_input = complete_input(federation, composed, lambda: session.task(wanted.task))
    # Too few devices give only a note, because they may still enrol before the first attempt.
    check_reachable(session, run_input, require_enrolled=False)
    checker = make_run_checker(federation)
    run_input, notes = check_attempts(
        checker,
        run_input,
        wanted.total_epsilon,
        names_clients=typed.parsed.names_clients,
        check_budget=partial(check_schedule_budget, wanted.monthly_dollars, checker.find_site),
    )
    for sentence in notes:
        session.reporter.note(sentence)
    return run_input | consent
