"""Fit the last, linear step of a model to one client's examples, by ridge regression.

There are two fits. The *correction* is fitted to what the shared model gets wrong, and is added to its scores. The
*replacement* is fitted to the labels themselves. `layers.py` and `forests.py` turn both into models, which are then
mixed with the shared one (`candidates.py`).

The *shared* model is the result of the federated run. *Scores* are a model's raw outputs: logits, or the predicted
numbers of a regression. A task is a `classification` (one class for each example), a `regression`, or else multilabel.
A `Design` is the matrix [examples, features] of the last step's inputs, which the caller provides.

`Ridge` chooses its penalty by leave-one-out validation on a `sample` of the rows. A row's *left-out* score comes from a
fit without that row's source, and so shows how the fit does on new examples. With `is_joint`, all classes share one
penalty. `count_repeats` is the number of consecutive examples from the same data, such as overlapping windows.
"""

import math
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.models.personal.choosing import Judge
from edgetrain.models.personal.examples import Examples, count_repeats
from edgetrain.models.personal.ridge import Design, Ridge
from edgetrain.models.runtime.metrics.task_metrics import complete_logits
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.weighting import weighting_of

#: The candidates for the factor that turns the outputs of a regression on one-hot classes into logits.
SHARPNESS: Final = np.array([0, 1, 2, 3, 4, 6, 8, 11.0])
#: The iterations that adjust the logits' offsets, so that each class's mean probability nears its share of the labels.
OFFSET_STEPS: Final = 6
#: The change of a logit for a change of its probability by 1. It is the inverse slope of a sigmoid at its centre.
LOGIT_STEP: Final = 4.0


class Affine(NamedTuple):
    """Scores that are a design's features times the `weights` [features, scores], plus the `offset`."""

    weights: Float64
    offset: Float64


class Labelled(NamedTuple):
    """The examples with a weight above 0: their inputs `x`, `targets` [examples, labels] and `weights` [examples]."""

    x: Array
    targets: Float64
    weights: Float64
    sources: Array | None = None

    def select(self, rows: Array) -> "Labelled":
        """Return some of the examples."""
        sources = None if self.sources is None else self.sources[rows]
        return Labelled(self.x[rows], self.targets[rows], self.weights[rows], sources)


def weigh_examples(program: TrainingProgram, examples: Examples) -> Labelled:
    """Return the examples with their weights, and with one-hot targets if the task is a classification.

    The weights combine the task's class weights and any sample weights. Examples with the weight 0 are dropped.

    Raises:
        DataInvalid: the examples do not fit the program.
    """
    labels, label_weights = program.weigh_labels(*examples)
    weights = np.ones(len(labels)) if label_weights is None else label_weights.astype(np.float64)
    # `weigh_labels` leaves this setting out. The classes are balanced here, among this client's examples.
    if program.spec.class_weight == "balanced":
        weights *= weighting_of(labels, (), None, "balanced").weights
    targets = labels.reshape(len(labels), -1).astype(np.float64)
    if program.spec.kind == "classification":
        targets = (targets == np.arange(program.classes)).astype(np.float64)
    return Labelled(examples.x, targets, weights, examples.sources).select(weights > 0)


def compute_probabilities(spec: TaskSpec, logits: Array) -> Float64:
    """Return the probability of each class or label."""
    if spec.kind == "classification":
        # `complete_logits` turns a single logit z for two classes into the pair 0 and z.
        return _softmax(complete_logits(logits).astype(np.float64))
    # The sigmoid, in a form that cannot overflow.
    return np.asarray((1 + np.tanh(logits.astype(np.float64) / 2)) / 2)


def measure_difference(spec: TaskSpec, design: Design, examples: Labelled, shared_scores: Array) -> float:
    """Return by how many standard errors a correction lowers the shared model's squared errors on left-out examples.

    The result is the evidence that this client differs from the others: it is about 0 or less if it does not. The
    design must not depend on the client's labels, or the left-out examples would not be new to the fit.
    """
    ridge = Ridge(design, examples.weights, math.ceil(count_repeats(spec)), examples.sources)
    residuals = _compute_residuals(spec, examples, shared_scores)
    # Both are [sample, labels]: the residuals of the shared model, and what remains of them after the correction.
    before = residuals[ridge.sample]
    after = before - ridge.leave_out(residuals, is_joint=spec.kind == "classification")
    judge = Judge(sources=examples.sources).select(ridge.sample)
    return judge.measure_gain(np.square(after).sum(1), np.square(before).sum(1))


def _compute_residuals(spec: TaskSpec, examples: Labelled, shared_scores: Array) -> Float64:
    """Return the change of the shared model's scores that each example asks for, as [examples, labels].

    For classes and labels, the error of the probability is converted into logits by the constant `LOGIT_STEP`.
    """
    if spec.kind == "regression":
        return np.asarray(examples.targets - shared_scores)
    return LOGIT_STEP * (examples.targets - compute_probabilities(spec, shared_scores))


def refit(
    spec: TaskSpec, design: Design, examples: Labelled, shared_scores: Array, outputs: int
) -> tuple[Affine, Affine]:
    """Return a correction that is added to the shared model's scores, and a replacement for these scores.

    Args:
        spec: the task's spec.
        design: the examples' features, on which the scores depend linearly.
        examples: their targets and weights.
        shared_scores: the shared model's logits or numbers for them.
        outputs: how many scores the model has. Two classes may have only one.
    """
    ridge = Ridge(design, examples.weights, math.ceil(count_repeats(spec)), examples.sources)
    targets = examples.targets
    has_classes = spec.kind == "classification"
    # `Ridge` fits no offset, so the targets are centred first.
    mean = np.average(targets, 0, examples.weights)
    fit = ridge.fit(targets - mean, is_joint=has_classes)
    if spec.kind == "regression":
        replacement = Affine(fit.weights, mean)
    else:
        # A regression on zeros and ones does not give logits, so its scores are scaled and shifted into them.
        calibrate = _calibrate_classes if has_classes else _calibrate_labels
        sharpness, offset = calibrate(fit.left_out, targets[ridge.sample], examples.weights[ridge.sample])
        replacement = Affine(sharpness * fit.weights, offset)
    residuals = _compute_residuals(spec, examples, shared_scores)
    correction = Affine(ridge.fit(residuals, is_joint=has_classes).weights, np.zeros_like(mean))
    if outputs < len(mean):  # one logit for two classes
        # That logit is the second class's score minus the first's.
        return Affine(*map(np.diff, correction)), Affine(*map(np.diff, replacement))
    return correction, replacement


def _calibrate_classes(scores: Float64, truth: Float64, weights: Float64) -> tuple[Float64, Float64]:
    """Return the factors and the offsets, each [classes], that make the best logits of these scores.

    `scores` and the one-hot `truth` are [examples, classes], and `weights` is [examples]. All classes share a factor.
    The labels are smoothed as if there were one more example, spread evenly over the classes. So a class that the
    client lacks gets a finite offset.
    """
    shares = weights / weights.sum()
    smoothed = (len(truth) * truth + 1 / truth.shape[1]) / (len(truth) + 1)
    # `shares` are the examples' parts of the total weight, so `wanted` is each class's weighted share of the labels.
    wanted = shares @ smoothed
    # All factors are tried at once: [factors, examples, classes]. Each step moves a class's offset by the logarithm of
    # its wanted share over its predicted one.
    logits = SHARPNESS[:, None, None] * scores
    offsets = np.zeros((len(SHARPNESS), 1, len(wanted)))
    for _ in range(OFFSET_STEPS):
        offsets += np.log(wanted / (shares @ _softmax(logits + offsets)))[:, None]
    # The factor with the highest weighted log-likelihood wins.
    best = ((smoothed * np.log(_softmax(logits + offsets))).sum(2) @ shares).argmax()
    return np.full(len(wanted), SHARPNESS[best]), offsets[best, 0]


def _calibrate_labels(scores: Float64, truth: Float64, weights: Float64) -> tuple[Float64, Float64]:
    """Return the factors and offsets for a multilabel task, in which each label is calibrated as two classes."""
    by_label = [
        _calibrate_classes(np.stack([-score, score], 1), np.stack([1 - label, label], 1), weights)
        for score, label in zip(scores.T, truth.T, strict=True)
    ]
    # A label's logit is the difference of the pair's. The scores were -s and s, so the two factors add up.
    return np.array([factors.sum() for factors, _ in by_label]), np.concatenate([np.diff(one) for _, one in by_label])


def _softmax(logits: Float64) -> Float64:
    # The floor keeps every probability above 0, so that its logarithm is finite.
    powers = np.exp(np.maximum(logits - logits.max(-1, keepdims=True), -500))
    return np.asarray(powers / powers.sum(-1, keepdims=True))
