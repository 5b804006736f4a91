"""Follow an attempt's run or central training, and charge what it has cost.

A *schedule* retrains a task regularly, and an `Attempt` is the record of one of its due times. The attempt's id is also
that of its run or training, and of their execution. These functions are called repeatedly in the phase `training`, and
return a changed copy of the attempt for the caller to store. The later phases are `comparing` with the live version,
`promoting`, `rolling_out` to devices, and `ended`. `explain` puts a sentence before the attempt's `why`, and `end` also
sets its outcome.

An attempt reserves `dollars` and `epsilon` from the schedule's budgets, which are replaced here by what it has spent.
"""

import json
from datetime import datetime

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, RunRow, ScoredModel, TrainingOutcome, TrainingRecord
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.contracts.sites.answers import names_refusal
from edgetrain.errors import PrivacyBudgetSpent, SpendingUnconfirmed
from edgetrain.federated.fleet.stage_plans import format_stage_options
from edgetrain.server.operations.schedules import budgets
from edgetrain.server.operations.schedules.evidence import read_terms
from edgetrain.server.operations.schedules.releasing import end_overtaken, note_promotion
from edgetrain.server.operations.schedules.services import (
    CentralServices,
    RetrainingStores,
    drive_execution,
    explain_failure,
)
from edgetrain.server.reports import prices
from edgetrain.server.reports.run_budgets import estimate_overhead
from edgetrain.server.state.run_history import find_row, read_run_record
from edgetrain.server.state.schedules import get_epsilon
from edgetrain.storage.base import find_record, read_record
from edgetrain.storage.executions import Execution


def end_failed(attempt: Attempt, execution: Execution) -> Attempt:
    """End an attempt whose own execution has not succeeded. The budget of a task or a site may have refused it."""
    why = explain_failure(execution)
    if execution.error == SpendingUnconfirmed.__name__ or names_refusal(why, "unconfirmed"):
        return attempt.end("needs_person", why)
    is_spent = execution.error == PrivacyBudgetSpent.__name__ or names_refusal(why, "budget")
    return attempt.end("budget_spent" if is_spent else "failed", why)


def advise_rollout(schedule: TaskSchedule, version: int | None) -> str:
    """Return what follows the advice to promote a version, if the schedule would also have rolled it out."""
    if schedule.rollout is None or version is None:
        return ""
    command = f"edgetrain models rollout {schedule.task} {version}"
    return f". Devices get it only by `{command} {format_stage_options(schedule.rollout)}`"


def follow_run(stores: RetrainingStores, attempt: Attempt) -> Attempt:
    """Start the attempt's run. Once that has ended, return the attempt in its next phase."""
    # This starts the execution if it does not exist, and returns None until it has ended.
    if (execution := drive_execution(stores.executions, attempt.id, attempt.input)) is None:
        return attempt
    if (row := find_row(stores.state_table, attempt.id)) is None:  # StartRun has refused it
        return end_failed(attempt.replace(dollars=0, epsilon=0), execution)
    attempt = _charge_run(stores, attempt, row, execution)
    if execution.status != "SUCCEEDED":
        return end_failed(attempt, execution)
    return attempt.replace(version=row.model_version, phase="comparing")


def _charge_run(stores: RetrainingStores, attempt: Attempt, row: RunRow, execution: Execution) -> Attempt:
    """Replace what an attempt has reserved by what its run has spent.

    A failed run is also charged for the round in which it failed.
    """
    run = read_run_record(stores.runs, attempt.id).input
    done = row.rounds_done
    cost = None
    if done:
        cost = read_record(stores.runs, keys.evaluated_round(attempt.id, done), EvaluatedRound).cost
    # The last round's record has the cost of the run so far. Without one, the attempt keeps its earlier estimate.
    round_dollars = (attempt.round_dollars or 0) if cost is None else cost.run_dollars / done
    # A run that the privacy budget has refused before its first round is charged no round and no epsilon.
    is_refused = not done and execution.error in (PrivacyBudgetSpent.__name__, SpendingUnconfirmed.__name__)
    rounds = done if execution.status == "SUCCEEDED" or is_refused else done + 1
    attempt = attempt.replace(
        dollars=estimate_overhead(run) + rounds * round_dollars,
        round_dollars=round_dollars,
        epsilon=0 if is_refused else get_epsilon(run),
    )
    # Without its `data_state`, the same data count as new, so the next attempt trains on them again.
    if cost is not None and done < row.rounds and not cost.leaves_room_in(run.budget_dollars):
        return attempt.replace(data_state=None).explain(f"The budget ended the run after {done} of {row.rounds} rounds")
    return attempt


def follow_training(services: CentralServices, schedule: TaskSchedule, attempt: Attempt) -> Attempt:
    """Start the attempt's central training. Once that has ended, return the attempt in its next phase.

    The training itself compares its model with the live one, by the terms that the schedule passes to it.
    """
    stores = services.stores
    runs = stores.runs
    if (execution := stores.executions.named(attempt.id)) is None:
        given = {**attempt.input, "release_terms": read_terms(stores, schedule, attempt).model_dump(mode="json")}
        stores.executions.start(attempt.id, json.dumps(given))
    if execution is None or execution.status == "RUNNING":
        return attempt
    record = find_record(runs, keys.training_file(attempt.id, keys.TRAINING_FILE), TrainingRecord)
    attempt = attempt.replace(dollars=0 if record is None else _price_training(services, record, execution))
    if execution.status != "SUCCEEDED":
        return end_failed(attempt, execution)
    # A training succeeds without a record only if StartTraining has found too little new feedback.
    if record is None:
        least = attempt.input["min_feedback"]
        # The remark about the base version is dropped, because nothing was trained.
        return attempt.replace(why="").end("nothing_new", f"the number of new accepted images is below {least}")
    outcome = read_record(runs, keys.training_file(attempt.id, keys.OUTCOME_FILE), TrainingOutcome)
    scored = read_record(runs, keys.training_file(attempt.id, keys.SCORED_FILE), ScoredModel)
    attempt = attempt.replace(version=outcome.version)
    # The terms name the version that was live at the start, and what a new one has to reach. If another has gone live
    # since, the attempt gives way to it.
    if (terms := record.input.release_terms) is not None:
        if scored.live_version not in (None, terms.live_version):
            return end_overtaken(attempt, f"version {scored.live_version} went live meanwhile")
        # With stages, the version goes live only after its roll-out to devices.
        if scored.is_good_enough and terms.has_stages:
            return attempt.replace(phase="rolling_out").explain(scored.why)
    if outcome.status == "PROMOTED":
        return note_promotion(stores, attempt.explain(scored.why))
    if scored.is_good_enough:  # its endpoint has refused it
        return attempt.end("failed", outcome.why)
    # `needs_person` means that the decision is left to a person.
    if not scored.needs_person:
        return attempt.end("worse", outcome.why)
    return attempt.end("needs_person", outcome.why + advise_rollout(schedule, outcome.version))


def _price_training(services: CentralServices, record: TrainingRecord, execution: Execution) -> float:
    """Return the dollars of a training's job.

    An instance without a known price counts as 0.
    """
    job = services.jobs.usage(record.job_name)
    if job is None or job.instance_type not in prices.SAGEMAKER_HOUR:
        return 0
    if job.billed_seconds is not None:
        return budgets.price_job(job.instance_type, job.billed_seconds)
    began, ended = map(datetime.fromisoformat, (execution.started_at, execution.stopped_at or execution.started_at))
    return budgets.price_job(job.instance_type, (ended - began).total_seconds())  # the job is still stopping
