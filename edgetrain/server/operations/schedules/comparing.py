"""Measure an attempt's version and the live one in runs without rounds, and act on the gate's decision."""

from collections.abc import Sequence

from edgetrain import keys
from edgetrain.common.text.figures import counted, format_decimal
from edgetrain.common.text.names import listed
from edgetrain.common.text.turnout import describe_missing
from edgetrain.contracts import EvaluatedRound, Manifest, ReportedRound, RunInput
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.models.evaluation.yardsticks import raise_yardstick
from edgetrain.models.inference.versions import explain_unusable
from edgetrain.server.comparison.decision import Decision, add_promotion_command
from edgetrain.server.comparison.judging import judge_pair, read_track_record
from edgetrain.server.comparison.measuring import Evaluation, Results, VersionPair, measure_pair, read_result
from edgetrain.server.operations.schedules.budgets import estimate_evaluation
from edgetrain.server.operations.schedules.evidence import read_terms
from edgetrain.server.operations.schedules.services import RetrainingStores, drive_execution, explain_failure
from edgetrain.server.operations.schedules.training import advise_rollout, end_failed
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import find_record


def follow_evaluation(stores: RetrainingStores, attempt: Attempt) -> Attempt:
    """Start the run of a schedule that only measures, and end the attempt with its result."""
    if (execution := drive_execution(stores.executions, attempt.id, attempt.input)) is None:
        return attempt
    if execution.status != "SUCCEEDED":
        return end_failed(attempt, execution)
    result = read_result(stores, attempt.id)
    metric = main_metric(result.metrics)
    score = f"{metric} is {format_decimal(result.metrics[metric])} on {result.examples:,} examples"
    return attempt.explain(describe_missing(result.missing_devices)).end("measured", score)


def compare_with_live(stores: RetrainingStores, schedule: TaskSchedule, attempt: Attempt, new: Manifest) -> Attempt:
    """Take the next step of the comparison. An evaluation is charged in the attempt's row before it starts."""

    def find_result(evaluation: Evaluation) -> ReportedRound | str | None:
        if evaluation.run_id not in attempt.evaluations:  # it is not charged yet, so it must not start
            return None
        if (execution := drive_execution(stores.executions, evaluation.run_id, evaluation.input)) is None:
            return None
        if execution.status != "SUCCEEDED":
            return explain_failure(execution)
        return read_result(stores, evaluation.run_id)

    pair = VersionPair(read_run_record(stores.runs, attempt.id), new, attempt.live_version, attempt.place, attempt.id)
    results = measure_pair(stores, pair, find_result)
    if not isinstance(results, Evaluation):
        return _conclude(stores, schedule, attempt, pair, results)
    if results.run_id in attempt.evaluations:  # it is still running
        return attempt
    dollars = attempt.dollars + estimate_evaluation(parse_input(results.input))
    return attempt.replace(evaluations=(*attempt.evaluations, results.run_id), dollars=dollars)


def _conclude(
    stores: RetrainingStores, schedule: TaskSchedule, attempt: Attempt, pair: VersionPair, results: Results | str
) -> Attempt:
    """Ask the gate, and return the attempt in the phase that releases its version, or ended."""
    terms = read_terms(stores, schedule, attempt)
    is_change_accepted = schedule.input.get("accept_interface_change")
    track_record = read_track_record(
        stores, pair, results, terms, is_change_accepted=is_change_accepted, may_name_clients=True
    )
    decision = judge_pair(stores, pair, results, track_record=track_record, is_change_accepted=is_change_accepted)

    clients = track_record.own.training.clients
    missing = _list_missing_devices(stores, pair, results)
    turnout = (_describe_clients(pair.run.input, clients), describe_missing(missing))
    attempt = attempt.explain("; ".join(filter(None, turnout)))
    # A schedule skips data that it has seen. It forgets them here if another attempt on them may end better: because
    # its measurement may succeed, or because devices that were absent may bring their data.
    usual = terms.earlier or terms.live
    has_measuring_failed = isinstance(results, str) and pair.place is not None
    lacks_devices = schedule.has_devices and usual is not None and 0 < clients < usual.training.clients
    if has_measuring_failed or lacks_devices:
        attempt = attempt.replace(data_state=None)

    new = pair.new
    why = decision.why
    if not decision.is_good_enough:
        why += _advise(attempt.task, decision, missing)
        if not decision.needs_person:
            return attempt.end("worse", why)
    if (unusable := explain_unusable(new)) is not None:  # only a person's machine runs a trainer's export
        return attempt.end("needs_person", f"{why}. But {unusable}")
    if decision.needs_person:
        why = add_promotion_command(why, new.task, new.version)
        return attempt.end("needs_person", why + advise_rollout(schedule, new.version))
    phase = "rolling_out" if terms.has_stages else "promoting"
    # The yardstick is what later versions will have to reach once this one is live.
    return attempt.replace(phase=phase, yardstick=raise_yardstick(terms, track_record.own)).explain(why)


def _list_missing_devices(stores: RetrainingStores, pair: VersionPair, results: Results | str) -> list[str]:
    """Return the names of the devices that the new version's last round or the comparison has lacked."""
    key = keys.evaluated_round(pair.run.run_id, pair.new.lineage.get("round", 0))
    last = find_record(stores.runs, key, EvaluatedRound)
    names = set() if last is None else {*last.closed.missing_devices}
    if not isinstance(results, str):
        names |= {*results.new.missing_devices, *results.live.missing_devices}
    return sorted(names)


def _advise(task: str, decision: Decision, missing: Sequence[str]) -> str:
    """Return a sentence on what would remove the reason for holding a version back, if that is known."""
    remedy = f"Bring {listed(missing)} back" if missing else decision.remedy
    return f". {remedy}, and train again with `edgetrain schedule {task} --now`" if remedy else ""


def _describe_clients(run: RunInput, clients: int) -> str:
    """Return how many of the wanted devices or sites have trained in a usual round, if that is known."""
    if not run.devices or not clients:
        return ""
    noun = "client" if run.functions else "site" if run.sites else "device"
    wanted = run.functions + (len(run.sites) or run.device_goal or run.devices)
    return f"it was trained by {clients:,} of {counted(max(wanted, clients), noun)}"
