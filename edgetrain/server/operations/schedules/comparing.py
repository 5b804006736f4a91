"""Compare the version that a schedule has trained with the live one, and decide what happens to it.

RunSchedules (`run_schedules.py`) calls `compare_with_live` each minute while an attempt is in the phase `comparing`. It
calls `follow_evaluation` for a schedule that only measures. Neither waits. Each returns the attempt after one step, or
unchanged, and the caller stores it. The terms:

- An *attempt* is a schedule's work at one due time. Its id is also that of its run. `attempt.explain` adds a sentence
  to its `why`, and `attempt.end` ends it with an outcome. Both return a copy.
- An *evaluation* is a run without rounds, which only measures a version. `attempt.place` says where: it is None if the
  versions can be measured nowhere. `drive_execution` starts a run unless it exists, and returns None until it has
  ended.
- `results` are the two versions' `Results` on the same examples, or a text that says why there are none.
- The *gate* (`server/comparison/`) decides whether the new version may replace the live one.
- A *yardstick* has a version's results and the size of its training data. The *terms* have the yardsticks that the new
  version must reach: `live` of the live version, and `earlier` of all versions since a person last chose one. In the
  *track record*, `own` is the new version's yardstick.
"""

from collections.abc import Sequence

from edgetrain import keys
from edgetrain.common.text.figures import counted, format_decimal
from edgetrain.common.text.names import listed
from edgetrain.contracts import EvaluatedRound, Manifest, ReportedRound, RunInput
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.federated.fleet.turnout import describe_missing
from edgetrain.models.inference.versions import explain_unusable
from edgetrain.server.comparison.decision import Decision, add_promotion_command
from edgetrain.server.comparison.judging import judge_pair, read_pair_record
from edgetrain.server.comparison.measuring import Evaluation, Results, VersionPair, measure_pair, read_result
from edgetrain.server.operations.schedules.evidence import read_terms
from edgetrain.server.operations.schedules.services import RetrainingStores, drive_execution, explain_failure
from edgetrain.server.operations.schedules.training import advise_rollout, end_failed
from edgetrain.server.reports.run_budgets import estimate_evaluation
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.new_tests import explain_known_tests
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
    """Take the next step of comparing the `new` version with the live one.

    An evaluation needs two calls to start. The first only adds its id and its estimated cost to the attempt. The next
    one, after the attempt's row is stored, starts the run. So no money is spent that the schedule's budget has not
    counted.
    """

    def find_result(evaluation: Evaluation) -> ReportedRound | str | None:
        """Return an evaluation's result, the reason for its failure, or None if it has not ended."""
        if evaluation.run_id not in attempt.evaluations:  # it is not charged yet, so it must not start
            return None
        if (execution := drive_execution(stores.executions, evaluation.run_id, evaluation.input)) is None:
            return None
        if execution.status != "SUCCEEDED":
            return explain_failure(execution)
        return read_result(stores, evaluation.run_id)

    pair = VersionPair(read_run_record(stores.runs, attempt.id), new, attempt.live_version, attempt.place, attempt.id)
    obstacle = None
    if pair.place == "cloud" and pair.live_version is not None and (index := find_index(stores.data, new.task)):
        live = read_manifest(stores.models, new.task, pair.live_version)
        obstacle = explain_known_tests(index, live, stores.models.get)
    # An `Evaluation` in place of results is the run that `measure_pair` still needs.
    results = obstacle or measure_pair(stores, pair, find_result)
    if not isinstance(results, Evaluation):
        return _conclude(stores, schedule, attempt, pair, results)
    if results.run_id in attempt.evaluations:  # it is still running
        return attempt
    dollars = attempt.dollars + estimate_evaluation(parse_input(results.input))
    return attempt.replace(evaluations=(*attempt.evaluations, results.run_id), dollars=dollars)


def _conclude(
    stores: RetrainingStores, schedule: TaskSchedule, attempt: Attempt, pair: VersionPair, results: Results | str
) -> Attempt:
    """Ask the gate, and return the attempt either ended, or in the phase that promotes or rolls out its version."""
    terms = read_terms(stores, schedule, attempt)
    # Whether the operator allows a version with other inputs or outputs than the live one. None if that is left open.
    is_change_accepted = schedule.input.get("accept_interface_change")
    track_record = read_pair_record(
        stores, pair, results, terms, is_change_accepted=is_change_accepted, may_name_clients=True
    )
    decision = judge_pair(stores, pair, results, track_record, is_change_accepted=is_change_accepted)

    clients = track_record.own.training.clients
    missing = _list_missing_devices(stores, pair, results)
    turnout = (_describe_clients(pair.run.input, clients), describe_missing(missing))
    attempt = attempt.explain("; ".join(filter(None, turnout)))
    # A schedule skips data whose `data_state` it has seen. That state is removed here if another attempt on the same
    # data may end better: because its measurement may succeed, or because devices that were absent may bring their
    # data.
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
    # A version that cannot be served as it is needs a person. For example, only a person's machine runs a trainer's
    # export.
    if (unusable := explain_unusable(new)) is not None:
        return attempt.end("needs_person", f"{why}. But {unusable}")
    if decision.needs_person:
        why = add_promotion_command(why, new.task, new.version, needs_force=decision.needs_force)
        return attempt.end("needs_person", why + advise_rollout(schedule, new.version))
    phase = "rolling_out" if terms.has_stages else "promoting"
    return attempt.replace(phase=phase).explain(why)


def _list_missing_devices(stores: RetrainingStores, pair: VersionPair, results: Results | str) -> list[str]:
    """Return the names of the devices that were missing in the new version's last round, or in an evaluation."""
    key = keys.evaluated_round(pair.run.run_id, pair.new.lineage.round or 0)
    last = find_record(stores.runs, key, EvaluatedRound)
    names = set() if last is None else {*last.closed.missing_devices}
    if not isinstance(results, str):
        names |= {*results.new.missing_devices, *results.live.missing_devices}
    return sorted(names)


def _advise(task: str, decision: Decision, missing: Sequence[str]) -> str:
    """Return advice on what would remove the reason for holding a version back, or "" if that is not known.

    The text begins with a full stop, because it is appended to that reason.
    """
    remedy = f"Bring {listed(missing)} back" if missing else decision.remedy
    return f". {remedy}, and train again with `edgetrain schedule {task} --now`" if remedy else ""


def _describe_clients(run: RunInput, clients: int) -> str:
    """Return a phrase such as "it was trained by 3 of 5 devices", or "" for a run without devices and sites.

    `clients` is the number that has trained in a usual round, or 0 if that is unknown.
    """
    if not run.devices or not clients:
        return ""
    # `run.functions` is the number of imported clients in a round. `run.devices` also counts sites.
    noun = "client" if run.functions else "site" if run.sites else "device"
    wanted = run.functions + (len(run.sites) or run.device_goal or run.devices)
    return f"it was trained by {clients:,} of {counted(max(wanted, clients), noun)}"
