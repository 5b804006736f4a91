"""The server's side of refining a linear layer: conjugate gradients, and the choice of the penalty (docs/adr/0074).

A *layer* is [features + 1, outputs]: the kernel, with the bias as its last row. Each round's model has a layer and a
*step*. Clients sum the gradient at both ends of the step, and the loss's slope along it. The server moves to the lowest
point on that line, and the two gradients give the next step. So it needs no total of an earlier round.

Features are in *groups*, each with its own penalty. In the first rounds, some examples are *held out* of the gradients.
If they would be served better by larger scores from a group, its penalty is lowered, and otherwise raised.

All sums here are scaled so that the examples' weights add up to their effective number.
"""

from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.federated.learners.linear.algebra import RidgeSystem, invert, multiply
from edgetrain.federated.learners.linear.spectral import SpectralSystem
from edgetrain.federated.learners.trees.arithmetic import compute_exp, compute_log

#: The groups: features that are mostly not 0, those that mostly are, and those of the first kind that vary far more
#: than the others, as a table's numbers beside an encoder's features do. Few features all count as `DENSE`.
DENSE, SPARSE, LARGE = GROUPS = range(3)
LARGE_VARIANCE: Final = 30.0
#: The multiples of the step at which clients sum the slope. The gradients are those at the first and at `END`.
MULTIPLES: Final = (0.0, 0.25, 1.0, 3.0)
END: Final = 2
#: The steps at which the penalties are adjusted. Examples are held out until the last.
ADJUSTING_STEPS: Final = (4, 7, 10)
#: A group's scores grow with about this root of the penalty's inverse.
RESPONSE: Final = 3.0
#: The largest change of a penalty's logarithm in one adjustment, and its standard deviation before any is seen.
MAX_ADJUSTMENT: Final = 1.5
PENALTY_SPREAD: Final = 0.8
#: At first, the scores of the `DENSE` group are expected to have a variance of 1 for each class, within these bounds.
MIN_SCORE_VARIANCE: Final = 3
MAX_SCORE_VARIANCE: Final = 100
#: The share of that for the `SPARSE` group, if the others are of use, and the least share of a useless group.
SPARSE_SHARE: Final = 0.2
MIN_SHARE: Final = 0.02
#: If no group has this much use, less is expected of all of them.
FULL_USE: Final = 0.3
#: Features without covariances are taken to be this much more curved, because correlated ones add up.
CORRELATION: Final = 3.0
#: Added to each output's curvature, so that the step stays finite for classes without examples.
MIN_CURVATURE: Final = 0.25
#: The search has ended when a step and the next one lower the penalised loss by less than this share of it.
TOLERANCE: Final = 3e-3


class Moments(NamedTuple):
    """What a round's sums show of the features, with the held-out examples."""

    examples: float
    #: [features]. The variance is 0 for those that do not vary, and the share is that of the values that are not 0.
    means: Float64
    variances: Float64
    shares: Float64
    #: The covariances of the search's `chosen` features.
    covariance: Float64


class Slopes(NamedTuple):
    """A round's sums of the loss and its derivatives, without the penalty."""

    #: The gradients at both ends of the step, each with the shape of a layer.
    start: Float64
    end: Float64
    #: At each of the `MULTIPLES`.
    along: Float64
    #: At the start: the loss, and its second derivative by each output's bias.
    loss: float
    curvatures: Float64
    #: The held-out examples' gradient and Hessian, by factors on the groups' centred scores.
    held_gradient: Float64
    held_hessian: Float64


@dataclass(frozen=True)
class Search:
    """What a model carries from round to round."""

    layer: Float64
    step: Float64
    #: Each feature's group, and the numbers of those whose covariances clients sum.
    groups: Array
    chosen: Array
    #: For each group, its first penalty, and the logarithm of the factor by which that has been lowered since.
    penalties: Float64
    lowered: Float64
    #: The number of steps so far.
    count: int = 0
    has_converged: bool = False

    @cached_property
    def line(self) -> tuple[Float64, Float64]:
        """Return the layer and the step side by side, and the largest magnitude in each column of their kernels."""
        both = np.hstack([self.layer, self.step])
        return both, np.abs(both[:-1]).max(0)

    @property
    def holds_out(self) -> bool:
        """Return whether the next sums leave out the held-out examples."""
        return self.count < ADJUSTING_STEPS[-1]

    @property
    def adjusts(self) -> bool:
        """Return whether the next sums measure the held-out examples."""
        return self.count + 1 in ADJUSTING_STEPS


def start_from_layer(layer: Float64, moments: Moments) -> Search:
    """Return the search for few features, from their solved layer."""
    features = len(moments.means)
    groups = np.full(features, DENSE)
    penalties = _choose_penalties(moments, groups, np.ones(len(GROUPS)), layer.shape[1])
    return Search(layer, _scale_scores(layer, moments), groups, np.arange(features), penalties, np.zeros(len(GROUPS)))


def start_from_means(
    cross: Float64, means: Float64, spreads: Float64, moments: Moments, kind: str, width: int
) -> Search:
    """Return the search for many features. Its first layer treats them as independent, and has a cautious scale.

    Args:
        cross: [features, targets], the covariances of features and targets.
        means: the targets' means.
        spreads: their variances.
        moments: those of the features.
        kind: the task's. With `classification`, the targets exclude each other.
        width: the most features whose covariances clients can sum.
    """
    examples, _, variances, shares, _ = moments
    is_dense = (shares > 1 / 2) & (variances > 0)
    groups = np.where(is_dense, DENSE, SPARSE)
    if is_dense.any():
        groups[is_dense & (variances > LARGE_VARIANCE * np.median(variances[is_dense]))] = LARGE
    # `strengths` is 1 on average for a feature that says nothing about the targets. What a group has beyond that is
    # its use, as in James and Stein's estimator.
    squares = (np.square(cross) / _or_one(spreads)).sum(1) / max(int(np.count_nonzero(spreads)), 1)
    strengths = examples * squares / _or_one(variances)
    counts = np.bincount(groups, shares * (variances > 0), len(GROUPS))
    uses = np.maximum(1 - counts / _or_one(np.bincount(groups, shares * strengths, len(GROUPS))), MIN_SHARE)
    uses = np.where(counts > 0, uses, MIN_SHARE)
    expected = uses / uses.max(initial=FULL_USE)
    expected[SPARSE] *= 1 - (1 - SPARSE_SHARE) * expected[DENSE]
    penalties = _choose_penalties(moments, groups, expected, len(means))
    chosen = np.sort(np.argsort(~is_dense, kind="stable")[: min(width, int(is_dense.sum()))])
    search = Search(cross, cross, groups, chosen, penalties, np.zeros(len(GROUPS)))

    curvatures = examples * (np.ones(len(means)) if kind == "regression" else spreads) + MIN_CURVATURE
    diagonal = CORRELATION * curvatures * variances[:, None] + _spread_penalties(search, moments)[:, None]
    kernel = examples * cross * (uses[groups] * (variances > 0))[:, None] / _or_one(diagonal)
    # Correlated features add up, by an amount that is not known yet. So the covariance of scores and targets is
    # limited: for classes to what makes an example's own class about as likely as all others together.
    agreement = (kernel * cross).sum(0)
    if kind == "regression":
        kernel *= np.minimum(1, spreads / 4 / _or_one(agreement))
        bias = means
    elif kind == "classification":
        kernel *= min(1, compute_log(np.array(float(len(means)))) / _or_one(agreement.sum()))
        bias = _log_share(means, examples) - (kernel * cross).sum(0) / _or_one(means) / 2
    else:
        kernel *= np.minimum(1, 2 * spreads / _or_one(agreement))
        bias = _log_share(means, examples) - _log_share(1 - means, examples)
        bias -= (kernel * cross).sum(0) / _or_one(spreads) * (1 / 2 - means)
    layer = _uncentre(kernel, bias, moments)
    return replace(search, layer=layer, step=_scale_scores(layer, moments))


def advance(search: Search, moments: Moments, slopes: Slopes, *, is_exact: bool) -> Search:
    """Return the search at the lowest point along its step, with the next step."""
    if search.adjusts:
        search = _adjust_penalties(search, slopes)
    layer = search.layer
    step = search.step
    penalties = np.append(_spread_penalties(search, moments), 0)[:, None]
    pull = penalties * step
    along = slopes.along + (pull * layer).sum() + np.array(MULTIPLES) * (pull * step).sum()
    multiple = _find_zero(along)
    # On a quadratic loss, the gradient changes evenly along the step.
    change = slopes.end - slopes.start + pull
    curvature = along[END] - along[0]
    gradient = slopes.start + penalties * layer
    if curvature > 0:
        gradient += np.clip(-along[0] / curvature, -1 / 2, MULTIPLES[-1]) * change

    metric = _Metric(search, moments, slopes.curvatures + MIN_CURVATURE, penalties[:-1])
    direction = -metric.solve(gradient, is_exact=is_exact)
    length = 1 / CORRELATION
    limit = 1.0
    image = metric.apply(step)
    if curvature > 0 and (last_square := (image * step).sum()) > 0:
        # Hestenes and Stiefel's rule makes the direction conjugate to the last step.
        kept = max(0, -(direction * change).sum() / curvature)
        direction += kept * step
        ratio = last_square / _or_one((direction * (kept * image - gradient)).sum())
        # The loss is taken to be as curved as along the last step, but a step may only be twice as long as the move.
        length = min(float(-(gradient * direction).sum() / curvature * ratio), 1)
        limit = 2 * max(abs(multiple), MULTIPLES[1]) * float(np.sqrt(ratio))
    gain = abs(along[0] * multiple) + abs((gradient * direction).sum() * length)
    penalised = slopes.loss + (penalties * layer * layer).sum() / 2
    has_converged = search.count > ADJUSTING_STEPS[-1] and gain / 2 <= TOLERANCE * penalised
    return replace(
        search,
        layer=layer + multiple * step,
        step=min(length, limit) * direction,
        count=search.count + 1,
        has_converged=bool(has_converged),
    )


class _Metric(NamedTuple):
    """The preconditioner: an estimate of the Hessian, from the features' covariances and each output's curvature."""

    search: Search
    moments: Moments
    curvatures: Float64
    #: [features, 1].
    penalties: Float64

    def solve(self, gradient: Float64, *, is_exact: bool) -> Float64:
        """Return the layer that the estimate turns into this gradient."""
        _, means, variances, _, covariance = self.moments
        centred = gradient[:-1] - means[:, None] * gradient[-1]
        diagonal = CORRELATION * self.curvatures * variances[:, None] + self.penalties
        kernel = centred * (variances > 0)[:, None] / _or_one(diagonal)
        if len(varying := np.flatnonzero(variances[self.search.chosen])):
            chosen = self.search.chosen[varying]
            roots = np.sqrt(self.penalties[chosen])
            matrix = covariance[np.ix_(varying, varying)] / roots / roots.T
            system = (RidgeSystem if is_exact else SpectralSystem)(matrix, centred[chosen] / roots)
            kernel[chosen] = system.solve(1 / self.curvatures) / self.curvatures / roots
        return _uncentre(kernel, gradient[-1] / self.curvatures, self.moments)

    def apply(self, layer: Float64) -> Float64:
        """Return the gradient into which the estimate turns this layer."""
        _, means, variances, _, covariance = self.moments
        chosen = self.search.chosen
        kernel = layer[:-1]
        image = CORRELATION * variances[:, None] * kernel
        image[chosen] = multiply(covariance, kernel[chosen])
        of_bias = self.curvatures * (layer[-1] + (means[:, None] * kernel).sum(0))
        return np.vstack([self.curvatures * image + self.penalties * kernel + means[:, None] * of_bias, of_bias])


def _find_zero(along: Float64) -> float:
    """Return the multiple of the step at which the slope is 0, from -1/2 to the last of the `MULTIPLES`."""
    after = max(int(np.argmax(along > 0)), 1) if (along > 0).any() else len(along) - 1
    if not (rise := along[after] - along[after - 1]) > 0:
        return 0.0
    zero = MULTIPLES[after - 1] - along[after - 1] / rise * (MULTIPLES[after] - MULTIPLES[after - 1])
    return float(np.clip(zero, -1 / 2, MULTIPLES[-1]))


def _adjust_penalties(search: Search, slopes: Slopes) -> Search:
    """Return the search after one step of Newton's method on the held-out loss, with a prior at the first penalties."""
    precision = 1 / (PENALTY_SPREAD * PENALTY_SPREAD)
    inverse = invert(slopes.held_hessian / (RESPONSE * RESPONSE) + precision * np.eye(len(GROUPS)))
    if inverse is None:
        return search
    change = -(inverse * (slopes.held_gradient / RESPONSE + precision * search.lowered)).sum(1)
    return replace(search, lowered=search.lowered + np.clip(change, -MAX_ADJUSTMENT, MAX_ADJUSTMENT))


def _choose_penalties(moments: Moments, groups: Array, expected: Float64, outputs: int) -> Float64:
    """Return the penalties whose Gaussian priors give the groups' scores these shares of the usual variance."""
    varies = moments.variances > 0
    sizes = np.bincount(groups, moments.shares * varies, len(GROUPS))
    if (is_sparse := varies & (groups == SPARSE)).any():
        sizes[SPARSE] *= np.median(moments.variances[is_sparse] / _or_one(moments.shares[is_sparse]))
    return _or_one(sizes) / expected / min(max(outputs, MIN_SCORE_VARIANCE), MAX_SCORE_VARIANCE)


def _spread_penalties(search: Search, moments: Moments) -> Float64:
    """Return each feature's penalty.

    Standardising would inflate features that are rarely set. So `SPARSE` ones keep their units, and the others are
    divided by about the size of their values that are not 0.
    """
    squares = np.where(search.groups == SPARSE, 1, moments.variances / _or_one(moments.shares))
    return np.asarray((search.penalties * compute_exp(-search.lowered))[search.groups] * squares)


def _scale_scores(layer: Float64, moments: Moments) -> Float64:
    """Return the first step, which only makes the centred scores larger."""
    return _uncentre(layer[:-1], np.zeros(layer.shape[1]), moments) / 2


def _uncentre(kernel: Float64, bias: Float64, moments: Moments) -> Float64:
    """Return the layer that has this kernel and this bias for centred features."""
    return np.vstack([kernel, bias - (moments.means[:, None] * kernel).sum(0)])


def _log_share(shares: Float64, examples: float) -> Float64:
    return compute_log(np.maximum(shares, 1 / (2 * examples + 2)))


def _or_one(divisor: Float64 | float) -> Float64:
    """Return a divisor, with 1 where it is not positive."""
    return np.where(np.greater(divisor, 0), divisor, 1.0)
