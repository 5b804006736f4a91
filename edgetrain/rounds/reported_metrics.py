"""Record the metrics that sites or devices report. They measure a model when they get it: in the next round, or in a last evaluation."""

from collections.abc import Mapping
from dataclasses import replace

from edgetrain import keys
from edgetrain.contracts import ClientEvaluation, ReportedRound, RoundRequest, RunRecord
from edgetrain.errors import MasksRefused
from edgetrain.federated.sums.tallies import TallySum, sum_tallies
from edgetrain.rounds.participants import get_awaited_participants
from edgetrain.rounds.participants.base import MetricReports
from edgetrain.rounds.participants.measuring import wants_metrics
from edgetrain.rounds.run_thresholds import read_version_threshold, resolve_threshold
from edgetrain.rounds.shared import RoundStores, read_spec
from edgetrain.runtime.metrics.evaluation import personal_spread_of, spread_of
from edgetrain.runtime.metrics.noisy_tallies import has_noise, noisy_accuracy_of
from edgetrain.runtime.metrics.tallies import (
    Tally,
    assess_tally,
    contradiction_in,
    examples_of,
    findings_at,
    metrics_of,
    tally_size,
    thresholds_in,
)
from edgetrain.stores.base import write_record


def record_reported_metrics(stores: RoundStores, run: RunRecord, request: RoundRequest) -> None:
    """Write `reported.json` of the model that clients have measured in this round or evaluation, once."""
    number = request.round if request.is_last else request.round - 1
    key = keys.reported_round(run.run_id, number)
    if wants_metrics(run, request.round, request.work) and stores.runs.find(key) is None:
        write_record(stores.runs, key, sum_reports(stores, run, request))


def sum_reports(stores: RoundStores, run: RunRecord, request: RoundRequest) -> ReportedRound:
    """Sum the tallies (evaluation counts) that sites or devices sent in this round or final evaluation, and return their metrics."""
    number = request.round if request.is_last else request.round - 1
    reports = get_awaited_participants(run).read_reports(stores, request)
    spec = read_spec(stores, run.task, run.program_id)
    from_devices = not run.input.sites
    size = tally_size(spec, constant_box=from_devices)

    def is_noisy(tally: Tally) -> bool:
        return not from_devices and has_noise(spec, tally)

    def find_tally_problem(tally: Tally) -> str | None:
        return None if is_noisy(tally) else contradiction_in(spec, tally, constant_box=from_devices)

    try:
        summed = sum_tallies(reports.tallies, size, reports.terms, stores.keeper, find_tally_problem)
    except MasksRefused as error:
        summed = TallySum(None, (), {}, f"the mask keeper has refused to unmask the tallies ({error})")
    if summed.total is not None and examples_of(summed.total) < 1:
        summed = replace(summed, total=None, why="the tallies have no examples")
    total = summed.total
    noisy = noisy_accuracy_of(spec, total) if total is not None and is_noisy(total) else None
    exact = {} if total is None or is_noisy(total) else metrics_of(spec, total, constant_box=from_devices)
    thresholds = None if total is None else thresholds_in(spec, total, constant_box=from_devices)
    min_score, doubt_score = thresholds or (None, None)
    findings, assessment = None, None
    if total is not None and spec.kind == "detection" and reports.terms.work == "evaluate":
        if run.input.is_evaluation:
            min_score, doubt_score = read_version_threshold(stores.models, run), None
        published, _ = resolve_threshold(stores.models, run, min_score, "test")
        findings = findings_at(spec, total, published, constant_box=from_devices)
    elif total is not None and exact and reports.terms.work == "evaluate":
        assessment = assess_tally(spec, total).model_copy(update={"tested_by": "devices" if from_devices else "sites"})
    clients = tuple(
        ClientEvaluation(
            client=site,
            examples=one.examples,
            metrics=dict(one.metrics.items()),
            personal=None if one.personal is None else dict(one.personal.items()),
        )
        for site, one in reports.own.items()
    )
    left_out = {**reports.left_out, **summed.left_out}
    return ReportedRound(
        round=number,
        metrics=exact if noisy is None else noisy.metrics,
        deviation=None if noisy is None else noisy.deviation,
        examples=0 if total is None else examples_of(total),
        sites=summed.clients if run.input.sites else (),
        devices=() if run.input.sites else summed.clients,
        left_out=left_out,
        why=None if total is not None else _explain_missing_metrics(run, reports, summed, left_out),
        clients=clients,
        spread=spread_of(clients),
        personal_spread=personal_spread_of(clients),
        min_score=min_score,
        doubt_score=doubt_score,
        findings=findings,
        assessment=assessment,
    )


def _explain_missing_metrics(
    run: RunRecord, reports: MetricReports, summed: TallySum, left_out: Mapping[str, str]
) -> str | None:
    """Explain why the sites or devices have reported no usable metrics."""
    if run.site_needs is not None and run.site_needs.noisy and reports.terms.work == "train":
        return "sites with a privacy budget measure only the last model"
    return summed.why if reports.tallies or left_out else reports.why_none
