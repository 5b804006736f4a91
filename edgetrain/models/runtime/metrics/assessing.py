"""Make a model's `Assessment` from its metrics, or from its answers for test examples.

An assessment has the figures on which a verdict rests (`models/evaluation/assessments.py`): the scores with their 95 %
confidence intervals, the *baseline* (the scores of the best constant answer), the results of each class or number, and
the worst examples. `class_results.py`, `number_results.py` and `source_intervals.py` each add their fields to it.

`answers` are logits or predicted numbers [examples, ..., n]. The middle axes exist if each *step* of an example, such
as a token or a pixel, has its own answer. `labels` are class numbers [examples, ...], or otherwise have the shape of
the answers. `counted` [examples, ...] is false for padding. `beside` may have the examples' weights and sources.

A *head* is one of a model's several outputs, and a *trainer* is a user's own training code.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts import METRICS, SAMPLE_WEIGHT, SHORT_METRICS, SOURCES, Kind, TaskSpec
from edgetrain.contracts.assessment import AnswerResults, Assessment, ClientResult
from edgetrain.contracts.columns import has_dates
from edgetrain.contracts.heads import are_alike
from edgetrain.contracts.metrics import ACCURACIES, CONCORDANCE, MAE, RMSE, main_metric
from edgetrain.contracts.probabilities import name_thresholds
from edgetrain.contracts.results import add_caveats
from edgetrain.inputs.declarations import is_forecast
from edgetrain.limits import NEVER_LOGIT
from edgetrain.models.runtime.metrics.answer_rows import AnswerRows, find_sources, list_rows
from edgetrain.models.runtime.metrics.calibration import find_miscalibration
from edgetrain.models.runtime.metrics.class_results import assess_classes
from edgetrain.models.runtime.metrics.concordance import assess_pairs, sum_pairs
from edgetrain.models.runtime.metrics.heads import split_heads
from edgetrain.models.runtime.metrics.naive_answers import compute_naive_answers, score_naive_answers
from edgetrain.models.runtime.metrics.number_results import assess_numbers, make_timeline
from edgetrain.models.runtime.metrics.source_intervals import (
    add_gain_interval,
    add_source_intervals,
    cover_file_clients,
)
from edgetrain.models.runtime.metrics.task_metrics import LOSS_OF_KIND, answers_of
from edgetrain.models.runtime.metrics.trades import count_trades
from edgetrain.models.runtime.stored_examples import (
    BESIDE,
    FILE_CLIENTS,
    NOTHING_BESIDE,
    Beside,
    is_weightless,
    weigh_answers,
)
from edgetrain.models.scoring.client_results import average_by_client, rank_clients
from edgetrain.models.scoring.intervals import compute_wilson_interval, count_effective, estimate_share

WORST_EXAMPLES: Final = 12


def assess_metrics(
    spec: TaskSpec,
    metrics: Mapping[str, float],
    examples: int,
    clients: Sequence[int] = (),
    beside: Beside = NOTHING_BESIDE,
) -> Assessment:
    """Return the assessment of a model of which only the metrics and the test examples are known, and no answer.

    It is unknown how alike the results of one source are, so the interval of an accuracy takes them to be equal.
    """
    metric = main_metric({name: metrics[name] for name in ("loss", *spec.metrics) if name in metrics}, len(spec.labels))
    # `image_model` and `has_dates` only record facts about the task. The shape of a colour image is (height, width, 3).
    has_images = spec.kind == "classification" and spec.trainer is None and spec.x.shape[2:] == (3,)
    known = Assessment(
        metric=metric,
        examples=examples,
        image_model=spec.model if has_images else None,
        has_dates=spec.kind == "regression" and has_dates(spec.input_spec.columns),
        thresholds=name_thresholds(spec.labels, spec.thresholds),
    )
    known = _count_sources(known, clients, beside)
    is_accuracy = spec.kind == "classification" and SHORT_METRICS.get(metric, metric) in ACCURACIES
    if not (is_accuracy and known.examples and known.sources != 1 and 0 <= metrics[metric] <= 1):
        return known
    estimate = compute_wilson_interval if known.effective_examples is None else estimate_share
    interval = estimate(metrics[metric], known.effective_examples or known.examples)
    return known.model_copy(update={"intervals": {metric: interval}})


def _count_sources(known: Assessment, clients: Sequence[int], beside: Beside) -> Assessment:
    """Add what the examples' sources and weights show without any answer."""
    sources = np.asarray(clients) if len(clients) else beside.get(SOURCES)
    given = beside.get(SAMPLE_WEIGHT)
    if given is not None:
        weights = given.reshape(len(given), -1).mean(1, np.float64)
    elif sources is not None:
        weights = np.ones(len(sources))
    else:
        return known
    is_counted = weights > 0
    weights = weights[is_counted]
    sizes = weights if sources is None else np.bincount(np.unique(sources[is_counted], return_inverse=True)[1], weights)
    is_weighted = len(np.unique(weights)) > 1
    return known.model_copy(
        update={
            "examples": len(weights),
            "clients": len(sizes) if len(clients) else None,
            "sources": None if sources is None else len(sizes),
            "effective_examples": count_effective(sizes) if is_weighted or sources is not None else None,
            "is_weighted": is_weighted,
        }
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
    beside: Beside = NOTHING_BESIDE,
) -> Assessment:
    """Return the full assessment of a model from its answers for the test examples.

    Args:
        spec: the task's spec.
        metrics: the model's metrics on these examples.
        labels: the true labels.
        answers: the model's logits or predicted numbers.
        counted: which labels are not padding; None if all count.
        clients: the client of each example, if whole clients were held out for the test. These are then the sources.
        owners: the name of each example's client, for the results by client.
        x: the inputs, from which a regression's naive answers are taken.
        beside: the test set's dict of labels, which may have weights and sources.
    """
    beside = {name: beside[name] for name in BESIDE if name in beside}
    if is_weightless(beside):
        return assess_metrics(spec, metrics, 0)
    examples = len(next(iter(beside.values()), clients or labels))
    if examples != len(labels):  # a trainer answers with a row for each step
        labels = labels.reshape(examples, *spec.y[0].shape)
        answers = answers.reshape(examples, *spec.steps, -1)
    kept = np.flatnonzero(beside.get(SAMPLE_WEIGHT, np.ones(examples)).reshape(examples, -1).any(1))
    if len(kept) == examples:
        return _assess_model(spec, metrics, labels, answers, counted, clients, owners, x, beside)
    # Examples of weight 0 do not count, but the worst examples keep their numbers in the whole test set.
    found = _assess_model(
        spec,
        metrics,
        labels[kept],
        answers[kept],
        None if counted is None else counted[kept],
        [clients[row] for row in kept.tolist()] if clients else (),
        [owners[row] for row in kept.tolist()] if owners else (),
        None if x is None else x[kept],
        {name: values[kept] for name, values in beside.items()},
    )
    worst = tuple(one.model_copy(update={"row": int(kept[one.row])}) for one in found.worst)
    return found.model_copy(update={"worst": worst})


def _assess_model(
    spec: TaskSpec,
    metrics: Mapping[str, float],
    labels: Array,
    answers: Array,
    counted: Array | None,
    clients: Sequence[int],
    owners: Sequence[str],
    x: Array | None,
    beside: Beside,
) -> Assessment:
    """Return `assess_answers` for examples that all count."""
    # A model with several outputs: each head is assessed like a separate model. Together they are assessed as one
    # output only if all predict numbers, or all have binary labels (`are_alike`).
    if spec.heads:
        whole = assess_metrics(spec, metrics, len(labels), clients, beside)
        if are_alike(spec.kind, spec.heads):
            as_one = spec.model_copy(update={"heads": ()})
            whole = _assess_model(as_one, metrics, labels, answers, counted, clients, owners, x, beside)
        by_head = {
            name: _assess_model(head.spec, {}, head.labels, head.answers, None, clients, (), None, beside)
            for name, head in split_heads(spec, labels, answers).items()
        }
        return with_head_results(whole, by_head)
    rows = list_rows(labels, answers, counted, beside, find_sources(spec, len(labels), beside, clients, owners))
    if spec.kind == "survival":
        return _assess_survival(assess_metrics(spec, metrics, len(labels), clients, beside), rows, owners)
    has_steps = counted is not None or answers.ndim > 2
    assess = assess_numbers if spec.kind == "regression" else assess_classes
    found = assess_metrics(spec, metrics, len(labels))
    found = assess(found, spec, rows, 0 if has_steps or spec.steps else WORST_EXAMPLES)
    # A naive answer needs no model: it is an earlier reading for a forecast, and a copy of one input for a table. So it
    # needs one row of `x` for each label, without padding.
    if x is not None and spec.kind == "regression" and counted is None and len(x) == len(labels):
        naive = score_naive_answers(spec, found.metric, compute_naive_answers(spec, x), labels, rows.weights)
        found = found.model_copy(update={"naive": naive, "timeline": make_timeline(spec, x, labels, answers, owners)})
    if spec.kind == "classification":
        found = _assess_probabilities(found, spec, rows, has_steps=has_steps)
    if owners:
        weights = weigh_answers(beside, answers, counted)
        results = score_clients(
            spec.kind, labels, answers, counted if weights is None else weights, owners, spec.thresholds
        )
        found = found.model_copy(update={"by_client": rank_clients(*results)})
    found = add_gain_interval(add_source_intervals(found, spec, rows), rows)
    if clients:
        return found.model_copy(update={"clients": found.sources})
    found = found.model_copy(update={"are_periods": is_forecast(spec)})
    return cover_file_clients(found, spec, rows, beside[FILE_CLIENTS]) if FILE_CLIENTS in beside else found


def _assess_survival(known: Assessment, rows: AnswerRows, owners: Sequence[str]) -> Assessment:
    """Add the concordance of all pairs of rows, and that of the pairs within each client."""
    found = assess_pairs(known, sum_pairs(rows.labels, rows.answers, rows.weights, rows.sources))
    names, codes = np.unique(np.asarray(owners, str), return_inverse=True)
    results = []
    for name, own in zip(names.tolist(), np.split(np.argsort(codes), np.bincount(codes).cumsum()), strict=False):
        sums = sum_pairs(rows.labels[own], rows.answers[own], None if rows.weights is None else rows.weights[own])
        if name and sums.weight:
            results.append(ClientResult(client=name, examples=len(own), value=sums.concordance))
    return found.with_client_results(rank_clients(CONCORDANCE, results))


def note_unweighted(found: Assessment, spec: TaskSpec, metrics: Mapping[str, float]) -> Assessment:
    """Add a caveat if the examples have weights, which the task's own code for some `metrics` does not get."""
    if spec.trainer is not None:
        names = spec.evaluated
        remedy = f"give the trainer's `evaluate` the parameter `{SAMPLE_WEIGHT}`"
    else:
        # Only the program computes a loss that is not also a metric.
        own_loss = () if spec.loss in (*METRICS, *LOSS_OF_KIND.values()) else ("loss",)
        names = () if spec.weighted else (*own_loss, *spec.own_metrics)
        remedy = "set `weighted = True` in the task"
    unweighted = [name for name in names if name in metrics]
    if not (found.is_weighted and unweighted):
        return found
    return add_caveats(found, [f"The sample weights do not count in {listed(unweighted)}: {remedy}."])


def with_head_results(whole: Assessment, by_head: Mapping[str, Assessment]) -> Assessment:
    """Return a model's assessment with the results of its heads, each led by its accuracy or its error."""
    heads = {}
    for name, found in by_head.items():
        fields = {field: getattr(found, field) for field in AnswerResults.model_fields}
        metric = next((one for one in ("accuracy", MAE, RMSE) if one in found.scores), found.metric)
        # A head gets no list of its worst examples.
        heads[name] = AnswerResults(**{**fields, "metric": metric, "worst": ()})
    return whole.model_copy(update={"heads": heads})


def _assess_probabilities(found: Assessment, spec: TaskSpec, rows: AnswerRows, *, has_steps: bool) -> Assessment:
    """Add what other thresholds would find (`trades`), and whether the probabilities are clearly off.

    If each step of an example has a class, the second test is left out, because these steps are not independent. The
    first is then made only for a task with thresholds.
    """
    if has_steps and spec.thresholds is None:
        return found
    answered = answers_of(spec.kind, rows.labels, rows.answers)
    # A model that lacks a class gives it no logit, or `NEVER_LOGIT` in every row. Its probabilities are not judged.
    if answered.raw.shape[1] != len(spec.labels) or (answered.raw.max(0) <= NEVER_LOGIT).any():
        return found
    truth = answered.given.astype(np.int64)
    fault = None
    if not has_steps:
        fault = find_miscalibration(spec, truth, np.exp(answered.log_chances), rows.sources, rows.weights)
    trades = count_trades(spec, truth, answered.raw, rows.weights)
    return found.model_copy(update={"trades": trades, "miscalibration": fault})


def score_clients(
    kind: Kind,
    labels: Array,
    answers: Array,
    counted: Array | None,
    owners: Sequence[str],
    thresholds: Sequence[float] | None = None,
) -> tuple[str, list[ClientResult]]:
    """Return the name of the accuracy or, for numbers, of the mean absolute error, and each client's value of it.

    `counted` has the weight of each answer, which is 0 or false for padding.
    """

    def add_up(rows: Array) -> Array:
        # [examples, steps] -> [examples]: the weighted sum over the steps.
        steps = rows.reshape(len(owners), -1)
        factors = 1 if counted is None else counted.reshape(steps.shape)
        return np.asarray((steps * factors).sum(1, where=factors != 0))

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
