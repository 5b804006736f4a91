"""Make a model's `Assessment` from its answers for test examples, or from the counts and sums that clients share.

An assessment has the figures on which a verdict rests (`models/evaluation/assessments.py`): the scores with their 95 %
confidence intervals, the *baseline* (the scores of the best constant answer), the results of each class or number, and
the worst examples. It is built up in steps, each of which returns a copy with more fields:

- `assess_metrics` needs only the metrics.
- `assess_counts` and `assess_errors` add what follows from counts and sums, which sites and devices can share.
- `assess_answers` adds everything else, and needs the answer for each example.

`answers` are logits or predicted numbers [examples, ..., n]. The middle axes exist if each *step* of an example, such
as a token or a pixel, has its own answer. `labels` are class numbers [examples, ...], or otherwise have the shape of
the answers. `counted` [examples, ...] is false for padding. `answers_of` flattens the steps into rows: its `given` are
the labels, `raw` the logits [rows, n], and `decided` the predicted classes after any thresholds.

A *head* is one of a model's several outputs, and a *trainer* is a user's own training code. A *forecast* predicts later
readings of a log. `Z` is the normal distribution's quantile for a 95 % interval.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.client_results import average_by_client, rank_clients
from edgetrain.common.intervals import Interval, Z, compute_wilson_interval, estimate_score
from edgetrain.contracts import SHORT_METRICS, TABLE_COLUMNS, Kind, TaskSpec
from edgetrain.contracts.assessment import (
    MAX_CONFUSED_CLASSES,
    MAX_TIMELINE_ANSWERS,
    AnswerResults,
    Assessment,
    ClassCounts,
    ClientResult,
    NumberErrors,
    PlottedAnswers,
    Timeline,
    TimelineUnit,
    WorstExample,
)
from edgetrain.contracts.columns import has_dates
from edgetrain.contracts.heads import are_alike
from edgetrain.contracts.metrics import ACCURACIES, MAE, RMSE, main_metric
from edgetrain.contracts.probabilities import name_thresholds
from edgetrain.inputs.declarations import find_encoding_settings, is_forecast
from edgetrain.limits import NEVER_LOGIT
from edgetrain.models.runtime.metrics.calibration import find_miscalibration
from edgetrain.models.runtime.metrics.heads import split_heads
from edgetrain.models.runtime.metrics.naive_answers import compute_naive_answers, score_naive_answers
from edgetrain.models.runtime.metrics.task_metrics import answers_of
from edgetrain.models.runtime.metrics.trades import count_trades

#: With fewer test examples, chance can explain that a class is never given.
MIN_MISSED_EXAMPLES: Final = 3
WORST_EXAMPLES: Final = 12
MAX_PLOTTED_NUMBERS: Final = 3
MAX_PLOTTED_ANSWERS: Final = 400
#: A timeline plots forecasts and true values over time. These are the seconds of the units for its axis. It takes the
#: largest one of which it covers at least `MIN_TIME_UNITS`.
TIME_UNITS: Final[Mapping[TimelineUnit, float]] = {
    "days": 86_400,
    "hours": 3_600,
    "minutes": 60,
    "seconds": 1,
    "milliseconds": 1e-3,
}
MIN_TIME_UNITS: Final = 3
#: Neighbouring forecasts err alike, also at different clients, so their intervals are over this many periods of time.
PERIODS: Final = 10


def assess_metrics(
    spec: TaskSpec, metrics: Mapping[str, float], examples: int, clients: Sequence[int] = ()
) -> Assessment:
    """Return the assessment of a model of which only the metrics and the number of test examples are known.

    If the test set consists of whole `clients`, there is no interval, because the examples of one client are not
    independent.
    """
    metric = main_metric({name: metrics[name] for name in ("loss", *spec.metrics) if name in metrics}, len(spec.labels))
    is_accuracy = spec.kind == "classification" and SHORT_METRICS.get(metric, metric) in ACCURACIES
    has_interval = is_accuracy and examples and not clients and 0 <= metrics[metric] <= 1
    intervals = {metric: compute_wilson_interval(metrics[metric], examples)} if has_interval else {}
    # `image_model` and `has_dates` only record facts about the task. The shape of a colour image is (height, width, 3).
    has_images = spec.kind == "classification" and spec.trainer is None and spec.x.shape[2:] == (3,)
    image_model = spec.model if has_images else None
    is_dated = spec.kind == "regression" and has_dates(spec.preprocessing.get(TABLE_COLUMNS))
    return Assessment(
        metric=metric,
        examples=examples,
        intervals=intervals,
        image_model=image_model,
        has_dates=is_dated,
        thresholds=name_thresholds(spec.labels, spec.thresholds),
    )


def assess_answers(
    spec: TaskSpec,
    metrics: Mapping[str, float],
    labels: Array,
    answers: Array,
    counted: Array | None = None,
    clients: Sequence[int] = (),
    owners: Sequence[str] = (),
    x: Array | None = None,
) -> Assessment:
    """Return the full assessment of a model from its answers for the test examples.

    Args:
        spec: the task's spec.
        metrics: the model's metrics on these examples.
        labels: the true labels.
        answers: the model's logits or predicted numbers.
        counted: which labels are not padding; None if all count.
        clients: the client of each example, if whole clients were held out for the test. The intervals then reflect how
            clients differ, and are never narrower than those over examples.
        owners: the name of each example's client, for the results by client.
        x: the inputs, from which a regression's naive answers are taken.
    """
    # A model with several outputs: each head is assessed like a separate model. Together they are assessed as one
    # output only if all predict numbers, or all have binary labels (`are_alike`).
    if spec.heads:
        whole = assess_metrics(spec, metrics, len(labels), clients).model_copy(
            update={"clients": len({*clients}) or None}
        )
        if are_alike(spec.kind, spec.heads):
            whole = assess_answers(
                spec.model_copy(update={"heads": ()}), metrics, labels, answers, counted, clients, owners, x
            )
        by_head = {
            name: assess_answers(head.spec, {}, head.labels, head.answers, clients=clients)
            for name, head in split_heads(spec, labels, answers).items()
        }
        return with_head_results(whole, by_head)
    assessment = _assess_examples(spec, metrics, labels, answers, counted)
    client_count = len({*clients})
    # A naive answer needs no model: it is an earlier reading for a forecast, and a copy of one input for a table. So it
    # needs one row of `x` for each label, without padding.
    if x is not None and spec.kind == "regression" and counted is None and len(x) == len(labels):
        naive = score_naive_answers(spec, assessment.metric, compute_naive_answers(spec, x), labels)
        timeline = _make_timeline(spec, x, labels, answers, owners)
        assessment = assessment.model_copy(update={"naive": naive, "timeline": timeline})
    if spec.kind == "classification":
        assessment = _assess_probabilities(assessment, spec, labels, answers, counted, clients)
    if owners:
        by_client = rank_clients(*score_clients(spec.kind, labels, answers, counted, owners, spec.thresholds))
        assessment = assessment.model_copy(update={"by_client": by_client})
    if not client_count and not is_forecast(spec):
        return assessment
    # The examples are not independent, so the intervals are over groups: clients, or a forecast's periods of time.
    units = np.asarray(clients) if client_count else _number_periods(owners or [""] * len(labels))
    kept = slice(None) if counted is None else counted
    intervals = {}
    # If each step of an example has an answer, its group is repeated for each, and padding is then left out.
    groups = np.repeat(units, math.prod(answers.shape[1:-1])).reshape(answers.shape[:-1])[kept].ravel()
    # A single group cannot show how groups differ.
    scorers = _make_scorers(spec, labels[kept], answers[kept]) if np.ptp(groups) else {}
    for name, score in scorers.items():
        ends = estimate_score(score, groups, "error" if spec.kind == "regression" else "share")
        if ends is None:
            continue
        # The result covers both this interval and the one over examples.
        low, high = assessment.intervals.get(name, ends)
        intervals[name] = min(low, ends[0]), max(high, ends[1])
    return assessment.model_copy(update={"clients": client_count or assessment.clients, "intervals": intervals})


def with_head_results(whole: Assessment, by_head: Mapping[str, Assessment]) -> Assessment:
    """Return a model's assessment with the results of its heads, each led by its accuracy or its error."""
    heads = {}
    for name, found in by_head.items():
        fields = {field: getattr(found, field) for field in AnswerResults.model_fields}
        metric = next((one for one in ("accuracy", MAE, RMSE) if one in found.scores), found.metric)
        # A head gets no list of its worst examples.
        heads[name] = AnswerResults(**{**fields, "metric": metric, "worst": ()})
    return whole.model_copy(update={"heads": heads})


def _assess_probabilities(
    found: Assessment, spec: TaskSpec, labels: Array, answers: Array, counted: Array | None, clients: Sequence[int]
) -> Assessment:
    """Add what other thresholds would find (`trades`), and whether the probabilities are clearly off.

    If each step of an example has a class, the second test is left out, because these steps are not independent. The
    first is then made only for a task with thresholds.
    """
    has_steps = counted is not None or answers.ndim > 2
    if has_steps and spec.thresholds is None:
        return found
    kept = slice(None) if counted is None else counted
    answered = answers_of(spec.kind, labels[kept], answers[kept])
    # A model that lacks a class gives it no logit, or `NEVER_LOGIT` in every row. Its probabilities are not judged.
    if answered.raw.shape[1] != len(spec.labels) or (answered.raw.max(0) <= NEVER_LOGIT).any():
        return found
    truth = answered.given.astype(np.int64)
    fault = None if has_steps else find_miscalibration(spec, truth, np.exp(answered.log_chances), clients)
    return found.model_copy(update={"trades": count_trades(spec, truth, answered.raw), "miscalibration": fault})


def _number_periods(owners: Sequence[str]) -> Array:
    """Return in which of the equal `PERIODS` of its client's test each forecast lies. They are in the order of time."""
    _, codes, sizes = np.unique(owners, return_inverse=True, return_counts=True)
    # `codes` numbers each row's client. Sorting twice gives a row's position if all were grouped by client, and
    # subtracting the start of its group gives its position within the client.
    places = np.argsort(codes, kind="stable").argsort() - (sizes.cumsum() - sizes)[codes]
    return np.asarray(places * PERIODS // sizes[codes])


def score_clients(
    kind: Kind,
    labels: Array,
    answers: Array,
    counted: Array | None,
    owners: Sequence[str],
    thresholds: Sequence[float] | None = None,
) -> tuple[str, list[ClientResult]]:
    """Return the name of the accuracy or, for numbers, of the mean absolute error, and each client's value of it."""

    def add_up(rows: Array) -> Array:
        # [examples, steps] -> [examples]: the sum over the steps that are not padding.
        steps = rows.reshape(len(owners), -1)
        return np.asarray(steps.sum(1, where=True if counted is None else counted.reshape(steps.shape)))

    counts = add_up(np.ones(answers.shape[:-1], np.bool_))
    if kind == "regression":
        errors = answers.astype(np.float64) - labels.reshape(answers.shape)
        # Errors with their signs show a client's bias. That is kept only if a single number is predicted.
        signed = add_up(errors) if answers.shape[-1] == 1 else None
        return MAE, average_by_client(owners, add_up(np.abs(errors).mean(-1)), counts, signed)
    answered = answers_of(kind, labels, answers, thresholds)
    truth = answered.given
    raw = answered.raw
    # A label is predicted if its logit is positive. Each row gets its share of right labels, or whether its class is.
    right = ((raw > 0) == truth.round()).mean(1) if kind == "multilabel" else truth == answered.decided
    return "accuracy", average_by_client(owners, add_up(right), counts)


def _make_scorers(spec: TaskSpec, labels: Array, answers: Array) -> dict[str, Callable[[Array], float]]:
    """Return the functions that compute the usual metrics on a mask of the rows."""
    if spec.kind == "regression":
        errors = (answers.astype(np.float64) - labels.reshape(answers.shape)).reshape(-1, answers.shape[-1])
        sizes = np.abs(errors).mean(1)
        squares = (errors**2).mean(1)
        return {MAE: lambda rows: sizes[rows].mean(), RMSE: lambda rows: math.sqrt(squares[rows].mean())}
    answered = answers_of(spec.kind, labels, answers, spec.thresholds)
    if spec.kind == "multilabel":
        shares = ((answered.raw > 0) == answered.given.round()).mean(1)
        return {"accuracy": lambda rows: shares[rows].mean()}
    truth = answered.given.astype(np.int64)
    is_right = truth == answered.decided

    def balance(rows: Array) -> float:
        # The balanced accuracy: the mean recall of the classes that occur in these rows.
        right = np.bincount(truth[rows], is_right[rows])
        true = np.bincount(truth[rows])
        return float(np.mean(right[true > 0] / true[true > 0]))

    return {"accuracy": lambda rows: is_right[rows].mean(), "balanced_accuracy": balance}


def _assess_examples(
    spec: TaskSpec, metrics: Mapping[str, float], labels: Array, answers: Array, counted: Array | None
) -> Assessment:
    """Return the assessment as if the examples were independent: results by class or number, and the worst ones."""
    known = assess_metrics(spec, metrics, len(labels))
    kept = slice(None) if counted is None else counted
    labels = labels[kept]
    answers = answers[kept]
    is_one_row_each = counted is None and not spec.steps and answers.ndim == 2  # examples, labels
    if spec.kind == "regression":
        width = answers.shape[-1]
        truth, predicted = (one.reshape(-1, width).astype(np.float64) for one in (labels, answers))
        assessed = _assess_numbers(known, _name_columns(spec, width), truth, predicted, with_worst=is_one_row_each)
        # The best constant answer may differ between steps, as a mean image differs between pixels. So the baseline is
        # computed again from the labels in their own shape.
        if spec.steps and counted is None:
            return assessed.model_copy(update={"baseline": assessed.baseline | _score_constant(labels)})
        return assessed
    answered = answers_of(spec.kind, labels, answers, spec.thresholds)
    names = _name_columns(spec, answered.raw.shape[1])
    if spec.kind == "multilabel":
        return assess_counts(known, spec.kind, names, answered.counts, len(answered.raw))
    truth = answered.given.astype(np.int64)
    chosen = answered.decided
    # [3, classes]: each class's right answers, its examples, and how often it was answered.
    counts = np.stack([np.bincount(one, minlength=len(names)) for one in (truth[truth == chosen], truth, chosen)])
    fields: dict[str, Any] = {"confusion": _count_confusion(names, truth, chosen, counts)}
    if is_one_row_each:
        # The worst examples are the wrong ones whose true class has got the lowest probability.
        true_class_log_chances = answered.log_chances[np.arange(len(truth)), truth]
        wrong = np.flatnonzero(truth != chosen)
        fields["worst"] = tuple(
            WorstExample(row=row, truth=names[truth[row]], answer=names[chosen[row]])
            for row in wrong[np.argsort(true_class_log_chances[wrong], kind="stable")][:WORST_EXAMPLES].tolist()
        )
    return assess_counts(known, spec.kind, names, counts, len(truth)).model_copy(update=fields)


def assess_counts(known: Assessment, kind: Kind, names: Sequence[str], counts: Array, rows: int) -> Assessment:
    """Return the assessment `known` with the scores, baseline and results by class that follow from counts.

    Args:
        known: the assessment so far.
        kind: classification or multilabel.
        names: the names of the classes or labels.
        counts: [3, labels]: each label's right answers, its examples, and how often it was answered.
        rows: how many examples, or steps of examples, were counted.
    """
    right, true, chosen = np.maximum(counts, 0)  # clients report their counts, which may contradict one another
    right = np.minimum(right, np.minimum(true, chosen))
    # The class with the lowest recall comes first, and classes without examples come last.
    classes = {
        names[label]: ClassCounts(examples=int(true[label]), answers=int(chosen[label]), right=int(right[label]))
        for label in sorted(
            np.flatnonzero(true + chosen).tolist(),
            key=lambda label: (not true[label], right[label] / max(true[label], 1)),
        )
    }
    never = tuple(name for name, one in classes.items() if one.examples >= MIN_MISSED_EXAMPLES and not one.answers)
    fields: dict[str, Any] = {"classes": classes, "never_given": never}
    if kind == "multilabel":
        # Missed labels (true - right) plus false alarms (chosen - right). The best constant answer for a label is
        # always or never, whichever is wrong less often.
        wrong = (true + chosen - 2 * right).sum()
        wrong_if_constant = np.minimum(true, rows - true).sum()
        scores, baseline = ({"accuracy": float(1 - one / rows / len(names))} for one in (wrong, wrong_if_constant))
        return known.model_copy(update={**fields, "scores": scores, "baseline": baseline})
    if not true.any():
        return known
    # The steps of one example depend on each other, so they count as one for the intervals: `sizes` scales each class's
    # number of rows down to examples.
    recalls = right[true > 0] / true[true > 0]
    sizes = true[true > 0] * min(1, known.examples / rows)
    accuracy = float(right.sum() / true.sum())
    intervals = {
        "accuracy": compute_wilson_interval(accuracy, sizes.sum()),
        "balanced_accuracy": _combine_intervals(recalls, sizes),
    }
    fields["scores"] = {"accuracy": accuracy, "balanced_accuracy": float(recalls.mean())}
    # Always answering with the most frequent class (`constant`) finds all of that class, and none of the others.
    fields["baseline"] = {"accuracy": float(true.max() / true.sum()), "balanced_accuracy": 1 / len(recalls)}
    return known.model_copy(update={**fields, "constant": names[true.argmax()], "intervals": intervals})


def assess_errors(known: Assessment, numbers: Mapping[str, NumberErrors]) -> Assessment:
    """Add what follows from the errors of each predicted number."""
    squares, variances = (
        np.array([getattr(one, name) for one in numbers.values()]) ** 2 for name in ("rmse", "deviation")
    )
    scores = {RMSE: math.sqrt(squares.mean())}
    baseline = {RMSE: math.sqrt(variances.mean())}
    # R² is undefined for a number that does not vary.
    if variances.all():
        scores["r2_score"] = float(np.mean(1 - squares / variances))
        baseline["r2_score"] = 0.0
    # The number with the largest error relative to its own deviation comes first. Constant ones come last.
    ranked = sorted(numbers.items(), key=lambda item: -item[1].rmse / (item[1].deviation or math.inf))
    return known.model_copy(update={"scores": scores, "baseline": baseline, "numbers": dict(ranked)})


def _combine_intervals(shares: Array, examples: Array) -> Interval:
    """Return the interval of the mean of independent shares, from their own (G. Y. Zou, A. Donner, 2008)."""
    lows, highs = np.transpose([compute_wilson_interval(*one) for one in zip(shares, examples, strict=True)])
    below, above = (float(np.linalg.norm(ends - shares)) / len(shares) for ends in (lows, highs))
    return float(shares.mean()) - below, float(shares.mean()) + above


def _assess_numbers(
    known: Assessment, names: Sequence[str], truth: Array, predicted: Array, *, with_worst: bool
) -> Assessment:
    """Add a regression's errors, intervals and plotted answers. `truth` and `predicted` are [rows, numbers]."""
    errors = predicted - truth
    numbers = {
        name: NumberErrors(
            mean=float(true.mean()),
            deviation=float(true.std()),
            rmse=math.sqrt(np.mean(error**2)),
            bias=float(error.mean()),
            mae=float(np.abs(error).mean()),
            p90=float(np.quantile(np.abs(error), 0.9)),
        )
        for name, true, error in zip(names, truth.T, errors.T, strict=True)
    }
    assessment = assess_errors(known, numbers)
    sizes = np.abs(errors).mean(1)
    # This is the interval of the mean squared error, and its roots are that of the RMSE.
    low, high = _estimate_mean(np.mean(errors**2, 1), known.examples)
    intervals = {MAE: _estimate_mean(sizes, known.examples), RMSE: (math.sqrt(low), math.sqrt(high))}
    worst_count = WORST_EXAMPLES if with_worst else 0
    worst = (
        WorstExample(row=row, truth=_format_numbers(truth[row]), answer=_format_numbers(predicted[row]))
        for row in np.argsort(-sizes, kind="stable")[:worst_count].tolist()
    )
    return assessment.model_copy(
        update={
            "scores": {MAE: float(sizes.mean()), **assessment.scores},
            "baseline": {**_score_constant(truth), **assessment.baseline},
            "intervals": intervals if known.examples > 1 else {},
            "worst": tuple(worst),
            "plotted": {
                name: _sample_answers(truth[:, names.index(name)], predicted[:, names.index(name)])
                for name in [*assessment.numbers][:MAX_PLOTTED_NUMBERS]
            },
        }
    )


def _score_constant(truth: Array) -> dict[str, float]:
    """Return the errors of the best constant answer: the median for the MAE, and the mean for the RMSE."""
    return {MAE: float(np.abs(truth - np.median(truth, axis=0)).mean()), RMSE: math.sqrt(truth.var(0).mean())}


def _sample_answers(truth: Array, predicted: Array) -> PlottedAnswers:
    """Return examples at equal distances in the order of their true values, from the smallest to the largest."""
    ranks = np.linspace(0, len(truth) - 1, min(len(truth), MAX_PLOTTED_ANSWERS)).round().astype(np.int64)
    rows = np.argsort(truth, kind="stable")[ranks]
    return PlottedAnswers(truths=_round_plotted(truth[rows]), answers=_round_plotted(predicted[rows]))


def _make_timeline(spec: TaskSpec, x: Array, labels: Array, answers: Array, owners: Sequence[str]) -> Timeline | None:
    """Return the first client's last examples, if they are forecasts. Their test sets are in the order of time."""
    settings = find_encoding_settings(spec)
    if not settings.is_forecast:
        return None
    client = owners[0] if owners else None
    client_rows = np.flatnonzero(np.array(owners) == client) if owners else np.arange(len(x))
    rows = client_rows[-MAX_TIMELINE_ANSWERS:]
    seconds = settings.estimate_times(x[rows])
    # `seconds` count from the first of these examples, so the last is the span. A single example has none.
    if seconds is None or not seconds[-1]:
        return None
    fitting = [unit for unit, length in TIME_UNITS.items() if seconds[-1] >= MIN_TIME_UNITS * length]
    unit = fitting[0] if fitting else "milliseconds"
    return Timeline(
        truths=_round_plotted(labels[rows]),
        answers=_round_plotted(answers[rows]),
        times=_round_plotted(np.array(seconds) / TIME_UNITS[unit]),
        unit=unit,
        client=client,
    )


def _round_plotted(values: Array) -> tuple[float, ...]:
    """Return numbers with the seven digits of a float32."""
    return tuple(float(f"{value:.7g}") for value in values.ravel())


def _estimate_mean(values: Array, examples: int) -> Interval:
    """Return the 95 % confidence interval of the mean of values that are not negative, by the normal distribution.

    `examples` is how many count as independent. It is less than the number of values if each step has one.
    """
    half = Z * float(values.std()) / math.sqrt(max(examples - 1, 1))
    return max(0.0, float(values.mean()) - half), float(values.mean()) + half


def _count_confusion(names: Sequence[str], truth: Array, chosen: Array, counts: Array) -> dict[str, dict[str, int]]:
    """Return the confusion matrix as true class -> answered class -> count; empty if there are too many classes."""
    if np.count_nonzero(counts.any(0)) > MAX_CONFUSED_CLASSES:
        return {}
    confusion: dict[str, dict[str, int]] = {}
    # Each pair of a true and an answered class is encoded as one number, so that `np.unique` can count the pairs.
    for cell, count in zip(*np.unique(truth * len(names) + chosen, return_counts=True), strict=True):
        confusion.setdefault(names[cell // len(names)], {})[names[cell % len(names)]] = int(count)
    return confusion


def _name_columns(spec: TaskSpec, width: int) -> Sequence[str]:
    """Return the task's labels, or positions from 0 if a trainer's answers have another `width` than their number."""
    return spec.labels if len(spec.labels) == width else [*map(str, range(width))]


def _format_numbers(values: Array) -> str:
    """List the first numbers. Large ones, such as prices, get the seven digits of a float32, and no exponent."""
    rounded = (float(f"{value:.{6 if abs(value) < 1e6 else 7}g}") for value in values[:5])
    text = ", ".join(f"{value:.12g}" for value in rounded)
    if len(values) > 5:
        text += ", ..."
    return text
