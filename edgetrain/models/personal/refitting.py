"""Fit the last, linear step of a model to one client's examples, by ridge regression.

There are two fits. The *correction* is fitted to what the shared model gets wrong, and is added to its scores. The
*replacement* is fitted to the labels themselves. `layers.py` and `forests.py` turn both into models, which are then
mixed with the shared one (`candidates.py`).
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

#: The factors that are tried between a regression's scores for classes and their logits.
SHARPNESS: Final = np.array([0, 1, 2, 3, 4, 6, 8, 11.0])
#: How often the logits' offsets are corrected, so that each class gets its share.
OFFSET_STEPS: Final = 6
#: The change of a logit for a change of its probability by 1. It is the inverse slope of a sigmoid at its centre.
LOGIT_STEP: Final = 4.0


class Affine(NamedTuple):
    """Scores that are a design's features times the `weights` [features, scores], plus the `offset`."""

    weights: Float64
    offset: Float64


class Labelled(NamedTuple):
    """The examples that have a weight: their inputs, their `targets` [examples, labels], and these `weights`."""

    x: Array
    targets: Float64
    weights: Float64


def weigh_examples(program: TrainingProgram, examples: Examples) -> Labelled:
    """Return the examples with one-hot classes, and with the weights of their classes.

    Raises as `weigh_labels` does.
    """
    labels, label_weights = program.weigh_labels(*examples)
    weights = np.ones(len(labels)) if label_weights is None else label_weights.astype(np.float64)
    if program.spec.class_weight == "balanced":
        weights *= weighting_of(labels, (), None, "balanced").weights
    targets = labels.reshape(len(labels), -1).astype(np.float64)
    if program.spec.kind == "classification":
        targets = (targets == np.arange(program.classes)).astype(np.float64)
    kept = weights > 0
    return Labelled(examples.x[kept], targets[kept], weights[kept])


def compute_probabilities(spec: TaskSpec, logits: Array) -> Float64:
    """Return the probability of each class or label."""
    if spec.kind == "classification":
        return _softmax(complete_logits(logits).astype(np.float64))
    # The sigmoid, in a form that cannot overflow.
    return (1 + np.tanh(logits.astype(np.float64) / 2)) / 2


def measure_difference(spec: TaskSpec, design: Design, examples: Labelled, shared_scores: Array) -> float:
    """Return by how many standard errors a correction lowers the shared model's errors on examples that it leaves out.

    It is about 0 or less at a client that is like the others. The design must not depend on the client's labels.
    """
    ridge = Ridge(design, examples.weights, math.ceil(count_repeats(spec)))
    residuals = _compute_residuals(spec, examples, shared_scores)
    before = residuals[ridge.sample]
    after = before - ridge.leave_out(residuals, is_joint=spec.kind == "classification")
    return Judge().measure_gain(np.square(after).sum(1), np.square(before).sum(1))


def _compute_residuals(spec: TaskSpec, examples: Labelled, shared_scores: Array) -> Float64:
    """Return the change of the shared model's scores that each example asks for."""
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
    ridge = Ridge(design, examples.weights, math.ceil(count_repeats(spec)))
    targets = examples.targets
    has_classes = spec.kind == "classification"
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
    """Return the factor and the offsets that make the best logits of these scores [examples, classes].

    The labels are smoothed by one example in all, so a class that the client lacks is rare, but possible.
    """
    shares = weights / weights.sum()
    smoothed = (len(truth) * truth + 1 / truth.shape[1]) / (len(truth) + 1)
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
