"""Build the result of `edgetrain evaluate`: a version's metrics on some examples, with a verdict.

Nothing is measured here. `sdk/models/evaluating.py` measures local files, and calls `describe_evaluation`. Examples in
the cloud, at sites or on devices are measured by a *run without rounds*, which trains nothing, and whose records go to
`describe_run_evaluation`. `join_evaluations` makes the final document from one or two such results.

A *verdict* says in words how good the model is. Its `advice` is the one thing to try next, its `remarks` add details,
and its `caveats` say why the figures may mislead. Here it also recalls the score with which the version was published,
and suggests that the data have changed if the new score is clearly worse.

`quality` has the results in detail, such as the counts by class: a `Quality` for a detector, and an `Assessment` for
any other model. *Omissions* are examples that the readers have left out, such as those of classes that the task lacks.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.contracts import ReportedRound, RunRecord, TaskSpec, metric_of
from edgetrain.contracts.assessment import Assessment, PublishedResult, TestedBy
from edgetrain.contracts.evaluations import Evaluation, EvaluationDocument
from edgetrain.contracts.learners import Linear
from edgetrain.contracts.metrics import CONSTANT_AP50, main_metric
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.contracts.quality import Findings, Quality
from edgetrain.contracts.results import ModelResults, RunQuality, add_caveats
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.chance import estimate_margin
from edgetrain.models.evaluation.comparison import compare_metrics, explain_chance
from edgetrain.models.evaluation.declines import Measured, is_clearly_better
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.models.evaluation.omissions import list_omission_advice, list_omission_remarks
from edgetrain.models.evaluation.private_results import list_private_remarks
from edgetrain.models.evaluation.probabilities import list_threshold_remarks
from edgetrain.models.evaluation.verdicts import SPENDS_MORE, add_history, append_caveats, verdict_of
from edgetrain.models.scoring.client_results import rank_evaluations
from edgetrain.models.scoring.metric_words import format_metric, name_metric
from edgetrain.notes import has_code

#: The remark for a score that is clearly worse than the published one. `describe_evaluation` adds its ending.
CHANGED: Final = (
    "These examples may differ from those it was trained on: compare their columns, units and labels, or train on them"
)


def describe_evaluation(
    spec: TaskSpec,
    version: int | None,
    published: PublishedResult | None,
    metrics: Mapping[str, float],
    quality: ModelResults | None,
    *,
    examples: int,
    tested_by: TestedBy,
    deviation: float | None = None,
    private_results: PrivateResults | None = None,
    notes: Sequence[str] = (),
    learner: str | None = None,
) -> Evaluation:
    """Return the results of a version, with their verdict.

    Args:
        spec: the version's spec.
        version: its number; None for a model that is not published.
        published: its results when it was published, with which the new ones are compared.
        metrics: the new metrics.
        quality: the new results in detail, if there are any.
        examples: how many examples were measured.
        tested_by: where they were measured.
        deviation: the standard deviation of the noise that sites have added to the metrics.
        private_results: what their score histograms have shown besides metrics.
        notes: sentences that are passed on to the result.
        learner: the name of the learner that has trained the version. It is needed for a network whose last layer
            `Linear` has solved, because the published spec of that does not name the learner.
    """
    quality = None if quality is None else name_lacking_classes(quality, spec.labels)
    learner = learner if spec.learner is None else spec.learner.name
    # `is_federated` only makes the advice speak of rounds.
    verdict = verdict_of(
        metrics,
        quality,
        is_federated=True,
        deviation=deviation,
        private_results=private_results,
        learner=learner,
        task=spec.task,
    )
    verdict = verdict or Verdict(is_poor=False, summary="None of its metrics is defined on these examples.")
    metric = main_metric(metrics)
    remarks = list[str]()
    advice = verdict.advice
    data_changed = f"{CHANGED} (in a deployment, with `--base-version`)."
    if learner == Linear.name:  # it is solved anew, and takes no base version
        data_changed = f"{CHANGED} together with the earlier ones."
    if published is not None and metric in published.metrics and metric in metrics:
        published_score = published.metrics[metric]
        # A score from folds of clients is that for clients on which the model was not trained.
        whom = " for new clients" if published.is_from_folds else ""
        remarks.append(
            f"When it was published, its {name_metric(metric)} was {format_metric(metric, published_score)}{whom}."
        )
        # This is the published score's confidence interval. Without one, the score itself is compared.
        low, high = published.intervals.get(metric, (published_score, published_score))
        # The published score counts as better only if even the worse end of its interval is.
        results = verdict.assessment or verdict.quality
        if is_clearly_better(results, metric, high if metric_of(metric).is_error else low, metrics[metric]):
            # The model was better on its own test set, so the advice to train it differently is dropped. Only that on
            # classes which the task lacks remains.
            lacking = () if quality is None else list_omission_advice(quality.omissions, spec.task)
            remarks = [*remarks, data_changed]
            advice = next(iter(lacking), None)
    if data_changed not in remarks:
        remarks += verdict.remarks
    else:  # a stronger model is not the remedy
        remarks += list_omission_remarks(quality, spec.task, is_noisy=deviation is not None)
        remarks += list_private_remarks(private_results)
        if isinstance(quality, Assessment):
            remarks += list_threshold_remarks(quality.thresholds, quality)
    # Both the advice and that remark suggest another training, which would spend more of the privacy budget.
    if published is not None and published.is_private and (advice or data_changed in remarks):
        remarks.append(SPENDS_MORE)
    # The baseline is what a trivial answer scores. A detector has it among its metrics.
    baseline = {"ap50": metrics[CONSTANT_AP50]} if CONSTANT_AP50 in metrics else {}
    return Evaluation(
        task=spec.task,
        version=version,
        tested_by=tested_by,
        examples=examples,
        metrics=dict(metrics),
        metrics_deviation=deviation,
        baseline=quality.baseline if isinstance(quality, Assessment) else baseline,
        classes={} if quality is None else {**quality.classes},
        verdict=verdict.model_copy(update={"training": None, "advice": advice, "remarks": tuple(remarks)}),
        notes=tuple(notes),
    )


def describe_findings(spec: TaskSpec, findings: Findings, min_score: float, tested_by: TestedBy) -> Quality:
    """Return the results of a detector at its own threshold.

    `findings` are its counts of right, wrong and missed boxes, among the detections with at least `min_score`.
    """
    return Quality(
        task=spec.task, model=spec.model, min_score=min_score, chosen_on="version", test=findings, tested_by=tested_by
    )


def find_quality(spec: TaskSpec, reported: ReportedRound, tested_by: TestedBy) -> ModelResults | None:
    """Return the detailed results in `reported`, the record of a run without rounds, or None if it has none."""
    if reported.findings is not None and reported.min_score is not None:
        quality = describe_findings(spec, reported.findings, reported.min_score, tested_by)
        return quality.model_copy(update={"omissions": reported.omissions})
    return reported.assessment


def describe_run_evaluation(
    run: RunRecord, spec: TaskSpec, reported: ReportedRound, whole: RunQuality | None = None
) -> Evaluation:
    """Return the results of a run without rounds, which has measured its base version.

    `reported` is the run's record of the metrics. `whole` is its `quality.json`, if it has one. That replaces the
    detailed results in `reported`, because it also has single examples of the imported test set.
    """
    tested_by: TestedBy = "cloud"
    if run.input.sites:
        tested_by = "sites"
    elif run.input.devices:
        tested_by = "devices"
    quality = find_quality(spec, reported, tested_by) if whole is None else whole.quality
    if quality is not None and reported.deviation is None:
        # Only results without noise are ranked by client.
        quality = quality.with_client_results(rank_evaluations(reported.clients))
    evaluation = describe_evaluation(
        spec,
        run.input.base_version,
        run.base_result,
        reported.metrics,
        None if quality is None else add_caveats(quality, reported.caveats),
        examples=reported.examples,
        tested_by=tested_by,
        deviation=reported.deviation,
        private_results=reported.private_results,
        notes=reported.remarks(),
    )
    # `measured_as` is set if the version does not fit the task's current program, and had to be measured another way.
    caveats = () if run.measured_as is None else run.measured_as.read_caveats()
    verdict = append_caveats(evaluation.verdict, [*map(str, caveats)])
    return evaluation.model_copy(
        update={
            "run_id": run.run_id,
            "has_own_test_set": any(has_code(caveat, "own_test_set") for caveat in caveats),
            "measured_by": (*reported.sites, *reported.devices),
            "clients": reported.clients,
            "subgroups": reported.subgroups,
            # The run has a single result, so the history can add only the remark on the weakest client.
            "verdict": add_history(verdict, [Measured(reported.metrics)], reported.spread),
        }
    )


def join_evaluations(
    first: Evaluation, second: Evaluation | None = None, margin: float | None = None
) -> EvaluationDocument:
    """Return the results of one version, or of two with their comparison.

    `margin` is the largest difference that chance explains, if both versions' answers were paired by source.
    """
    if second is None:
        return EvaluationDocument(**vars(first))
    # Noise changes the number of examples, so noisy results may differ in it.
    is_counted_alike = first.examples == second.examples or first.metrics_deviation is not None
    # With `has_own_test_set`, the owners chose the test examples for an earlier version's columns and classes. The two
    # versions may then have been measured on different examples.
    has_own_test_set = first.has_own_test_set or second.has_own_test_set
    caveats = (*first.verdict.caveats, *second.verdict.caveats)
    assessment = first.verdict.assessment
    intervals = {} if assessment is None else assessment.intervals
    if margin is None:
        margin = estimate_margin(assessment or first.verdict.quality, first.metrics, second.metrics)
    comparison = compare_metrics(
        first.version or 0,
        first.metrics,
        second.version or 0,
        second.metrics,
        is_same_data=is_counted_alike and first.measured_by == second.measured_by and not has_own_test_set,
        remedy="",
        caveats=caveats,
        chance=explain_chance(first.version or 0, first.metrics, intervals, second.metrics, margin),
        deviation=math.hypot(first.metrics_deviation or 0, second.metrics_deviation or 0),
    )
    return EvaluationDocument(**vars(first), other=second, comparison=comparison)
