"""Judge a model in each group of its test examples, from its answers. `subgroup_tallies.py` does it from tallies.

A group is assessed as a whole test set is. A score for which an assessment has no interval gets the jackknife's,
or as an AUC DeLong's.
"""

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SHORT_METRICS, TaskSpec, metric_of
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.metrics import ACCURACIES
from edgetrain.contracts.subgroups import GroupResult, MeanAnswer, Subgroups
from edgetrain.inputs.tables.group_rows import GroupedRows
from edgetrain.models.runtime.metrics.answer_rows import find_sources
from edgetrain.models.runtime.metrics.assessing import assess_answers, assess_metrics
from edgetrain.models.runtime.metrics.auc_intervals import estimate_from_answers
from edgetrain.models.runtime.metrics.concordance import expect_events
from edgetrain.models.runtime.metrics.evaluation import Measure, compute_loss, infer_answers, scores_of
from edgetrain.models.runtime.metrics.heads import describe_as_task, split_heads
from edgetrain.models.runtime.metrics.tallies import metrics_on
from edgetrain.models.runtime.metrics.task_metrics import answers_of, numbers_of
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.stored_examples import BESIDE, Beside, repeat_for_answers
from edgetrain.models.scoring.intervals import Interval, Scale, estimate_score

#: The name of the row for all examples.
OVERALL: Final = "(all)"
#: Scores from 0 to 1 that are not shown in per cent.
UNIT_SCORES: Final = frozenset({"auc", "micro_auc", "pr_auc", "f1_score", "micro_f1_score", "mean_io_u", "dice", "iou"})
#: The kinds of task whose answers are probabilities. A regression's are compared with its labels as they are.
WITH_PROBABILITIES: Final = ("classification", "multilabel")


@dataclass(frozen=True)
class ModelAnswers:
    """A model's answers for test examples.

    Attributes:
        spec: the task's spec.
        labels: the true labels.
        answers: logits or predicted numbers; None for a trainer without `predict`.
        beside: may have the examples' weights and sources.
        clients: each example's client, if whole clients are the sources.
        own: computes the metrics that the task defines as functions.
        run: measures the program on some rows, for a score that does not follow from the answers.
    """

    spec: TaskSpec
    labels: Array
    answers: Array | None
    beside: Beside
    clients: Sequence[int] = ()
    own: Measure | None = None
    run: Callable[[Array], Mapping[str, float]] | None = None

    def select_beside(self, rows: Array) -> dict[str, Array]:
        """Return the weights and sources of some examples."""
        return {name: self.beside[name][rows] for name in BESIDE if name in self.beside}

    def score(self, metric: str, rows: Array) -> float:
        """Return a metric from the answers for some examples; NaN if it is undefined, or needs the program."""
        if self.answers is None or metric in self.spec.evaluated:
            return math.nan
        beside = self.select_beside(rows)
        answers = self.answers[rows]
        if metric == "loss":
            loss = compute_loss(self.spec.kind, self.spec.loss, answers, self.labels[rows], beside.get(SAMPLE_WEIGHT))
            return math.nan if loss is None else loss
        spec = self.spec.model_copy(update={"metrics": (metric,)})
        own = self.own if metric in self.spec.own_metrics else None
        return scores_of(spec, answers, self.labels[rows], own, only_defined=True, beside=beside).get(metric, math.nan)


def ask_program(
    program: Program, weights: Mapping[str, Array], x: Array, y: Mapping[str, Array], clients: Sequence[int] = ()
) -> ModelAnswers:
    """Return a program's answers for examples with its own classes."""
    spec = program.spec

    def run(rows: Array) -> Mapping[str, float]:
        return metrics_on(program, weights, x[rows], {name: one[rows] for name, one in y.items()}, only_defined=True)

    answers = infer_answers(program, weights, x) if has_answers(spec) else None
    own = None if isinstance(program, SelfTrainingProgram) else program.measure
    return ModelAnswers(spec, y[spec.y[0].name], answers, y, clients, own, run)


def has_answers(spec: TaskSpec) -> bool:
    """Return whether a task's model gives answers. A trainer may only report its metrics."""
    return spec.trainer is None or spec.predicts


def list_counted(beside: Beside, examples: int) -> Array:
    """Return the positions of the examples whose weight is not 0."""
    return np.flatnonzero(beside.get(SAMPLE_WEIGHT, np.ones(examples)))


def judge_groups(model: ModelAnswers, metric: str, grouped: GroupedRows, hidden: Collection[int] = ()) -> Subgroups:
    """Return the results by the score `metric` of each group that has examples."""
    counted = list_counted(model.beside, len(model.labels))
    group_of_row = grouped.group[counted]
    results = []
    for group in np.unique(group_of_row).tolist():
        if group in hidden:
            results.append(GroupResult(name=grouped.names[group], is_hidden=True))
            continue
        code = grouped.find_code(group)
        name = grouped.names[group] if code is None else str(code)
        results.append(_judge_rows(model, metric, name, counted[group_of_row == group]))
    overall = _judge_rows(model, metric, OVERALL, counted)
    return Subgroups(column=grouped.column, metric=metric, overall=overall, groups=tuple(results))


def _judge_rows(model: ModelAnswers, metric: str, name: str, rows: Array) -> GroupResult:
    spec = model.spec
    beside = model.select_beside(rows)
    clients = np.asarray(model.clients)[rows].tolist() if len(model.clients) else []
    score = model.score(metric, rows)
    is_from_answers = math.isfinite(score)
    if not is_from_answers and model.run is not None:
        score = model.run(rows).get(metric, math.nan)
    metrics = {metric: score} if math.isfinite(score) else {}
    if model.answers is None:
        return describe_group(name, spec, metric, metrics, assess_metrics(spec, metrics, len(rows), clients, beside))
    labels = model.labels[rows]
    answers = model.answers[rows]
    found = assess_answers(spec, metrics, labels, answers, clients=clients, beside=beside)
    weights = beside.get(SAMPLE_WEIGHT)
    result = describe_group(name, spec, metric, metrics, found, compute_means(spec, labels, answers, weights))
    if spec.kind == "survival":
        result = result.model_copy(update={"calibration": _compare_events(model, model.answers, rows)})
    if result.interval is not None or not is_from_answers:
        return result
    sources = find_sources(spec, len(rows), beside, clients)
    sources = np.arange(len(rows)) if sources is None else sources
    if metric == "auc" and not spec.heads:  # the jackknife would sort the scores a hundred times
        interval = estimate_from_answers(score, answers_of(spec.kind, labels, answers), sources, weights)
    else:
        interval = estimate_score(lambda kept: model.score(metric, rows[kept]), sources, choose_scale(metric), weights)
    return result.model_copy(update={"interval": interval})


def _compare_events(model: ModelAnswers, answers: Array, rows: Array) -> dict[str, MeanAnswer]:
    """Return the expected and the observed events for each of these rows. The baseline hazard is that of all rows."""
    weights = model.beside.get(SAMPLE_WEIGHT)
    expected, observed = (
        float(np.average(one[rows], weights=None if weights is None else weights[rows]))
        for one in (expect_events(model.labels, answers, weights), ~np.signbit(model.labels.ravel()))
    )
    return {str(model.spec.input_spec.event_column): MeanAnswer(predicted=expected, observed=observed, is_share=True)}


def choose_scale(metric: str) -> Scale:
    """Return the range of a metric's values, within which its interval has to stay."""
    facts = metric_of(metric)
    if facts.is_share or SHORT_METRICS.get(metric, metric) in UNIT_SCORES:
        return "share"
    return "error" if facts.is_error else "any"


def describe_group(
    name: str, spec: TaskSpec, metric: str, metrics: Mapping[str, float], found: Assessment, means: Array | None = None
) -> GroupResult:
    """Return a group's result from its metrics, its assessment, and the result of `compute_means`."""
    calibration = {}
    if means is not None:
        for (label, is_share), (predicted, observed) in zip(name_means(spec), means.tolist(), strict=True):
            calibration[label] = MeanAnswer(predicted=predicted, observed=observed, is_share=is_share)
    return GroupResult(
        name=name,
        examples=found.examples,
        score=metrics.get(metric),
        interval=_find_interval(spec, metric, metrics[metric], found) if metric in metrics else None,
        calibration=calibration,
        miscalibration=found.miscalibration,
        caveats=found.caveats,
    )


def _find_interval(spec: TaskSpec, metric: str, score: float, found: Assessment) -> Interval | None:
    """Return the assessment's interval of a score. It has the usual scores under their plain names."""
    name = SHORT_METRICS.get(metric, metric)
    if name in ACCURACIES or (name, spec.kind) == ("binary_accuracy", "multilabel"):
        name = "accuracy"
    # A trainer may mean something else by a name than its answers give.
    if metric in spec.evaluated and name in found.scores and not math.isclose(found.scores[name], score, abs_tol=1e-4):
        return None
    return found.intervals.get(metric) or found.intervals.get(name)


def name_means(spec: TaskSpec) -> list[tuple[str, bool]]:
    """Return the classes, labels or numbers whose mean answers are compared, and whether each is a probability."""
    if spec.heads:
        return [
            (label if label == head.name else f"{head.name}: {label}", is_share)
            for head in spec.heads
            if head.has_loss
            for label, is_share in name_means(describe_as_task(spec, head))
        ]
    if spec.kind not in (*WITH_PROBABILITIES, "regression"):
        return []
    # Of two classes, the first mirrors the second.
    first = int(spec.kind == "classification" and len(spec.labels) == 2)
    return [(label, spec.kind in WITH_PROBABILITIES) for label in spec.labels[first:]]


def compute_means(spec: TaskSpec, labels: Array, answers: Array, weights: Array | None) -> Array:
    """Return [`name_means`, 2]: the mean of the answers, and that of the true values."""
    if spec.heads:
        heads = split_heads(spec, labels, answers).values()
        return np.concatenate([compute_means(head.spec, head.labels, head.answers, weights) for head in heads])
    if not (count := len(name_means(spec))):
        return np.empty((0, 2))
    answered = answers_of(spec.kind, labels, answers) if spec.kind in WITH_PROBABILITIES else None
    weights = None if weights is None else repeat_for_answers(weights.astype(np.float64), answers).ravel()
    observed, predicted = (np.average(one, 0, weights)[-count:] for one in numbers_of(labels, answers, answered))
    return np.column_stack([predicted, observed])
