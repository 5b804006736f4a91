"""Record the metrics that sites or devices report. EvaluateModel calls this module.

Clients measure a model when they get it: in the next round, or in a last evaluation. Each sends a *tally*, a vector of
counts. Unlike metrics, tallies can be summed, also under secure aggregation, and their sum gives the metrics of all
test sets together.

Clients also count their *omissions*, the examples that they could not use. Test examples of classes that the task lacks
are counted as wrong, so that leaving them out does not improve the metrics.

The last evaluation also gives details: *findings*, which say what a detector finds at its threshold, or for other
models an *assessment*, with results such as those by class. A run that may go back to an earlier round keeps these
details of every round. In a private run, sites add a *score histogram* (`models/runtime/metrics/score_histograms.py`).
A run that `is_evaluation` has no rounds, and only measures a published version.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from edgetrain import keys, limits
from edgetrain.contracts import ClientEvaluation, ClosedRound, ReportedRound, RoundRequest, RunRecord, TaskSpec
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.omissions import Omissions, OmissionUnit
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.contracts.rounds import is_remote
from edgetrain.errors import MasksRefused
from edgetrain.federated.sums.omissions import decode_omissions, hide_small_omissions
from edgetrain.federated.sums.tallies import TallySum, sum_tallies
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.tables.grouping import plan_grouping
from edgetrain.models.evaluation.kept_thresholds import set_thresholds
from edgetrain.models.evaluation.private_results import describe_missing_histograms
from edgetrain.models.runtime.metrics.evaluation import personal_spread_of, spread_of
from edgetrain.models.runtime.metrics.lacking_examples import (
    correct_assessment,
    correct_metrics,
    count_wrong,
    find_factors,
)
from edgetrain.models.runtime.metrics.noisy_tallies import has_noise, noisy_accuracy_of
from edgetrain.models.runtime.metrics.score_histograms import histogram_size, read_histogram
from edgetrain.models.runtime.metrics.subgroup_tallies import GroupLayout, lay_out_groups
from edgetrain.models.runtime.metrics.tallies import (
    Tally,
    assess_tally,
    contradiction_in,
    examples_of,
    findings_at,
    metrics_of,
    supplement_size,
    tally_size,
    thresholds_in,
)
from edgetrain.server.rounds.followed_thresholds import apply_threshold_change, read_threshold_change
from edgetrain.server.rounds.going_back import decide_after_report
from edgetrain.server.rounds.participants import get_awaited_participants
from edgetrain.server.rounds.participants.base import MetricReports
from edgetrain.server.rounds.participants.measuring import wants_histogram, wants_metrics
from edgetrain.server.rounds.run_thresholds import read_version_threshold, resolve_threshold
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.rounds.subgroups import note_wrong_examples, split_groups, take_groups
from edgetrain.storage.base import find_record, write_record

NO_SUPPLEMENT: Final = (
    "Only some {owners} report their examples' sources and weights, and a masked sum needs all. "
    "So each example counts once, and there is no confidence interval: upgrade Edgetrain at the others."
)


def record_reported_metrics(stores: RoundStores, run: RunRecord, request: RoundRequest) -> None:
    """Write `reported.json` of the model that clients have measured in this round or evaluation, once."""
    number = _get_measured_round(request)
    key = keys.reported_round(run.run_id, number)
    if not wants_metrics(run, request.round, request.work) or stores.runs.find(key) is not None:
        return
    reported = sum_reports(stores, run, request)
    if request.is_last and run.may_go_back:
        reported = reported.model_copy(update={"decline": decide_after_report(stores, run, reported)})
    write_record(stores.runs, key, reported)


def sum_reports(stores: RoundStores, run: RunRecord, request: RoundRequest) -> ReportedRound:
    """Sum the tallies that sites or devices sent in this round or last evaluation, and return their metrics.

    It sums the valid tallies, computes the metrics, adds the details of a last evaluation, and then corrects the
    results for omitted test examples.
    """
    number = _get_measured_round(request)
    run = apply_threshold_change(run, read_threshold_change(stores.runs, run, number))
    reports = get_awaited_participants(run).read_reports(stores, request)
    # `set_thresholds` returns the task's spec with the run's decision thresholds, if it has any.
    spec = set_thresholds(read_spec(stores, run.task, run.program_id), run.thresholds)
    # This also selects the tallies' layout. With `constant_box`, a detector's tally has further counts for a trivial
    # baseline. Only devices send them.
    from_devices = not run.input.sites
    is_final = reports.terms.work == "evaluate"
    has_histograms = is_final and wants_histogram(run, spec)
    slots = None if run.input.by is None else lay_out_groups(spec, plan_grouping(spec, run.input.by))
    summed = _sum_valid_tallies(stores, spec, reports, slots, from_devices=from_devices, has_histograms=has_histograms)
    summed, subgroups = take_groups(slots, summed)
    total = summed.total
    # Client -> why its tally is not in the sum. These are whole tallies, unlike the omissions.
    left_out = {**reports.left_out, **summed.left_out}
    clients = _list_client_evaluations(reports)
    make_record = partial(
        ReportedRound,
        round=number,
        sites=() if from_devices else summed.clients,
        devices=summed.clients if from_devices else (),
        left_out=left_out,
        missing_devices=reports.missing,
        clients=clients,
        # The spreads say how results vary among the sites: of the shared model, and of their personal ones.
        spread=spread_of(clients),
        personal_spread=personal_spread_of(clients),
    )
    if total is None:
        return make_record(metrics={}, examples=0, why=_explain_missing_metrics(run, reports, summed, left_out))

    # Sites with a privacy budget add noise. The metrics then follow from the sum of their score histograms.
    is_noisy = not from_devices and has_noise(spec, total)
    from_histogram = None if summed.histogram is None else read_histogram(spec, summed.histogram)
    private_results = None if from_histogram is None else from_histogram.details
    if summed.without_histogram:
        private_results = PrivateResults(lacks_histogram=True, sites_without_histogram=summed.without_histogram)
    deviation = None
    findings = None
    assessment = None
    if not is_noisy:
        metrics = metrics_of(spec, total, constant_box=from_devices)
    elif (noisy := from_histogram or noisy_accuracy_of(spec, total)) is not None and noisy.metrics:
        metrics = noisy.metrics
        deviation = noisy.deviation
    else:
        return make_record(metrics={}, examples=examples_of(total), why=_explain_missing_score(summed))
    # Only a detector has these: the score from which it reports a detection, and that below which one is doubtful.
    min_score, doubt_score = thresholds_in(spec, total, constant_box=from_devices) or (None, None)

    # Only a model that may be published also gets findings or an assessment.
    may_be_published = is_final or run.may_go_back
    omissions = None if is_noisy else _read_omissions(stores, run, spec, summed, number)
    if may_be_published and spec.kind == "detection":
        if run.input.is_evaluation:
            # A published version is judged at its own threshold, not at the best one for these tallies.
            min_score = read_version_threshold(stores.models, run)
            doubt_score = None
        # This is the threshold that the version gets: `min_score`, or else the base version's, or else the default.
        # "test" names the data on which it was chosen, which only the unused second result repeats.
        published, _ = resolve_threshold(stores.models, run, min_score, "test")
        findings = findings_at(spec, total, published, constant_box=from_devices)
    elif may_be_published and metrics and not is_noisy:
        assessment = assess_tally(spec, total)

    wrong = count_wrong(spec, omissions)
    if omissions is not None and wrong:
        # Each factor turns a metric on the measured examples into that on all examples. A metric that would need the
        # model's answers for the omitted ones gets none, and is listed as uncorrected.
        factors = find_factors(spec, assessment or assess_tally(spec, total), omissions)
        metrics = correct_metrics(metrics, factors)
        assessment = assessment and correct_assessment(assessment, metrics, factors, wrong)
        uncorrected = tuple(name for name in metrics if name != "loss" and name not in factors)
        omissions = omissions.model_copy(update={"uncorrected": uncorrected})
    elif omissions is not None:
        # Only a classifier's omitted examples count as wrong, whatever number the clients have sent.
        omissions = omissions.model_copy(update={"wrong": 0})
    if assessment is not None:
        tested_by = "devices" if from_devices else "sites"
        assessment = assessment.model_copy(update={"tested_by": tested_by, "omissions": omissions})
        if summed.hides_supplement:
            assessment = _drop_intervals(assessment)
    return make_record(
        metrics=metrics,
        deviation=deviation,
        private_results=private_results,
        examples=examples_of(total) + wrong,
        omissions=omissions,
        min_score=min_score,
        doubt_score=doubt_score,
        findings=findings,
        assessment=assessment,
        subgroups=note_wrong_examples(subgroups, wrong),
    )


def _drop_intervals(found: Assessment) -> Assessment:
    """Return an assessment without intervals, because it is unknown whether its examples are independent."""
    heads = {name: head.model_copy(update={"intervals": {}}) for name, head in found.heads.items()}
    caveats = (*found.caveats, NO_SUPPLEMENT.format(owners=found.tested_by))
    return found.model_copy(update={"intervals": {}, "heads": heads, "miscalibration": None, "caveats": caveats})


def _read_omissions(
    stores: RoundStores, run: RunRecord, spec: TaskSpec, summed: TallySum, number: int
) -> Omissions | None:
    """Return the examples that the clients have left out, with the counts of small groups hidden.

    `number` is the round whose model was measured.

    Returns None if they are unknown, or if the run is private: its epsilon does not cover these counts.
    """
    if summed.omissions is None or run.is_protected:
        return None
    omissions = decode_omissions(summed.omissions, summed.telling, _name_unit(spec))
    # `owners` is the number of sites or devices whose data the model has met. More of them may have trained in the
    # round (`is_remote`) than have sent a tally.
    owners = max(len(summed.clients), len(run.input.sites))
    # `beyond_cap` counts training examples above a round's limit, and an evaluation does not train.
    if run.input.is_evaluation:
        omissions = omissions.model_copy(update={"beyond_cap": 0})
    elif (closed := find_record(stores.runs, keys.closed_round(run.run_id, number), ClosedRound)) is not None:
        owners = max(owners, sum(is_remote(update.kind) for update in closed.updates))
    # `telling` is the number of clients whose omissions are in the sum. Those of the other owners are unknown.
    return hide_small_omissions(
        omissions.model_copy(update={"unknown_owners": owners - summed.telling}), limits.MIN_GROUP
    )


def _name_unit(spec: TaskSpec) -> OmissionUnit:
    """Return the unit in which a task's omissions are counted, which depends on its kind of input."""
    return "objects" if spec.kind == "detection" else find_kind(spec).counted


def _get_measured_round(request: RoundRequest) -> int:
    """Return the round whose model the clients have measured. While they train, that is the previous round."""
    return request.round if request.is_last else request.round - 1


def _sum_valid_tallies(
    stores: RoundStores,
    spec: TaskSpec,
    reports: MetricReports,
    slots: GroupLayout | None,
    *,
    from_devices: bool,
    has_histograms: bool,
) -> TallySum:
    """Sum the tallies that do not contradict themselves. With `slots`, those of groups follow each.

    If there is no usable sum, `total` is None and `why` has the reason.
    """
    size = tally_size(spec, constant_box=from_devices) + (0 if slots is None else slots.size)
    further = supplement_size(spec, constant_box=from_devices)
    cells = histogram_size(spec) if has_histograms else 0

    def find_tally_problem(tally: Tally) -> str | None:
        if slots is not None:
            counts, groups = split_groups(slots, tally)
            return contradiction_in(spec, counts) or slots.find_contradiction(groups)
        if not from_devices and has_noise(spec, tally):
            return None  # counts with noise need not be consistent
        return contradiction_in(spec, tally, constant_box=from_devices)

    try:
        summed = sum_tallies(reports.tallies, size, reports.terms, stores.keeper, find_tally_problem, further, cells)
    except MasksRefused as error:
        summed = TallySum(None, (), {}, f"the mask keeper has refused to unmask the tallies ({error})")
    if summed.total is not None and examples_of(summed.total) < 1:
        summed = replace(summed, total=None, why="the tallies have no examples")
    return summed


def _list_client_evaluations(reports: MetricReports) -> tuple[ClientEvaluation, ...]:
    """Return the metrics of each site that also shares its individual results."""
    return tuple(
        ClientEvaluation(
            client=site,
            examples=report.examples,
            metrics=dict(report.metrics.items()),
            personal=None if report.personal is None else dict(report.personal.items()),
        )
        for site, report in reports.own.items()
    )


def _explain_missing_score(summed: TallySum) -> str:
    """Explain why a sum of noisy tallies gives no metric."""
    if summed.without_histogram:
        return describe_missing_histograms(summed.without_histogram)
    return "the test examples are too few to tell the model's errors from the noise"


def _explain_missing_metrics(
    run: RunRecord, reports: MetricReports, summed: TallySum, left_out: Mapping[str, str]
) -> str | None:
    """Explain why the sites or devices have reported no usable metrics."""
    if run.site_needs is not None and run.site_needs.noisy and reports.terms.work == "train":
        return "sites with a privacy budget measure only the last model"
    return summed.why if reports.tallies or left_out else reports.why_none
