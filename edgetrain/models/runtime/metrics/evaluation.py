"""Evaluate a model on test examples, and summarise the results of several clients.

`evaluate` is the entry point. It runs the model to get its *answers*, the raw outputs such as logits, and computes the
loss and the task's metrics from these. A *trainer*, the user's own training code, may instead return metrics from its
`evaluate`, or answers from its `predict`. `tallies.py` builds on the same parts to compute counts that can be summed
over clients.

A `Program` is a compiled Keras model (`TrainingProgram`) or a trainer (`SelfTrainingProgram`), and its `spec` is the
task's `task.json`. Labels are [examples, ...]. A detector's are [images, objects, numbers], with the class first, which
is negative in the rows that only pad an image. `spec.rate_advice` is a hint about the learning rate.
"""

import math
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts import (
    METRICS,
    SAMPLE_WEIGHT,
    SHORT_METRICS,
    ClientEvaluation,
    Kind,
    MetricSpread,
    TaskSpec,
    metric_of,
)
from edgetrain.contracts.trainers import EXAMPLES
from edgetrain.errors import DataInvalid, ModelDiverged
from edgetrain.models.detection.anchors import ssd_anchors
from edgetrain.models.detection.centres import detector_of, read_answer
from edgetrain.models.detection.detections import Detection, detections_of
from edgetrain.models.detection.scoring import average_precision
from edgetrain.models.detection.thresholds import Thresholds, counts_of, thresholds_of
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.models.runtime.metrics.concordance import compute_cox_loss
from edgetrain.models.runtime.metrics.heads import measure_heads
from edgetrain.models.runtime.metrics.number_metrics import average_rows
from edgetrain.models.runtime.metrics.task_metrics import LOSS_OF_KIND, can_measure, measured
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.stored_examples import (
    NOTHING_BESIDE,
    Beside,
    is_weightless,
    require_weight,
    weigh_answers,
)
from edgetrain.models.runtime.training_program import TrainingProgram

#: Returns a task's own metrics for labels, answers, and the weight of each, which is 0 or false for padding.
Measure = Callable[[Array, Float32, Array | None], dict[str, float]]
#: The lowest score of a detection that is measured. It is far below a served threshold, because average precision also
#: needs detections with low scores.
MIN_SCORE: Final = 0.01


@dataclass(frozen=True)
class Tested:
    """A model's answers to test examples, with their labels and their mean loss.

    `counted` marks the labels that are not padding. It is None if all of them count. If the examples have sample
    weights, `sample_weight` has that of each answer, with 0 for padding, and the loss is weighted.
    """

    labels: Array
    answers: Float32
    counted: Array | None
    loss: float
    sample_weight: Array | None = None


def evaluate(
    program: Program,
    weights: Mapping[str, Float32],
    x: Inputs,
    y: Mapping[str, Array],
    *,
    only_defined: bool = False,
) -> dict[str, float]:
    """Return the model's mean `loss` on the examples, and the metrics that `program.spec` names.

    Args:
        program: the task's training program or trainer.
        weights: the model's weights, by name.
        x: the examples' inputs.
        y: their targets by name, with any sample weights. Padding does not count.
        only_defined: whether to leave out the metrics that are undefined on these examples.

    Raises:
        DataInvalid: there are no examples, or examples or weights do not match `program.spec`.
        ModelDiverged: the loss is not finite.
        TaskInvalid: a trainer's `evaluate` or `predict` fails. Of its metrics, those that are not finite are left out.
    """
    if only_defined and is_weightless(y):
        return {}
    require_weight(y)
    if isinstance(program, SelfTrainingProgram):
        return _evaluate_trainer(program, weights, x, y, only_defined=only_defined)
    result = tested(program, weights, x, y)
    if result is None:
        if only_defined:
            return {}
        raise DataInvalid(f"the model masks all of {len(x)} examples as padding: expected some that count")
    scores = scores_of(
        program.spec,
        result.answers,
        result.labels,
        program.measure,
        result.counted,
        only_defined=only_defined,
        beside=y,
    )
    return {"loss": result.loss, **scores}


def _evaluate_trainer(
    program: SelfTrainingProgram,
    weights: Mapping[str, Float32],
    x: Inputs,
    y: Mapping[str, Array],
    *,
    only_defined: bool,
) -> dict[str, float]:
    """Return a trainer's metrics. All its answers are held at once, which a tally avoids."""
    spec = program.spec
    # `evaluated` has what the trainer's `evaluate` returns, and `predicted` the answers of its `predict`. A trainer may
    # lack either function.
    metrics = evaluated(program, weights, x, y)
    result = join_pieces([*predicted(program, weights, x, y, for_loss="loss" not in metrics)])
    if result is not None:  # the trainer's own values take precedence over those from its answers
        metrics = {
            "loss": result.loss,
            **scores_of(spec, result.answers, result.labels, only_defined=only_defined, beside=y),
            **metrics,
        }
    return {name: metrics[name] for name in ("loss", *spec.metrics) if math.isfinite(metrics.get(name, math.nan))}


def join_pieces(pieces: Sequence[Tested]) -> Tested | None:
    """Return the pieces of `predicted` as one, or None if there are none."""
    if not pieces:
        return None
    answers = np.concatenate([piece.answers for piece in pieces])
    labels = np.concatenate([piece.labels for piece in pieces])
    weights = [piece.sample_weight for piece in pieces if piece.sample_weight is not None]
    sizes = [float(one.sum()) for one in weights] or [len(piece.labels) for piece in pieces]
    total = math.fsum(piece.loss * size for piece, size in zip(pieces, sizes, strict=True) if size)
    loss = total / sum(sizes) if sum(sizes) else math.nan
    return Tested(labels, answers, None, loss, np.concatenate(weights) if weights else None)


def evaluated(
    program: SelfTrainingProgram, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array]
) -> dict[str, float]:
    """Return the metrics of a trainer's `evaluate`, if it has one. For the errors see `evaluate`."""
    metrics = program.evaluate(weights, x, y)
    # A trainer may count its examples itself. If it has found none, its loss need not be a number.
    if examples := int(metrics.get(EXAMPLES, len(x))):
        _check_loss(program.spec, metrics.get("loss", 0.0), examples)
    return metrics


def predicted(
    program: SelfTrainingProgram, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array], *, for_loss: bool
) -> Generator[Tested]:
    """Yield the answers of a trainer's `predict`, if it has one, in pieces.

    Each piece has the default loss of its kind of task, or NaN if that cannot be computed here. With `for_loss`, the
    caller needs that loss, so a `predict` that returns only class numbers is refused. For the errors see `evaluate`.
    """
    spec = program.spec
    if not spec.predicts:
        return
    # The pieces have a row for each step of each example, in their order.
    unused = y[SAMPLE_WEIGHT].astype(np.float64).ravel() if SAMPLE_WEIGHT in y else None
    with closing(program.predict(weights, x, y, for_loss=for_loss)) as pieces:
        for answers, labels in pieces:
            if not np.isfinite(answers).all():
                raise ModelDiverged(
                    f"predict returns NaN or an infinite number: expected finite answers{spec.rate_advice}"
                )
            sample_weight = None
            if unused is not None:
                sample_weight, unused = np.split(unused, [len(answers)])
            loss = compute_loss(spec.kind, LOSS_OF_KIND[spec.kind], answers, labels, sample_weight)
            yield Tested(labels, answers, None, math.nan if loss is None else loss, sample_weight)


def tested(
    program: TrainingProgram, weights: Mapping[str, Float32], x: Inputs, y: Mapping[str, Array]
) -> Tested | None:
    """Run the model on test examples; return None if all are padding or weigh 0. For the errors see `evaluate`."""
    x = as_array(x)
    (tensor,) = program.spec.y
    labels = y.get(tensor.name)
    if labels is None or labels.shape != (len(x), *tensor.shape) or not len(x):
        raise DataInvalid(f"{len(x)} examples: expected at least one, each with a label in {tensor.name}")
    # This raises an error if the labels are not valid for the kind of task.
    CHECKS[program.spec.kind](tensor.name, labels, program.classes)
    answers = program.infer(weights, x)
    # The model's own mask marks the padding, such as the unused steps of a short sequence.
    counted = program.counted(x)
    # A detector's weights are those of its images.
    is_detector = program.spec.kind == "detection"
    sample_weight = y.get(SAMPLE_WEIGHT) if is_detector else weigh_answers(y, answers, counted)
    if not all(one.any() for one in (counted, sample_weight) if one is not None):
        return None
    kept = slice(None) if counted is None or sample_weight is not None else counted
    loss = compute_loss(program.spec.kind, program.spec.loss, answers[kept], labels[kept], sample_weight)
    # Only the program can compute some losses, such as the task's own function, which takes another pass.
    if loss is None:
        loss = program.loss(weights, x, {tensor.name: labels}, sample_weight)
    _check_loss(program.spec, loss, len(x))
    return Tested(labels, answers, counted, loss, sample_weight)


def _check_loss(spec: TaskSpec, loss: float, examples: int) -> None:
    if not math.isfinite(loss):
        raise ModelDiverged(f"the loss over {examples} examples is {loss}: expected a number{spec.rate_advice}")


def scores_of(
    spec: TaskSpec,
    answers: Float32,
    labels: Array,
    measure: Measure | None = None,
    counted: Array | None = None,
    *,
    only_defined: bool = False,
    beside: Beside = NOTHING_BESIDE,
) -> dict[str, float]:
    """Compute the metrics that `spec` names from a model's answers. A detector gets COCO's average precision.

    Args:
        spec: the task.
        answers: the model's outputs.
        labels: the true labels, or a detector's true objects.
        measure: computes the metrics that the task defines as functions. Without it they are left out.
        counted: marks the labels that are not padding.
        only_defined: whether to leave out the metrics that are undefined on these examples
            (`edgetrain.models.runtime.metrics.task_metrics.measured`).
        beside: may have the examples' weights.
    """
    if spec.kind != "detection":
        # These are the standard metrics. Those of single heads and the task's own functions are added below.
        known = [name for name in spec.metrics if SHORT_METRICS.get(name, name) in METRICS]
        weights = weigh_answers(beside, answers, counted)
        kept = slice(None) if counted is None or weights is not None else counted
        values = measured(
            spec.kind, known, labels[kept], answers[kept], spec.thresholds, only_defined=only_defined, weights=weights
        )
        values |= measure_heads(spec, labels, answers, only_defined=only_defined, beside=beside)
        if measure is not None:
            values |= measure(labels, answers, counted if weights is None else weights)
        return {name: values[name] for name in spec.metrics if name in values}
    if only_defined and not (labels[..., 0] >= 0).any():  # the images have no objects
        return {}
    return average_precision(detections_in(spec, answers), labels, spec.labels, beside.get(SAMPLE_WEIGHT))


def thresholds_for(spec: TaskSpec, answers: Float32, objects: Array) -> Thresholds | None:
    """Return a detector's thresholds for its answers on validation images; None if it finds none of their objects."""
    return thresholds_of(counts_of(detections_in(spec, answers), objects, spec.labels))


def infer_answers(program: Program, weights: Mapping[str, Float32], x: Array) -> Float32:
    """Return a model's answers; a detector's as `detections_in` takes them. For the errors see `evaluate`."""
    if not isinstance(program, SelfTrainingProgram):
        return program.infer(weights, x)
    # `predicted` pairs the answers with labels. The trainer's `predict` never sees them, so zeros are enough.
    labels = {one.name: np.zeros((len(x), *one.shape), np.float32) for one in program.spec.y}
    return np.concatenate([piece.answers for piece in predicted(program, weights, x, labels, for_loss=False)])


def detections_in(spec: TaskSpec, answers: Float32) -> list[tuple[Detection, ...]]:
    """Return the detections in each image, down to `MIN_SCORE`.

    A trainer's `answers` are [images, detections, 6], in the format of `Detection.row` and padded with rows of -1. A
    Keras detector's are [images, height, width, classes + 4]: the logits and a box for each cell of a grid.
    """
    if spec.trainer is not None:
        return [
            tuple(Detection(int(label), score, *box) for label, score, *box in rows.tolist() if score >= MIN_SCORE)
            for rows in answers
        ]
    detector = detector_of(spec, answers.shape[1])
    anchors = ssd_anchors(detector.decoder.anchors, detector.input.height, detector.input.width)
    # A detector that averages overlapping boxes needs all cells, and not only the peaks of its logits.
    outputs = (read_answer(answer, only_peaks=not spec.averages_boxes) for answer in answers)
    return [detections_of(output, anchors, detector, min_score=MIN_SCORE) for output in outputs]


def compute_loss(kind: Kind, loss: str, answers: Float32, labels: Array, weights: Array | None = None) -> float | None:
    """Return the mean loss, or None if only the program can compute it, or if the answers' `weights` are all 0."""
    if weights is not None and not weights.any():
        return None
    if kind == "survival":
        return compute_cox_loss(labels, answers, weights)
    if loss == "softmax_cross_entropy":
        return cross_entropy(
            answers.reshape(-1, answers.shape[-1]), labels.reshape(-1), None if weights is None else weights.ravel()
        )
    # A loss such as the mean squared error is also a metric, so that metric's code computes it.
    if loss in METRICS and METRICS[loss].is_error and can_measure(kind, loss):
        return measured(kind, [loss], labels, answers, weights=weights)[loss]
    return None


def cross_entropy(logits: Float32, labels: Array, weights: Array | None = None) -> float:
    """Return the mean over examples of -log softmax(logits)[label].

    `logits` is [examples, classes], `labels` [examples]; the sums are in float64.
    """
    z = logits.astype(np.float64)
    z -= z.max(1, keepdims=True)  # so that exp cannot overflow
    chosen = z[np.arange(len(z)), labels.astype(np.int64)]
    return average_rows(np.log(np.exp(z).sum(1)) - chosen, weights)


def spread_of(evaluations: Sequence[ClientEvaluation]) -> dict[str, MetricSpread]:
    """Summarise each metric over the clients, because a mean hides those that the model serves badly.

    `weighted_mean` is weighted by examples, and `mean` counts every client once. The percentiles are over clients, with
    linear interpolation. Of equally bad clients the first is the worst. Clients for which a metric is undefined are
    left out of it, and counted.
    """
    spreads = {}
    for metric in dict.fromkeys(metric for evaluation in evaluations for metric in evaluation.metrics):
        defined = [evaluation for evaluation in evaluations if metric in evaluation.metrics]
        values = [evaluation.metrics[metric] for evaluation in defined]
        examples = [evaluation.examples for evaluation in defined]
        worst_index = metric_of(metric).worst_of(values)
        low, middle, high = (float(percentile) for percentile in np.percentile(values, (10, 50, 90)))
        spreads[metric] = MetricSpread(
            clients=len(values),
            mean=math.fsum(values) / len(values),
            weighted_mean=math.fsum(n * value for n, value in zip(examples, values, strict=True)) / sum(examples),
            p10=low,
            p50=middle,
            p90=high,
            worst=values[worst_index],
            worst_client=defined[worst_index].client,
            undefined=len(evaluations) - len(defined),
        )
    return spreads


def personal_spread_of(evaluations: Sequence[ClientEvaluation]) -> dict[str, MetricSpread]:
    """Summarise the metrics of the clients' own models as `spread_of` does."""
    return spread_of(
        [one.model_copy(update={"metrics": one.personal}) for one in evaluations if one.personal is not None]
    )
