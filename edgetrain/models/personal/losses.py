"""Compute the loss of each single example, by which a client's candidate models are compared.

A client chooses its personal model among *candidates*. Each is a mixture of a few `Candidates.models`, with the
proportions in one row of `Candidates.shares`. `choosing.py` needs the losses example by example, to tell a real gain
from chance.

For classes and labels, the loss is the Brier score, which is the squared error of the probabilities. That of classes is
also weighted by what a missed class costs. For numbers it is the absolute or squared error, as the task's score
suggests. If none of these fits, it is the program's own loss. A *standalone* model is a forest, which has no network.
"""

from collections.abc import Iterable
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import SAMPLE_WEIGHT, SHORT_METRICS, TaskSpec
from edgetrain.contracts.metrics import MAE
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.models.personal.candidates import Candidates
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.refitting import compute_probabilities
from edgetrain.models.runtime.training_program import TrainingProgram

SQUARED_SCORES: Final = ("mean_squared_error", "root_mean_squared_error", "r2_score")
#: The loss of an answer that is not finite.
MAX_LOSS: Final = 1e100
#: The least standard error of a sum of differences in the Brier score, in which one mistake costs up to 1.
MIN_SPREAD: Final = 0.15
#: With `balanced` classes, one that a client lacks counts this many times as much as its most frequent one.
MAX_BALANCED_COST: Final = 20


def weigh_classes(spec: TaskSpec, training: Examples) -> Float64:
    """Return what it costs to miss each class, as the task's thresholds and class weights imply.

    The result is [classes], or a single 1 if the task has neither. The least positive cost is 1. `training` are the
    client's examples, whose counts decide the `balanced` weights.
    """
    # A class with half the threshold is worth twice as much.
    costs = np.ones(1) if spec.thresholds is None else 1 / np.array(spec.thresholds)
    if spec.class_weight == "balanced":
        counts = np.bincount(training.y[spec.y[0].name].astype(np.intp).ravel(), minlength=len(spec.labels))
        costs = costs / np.maximum(counts, counts.max() / MAX_BALANCED_COST)
    # Weights that are all 0 are ignored, because no cost would be left to divide by.
    elif spec.class_weight is not None and any(spec.class_weight):
        costs = costs * spec.class_weight
    return np.asarray(costs / costs[costs > 0].min())


def measure_candidates(program: TrainingProgram, candidates: Candidates, examples: Examples, costs: Float64) -> Float64:
    """Return the losses [candidates, examples]. `costs` are those of `weigh_classes`."""
    if not program.spec.is_standalone:
        return measure_models(program, map(candidates.mix, candidates.shares), examples, costs)
    # A forest's scores are linear in its leaves, so its mixtures need not be built.
    answers = np.tensordot(candidates.shares, [program.infer(one, examples.x) for one in candidates.models], 1)
    return np.stack([_compute_losses(program.spec, one, examples, costs) for one in answers])


def measure_models(program: TrainingProgram, models: Iterable[Tensors], examples: Examples, costs: Float64) -> Float64:
    """Return the losses [models, examples]. `costs` are those of `weigh_classes`."""
    if not _needs_own_loss(program.spec):
        answers = (program.infer(one, examples.x) for one in models)
        return np.stack([_compute_losses(program.spec, one, examples, costs) for one in answers])
    # The program's loss is that of a whole batch, so each example is a batch of its own.
    singles = [examples.select(slice(row, row + 1)) for row in range(examples.size)]
    return _limit(np.array([[program.loss(weights, *one) for one in singles] for weights in models]))


def find_min_spread(spec: TaskSpec, costs: Float64) -> float:
    """Return the least standard error of a sum of differences between losses.

    Without it, a few easy examples would clearly favour a model that is merely surer,
    or that never predicts a rare class.
    """
    if spec.kind == "regression" or _needs_own_loss(spec):
        return 0.0
    return MIN_SPREAD * float(costs.max())


def _needs_own_loss(spec: TaskSpec) -> bool:
    """Return whether only the program's loss can judge an answer: for several outputs, padding, or another score."""
    has_known_score = spec.kind != "regression" or _name_score(spec) in (MAE, *SQUARED_SCORES)
    # `spec.masked` means that the model's output has a mask, as for padded sequences.
    return not spec.is_standalone and (bool(spec.heads) or spec.masked or not has_known_score)


def _name_score(spec: TaskSpec) -> str:
    """Return the full name of the metric by which the task is judged, or that of its loss function."""
    return spec.loss if spec.score == "loss" else SHORT_METRICS.get(spec.score, spec.score)


def _compute_losses(spec: TaskSpec, answers: Array, examples: Examples, costs: Float64) -> Float64:
    """Return each example's error for numbers, and otherwise its Brier score, times its relative sample weight.

    The Brier score tells models apart with fewer examples than a count of their mistakes does.
    """
    # `answers` are logits or numbers [examples, ..., outputs]. `labels` has a class number for each answer, or else a
    # value for each output. At the end, the losses of an example's steps and outputs are averaged into [examples].
    labels = examples.y[spec.y[0].name]
    # A candidate that has diverged may overflow. `_limit` gives it `MAX_LOSS`.
    with np.errstate(all="ignore"):
        if spec.kind == "regression":
            errors = np.abs(answers.astype(np.float64).reshape(labels.shape) - labels)
            losses = np.square(errors) if _name_score(spec) in SQUARED_SCORES else errors
        elif spec.kind == "multilabel":
            losses = np.square(compute_probabilities(spec, answers) - labels)
        else:
            chances = compute_probabilities(spec, answers)
            if spec.thresholds is not None:  # the largest is then the class that is predicted
                chances /= spec.thresholds
                chances /= chances.sum(-1, keepdims=True)
            truth = labels[..., None] == np.arange(chances.shape[-1])
            # Halving limits a mistake to 1, which is then multiplied by the cost of the true class.
            losses = np.square(chances - truth).sum(-1) / 2 * (truth * costs).sum(-1)
        if (weights := examples.y.get(SAMPLE_WEIGHT)) is not None:
            # With a mean of 1, the weights keep the scale that `MIN_SPREAD` assumes.
            losses = losses.reshape(*weights.shape, -1) * weights[..., None] / (weights.mean() or 1)
    return _limit(losses.reshape(examples.size, -1).mean(1))


def _limit(losses: Float64) -> Float64:
    # `fmin` also replaces NaN.
    return np.asarray(np.fmin(losses, MAX_LOSS))
