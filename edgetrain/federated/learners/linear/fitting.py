"""Fit a ridge regression to covariances, and turn its scores into calibrated logits (docs/adr/0074).

The server has only sums, so it cannot hold out examples. It chooses the penalty by generalised cross-validation, which
estimates the leave-one-out error from the *leverage*, the share that an example's own label has in its score. For
classes, a discriminant analysis of the scores that left-out examples would get then gives probabilities. `learner.py`
calls `fit_ridge`, and then `calibrate`.

A *kernel* is a layer's matrix of weights. `multiply(a, b)` is `a.T @ b`: it transposes its first argument. It and
`compute_log` replace NumPy's functions, because they give the same bits on every processor, which `edgetrain verify`
needs.
"""

from dataclasses import dataclass
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64
from edgetrain.federated.learners.linear.algebra import RidgeSystem, multiply
from edgetrain.federated.learners.linear.spectral import SpectralSystem
from edgetrain.federated.learners.trees.arithmetic import compute_log

#: The penalties that are tried, for features with a variance of 1: from 2^-24 to 2^17.5, in steps of a factor √2.
PENALTIES: Final = np.sqrt(np.ldexp(1.0, np.arange(-48, 36)))
#: The least penalty, as a share of the mean eigenvalue that is not 0, if there are fewer examples than features. Copies
#: of examples would otherwise make cross-validation choose almost no penalty.
MIN_PENALTY: Final = 0.02
#: Up to this many features, a second scaling is tried, which doubles the time.
MAX_SCALED_TWICE: Final = 1024
#: With this many examples in each class, `_discriminate` gives equal weight to its two estimates.
EXAMPLES_TO_DISCRIMINATE: Final = 30
#: The least variance of scores within classes, as a share of that between them.
#: It keeps the logits of separable classes finite.
MIN_SPREAD: Final = 1e-3


@dataclass(frozen=True)
class Ridge:
    """A regression of centred targets on centred features, whose outputs are called scores."""

    # [features, targets].
    kernel: Float64
    #: The covariances of targets and scores, [targets, scores], and of the scores, [scores, scores]. The latter holds
    #: only for columns with the same penalty.
    cross: Float64
    covariance: Float64
    #: For each target, the mean share that an example's own label has in its score.
    leverage: Float64
    #: The estimated error on new examples, summed over the targets. If each has its own penalty, its error is relative
    #: to its variance. It serves to compare fits of the same data.
    error: float
    #: The effective number of independent examples.
    examples: float

    def select_label(self, label: int) -> "Ridge":
        """Return the regression of two classes: that this label does not apply, and that it does."""
        # The centred target "does not apply" is the negative of the label's own, so only signs change.
        signs = np.array([[1.0, -1.0], [-1.0, 1.0]])
        moments = signs * self.cross[label, label], signs * self.covariance[label, label]
        return Ridge(self.kernel[:, [label]] * signs[1], *moments, self.leverage[[label]], self.error, self.examples)


def fit_ridge(
    covariance: Float64, cross: Float64, variances: Float64, examples: float, *, is_joint: bool, is_exact: bool = True
) -> Ridge:
    """Return the ridge regression with the lowest estimated error on new examples.

    Args:
        covariance: [features, features], of features that all vary.
        cross: [features, targets], the covariances of features and targets.
        variances: the variance of each target.
        examples: the effective number of independent examples.
        is_joint: whether all targets share one penalty.
        is_exact: whether the result must have the same bits on every processor.
    """
    make_system = RidgeSystem if is_exact else SpectralSystem
    feature_variances = covariance.diagonal()
    fits = []
    # Features are divided by the root of their variance plus a floor. The first floor, 0, standardises them. The second
    # does not inflate features that hardly ever vary, such as the pixels of a margin.
    floors = [0.0, float(feature_variances.mean())] if 1 < len(feature_variances) <= MAX_SCALED_TWICE else [0.0]
    # With more features than examples, `ratio` is the mean eigenvalue of standardised features among those that are not
    # 0. With fewer, the least penalty falls with its square.
    ratio = len(feature_variances) / examples
    penalties = PENALTIES[np.searchsorted(PENALTIES, MIN_PENALTY * ratio * min(ratio, 1)) :]
    for floor in floors:
        scale = np.sqrt(feature_variances + floor)[:, None]
        system = make_system(covariance / scale / scale.T, cross / scale)
        # `freedom` is the fit's degrees of freedom, [penalties, 1]. `explained` is how much it lowers each target's
        # squared error, [penalties, targets]. `errors` has the same shape, and its formula is generalised
        # cross-validation. The limit of 0.999 keeps its divisor above 0.
        freedom, explained = system.measure_fits(penalties)
        leverages = np.clip(freedom / max(examples - 1, 1), 0, 0.999)
        errors = np.maximum(variances - explained, 0) / np.square(1 - leverages)
        errors = errors.sum(1, keepdims=True) if is_joint else errors / np.where(variances > 0, variances, 1)
        # `best` has the position of each target's penalty, or one position for all.
        best = errors.argmin(0)
        solution = system.solve(penalties[best])
        fitted = multiply(cross / scale, solution)
        # The scores' covariance is solutionᵀ · covariance · solution, which the ridge equations turn into this.
        of_scores = fitted - penalties[best] * multiply(solution, solution)
        fits.append(Ridge(solution / scale, fitted, of_scores, leverages[best, 0], errors.min(0).sum(), examples))
    return min(fits, key=lambda fit: fit.error)


def calibrate(ridge: Ridge, shares: Float64, priors: Float64, *, is_series: bool = False) -> tuple[Float64, Float64]:
    """Return the kernel and the bias of logits, from a regression of classes that have these `shares` of the examples.

    An example that is left out would score about (score - leverage · label) / (1 - leverage).
    So the sums also give the means and the covariance of such scores in each class.
    A class without examples is less likely than one example among all.

    With `is_series`, the examples are windows of recordings, so one that is left out still has similar neighbours. The
    error on other recordings is larger by about half the leverage, and the confidence is lowered accordingly.

    `shares` and `priors` are [classes]. `priors` are the class frequencies that the probabilities assume, up to a
    common factor. The kernel is [features, classes], and the bias [classes].
    """
    present = np.flatnonzero(shares > 0)
    # These zeros stay if only one class has examples.
    kernel = np.zeros((len(ridge.kernel), 1))
    bias = np.zeros(1)
    if len(present) > 1:
        pairs = np.ix_(present, present)
        present_shares = shares[present]
        # All classes share one penalty, and so one leverage.
        leverage = ridge.leverage[0]
        # `means` is [classes, scores]: each class's mean score. `within` is the scores' covariance within classes. Both
        # are converted to what left-out examples would get.
        means = ridge.cross[pairs] / present_shares[:, None]
        within = (ridge.covariance[pairs] - multiply(means, ridge.cross[pairs])) / np.square(1 - leverage)
        means = (means - leverage * (np.eye(len(present_shares)) - present_shares)) / (1 - leverage)
        mixing, bias = _discriminate(
            means,
            within,
            present_shares,
            compute_log(priors[present]),
            ridge.examples,
            leverage / 2 if is_series else 0,
        )
        kernel = multiply(ridge.kernel.T[present], mixing)
    kernels = np.zeros(ridge.kernel.shape)
    biases = np.full(len(shares), -compute_log(np.array(ridge.examples + 1)))
    # Adding the same number to all logits changes no probability, so the present classes are centred at 0.
    kernels[:, present] = kernel - kernel.mean(1, keepdims=True)
    biases[present] = bias - bias.mean()
    return kernels, biases


def _discriminate(
    means: Float64, within: Float64, shares: Float64, log_priors: Float64, examples: float, drift: float
) -> tuple[Float64, Float64]:
    """Return the matrix and the offsets that turn scores into logits, from their `means` [classes, scores].

    `drift` is a further error of new scores, as a share of the labels' variance.
    It lowers the confidence, and changes no prediction.

    `within` is the scores' covariance within classes. The matrix is [scores, classes], and the offsets are [classes].
    """
    # Two estimates are blended. The simple one treats the scores as `slope` times the centred labels plus equal noise
    # of the variance `spread`, and so multiplies all scores by one `sharpness`.
    count = len(shares)
    labels = np.eye(len(shares)) - shares
    slope = min((shares * means.diagonal()).sum() / (shares * (1 - shares)).sum(), 1)
    if slope <= 0 or examples < count + 1:  # nothing shows that the scores hold for new examples
        return np.eye(count), log_priors
    variances = np.maximum(within.diagonal(), 0)
    residual = variances.sum() + (shares[:, None] * np.square(means - slope * labels)).sum()
    spread = residual / (count - 1) + MIN_SPREAD * slope * slope
    sharpness = slope / spread

    # The other is a full linear discriminant analysis. `full` is (within + floor)⁻¹ · meansᵀ, [scores, classes], and
    # `trust` in it grows with the examples per class.
    floor = MIN_SPREAD * np.square(means).max(0) + variances * count / examples
    scale = np.sqrt(np.where(floor > 0, floor, 1))[:, None]
    full = RidgeSystem(within / scale / scale.T, means.T / scale).solve(np.ones(1)) / scale
    trust = examples / (examples + EXAMPLES_TO_DISCRIMINATE * count)
    matrix = trust * full + (1 - trust) * sharpness * np.eye(count)
    offsets = (1 - trust) * sharpness * slope * shares - trust * (full * means.T).sum(0) / 2
    # Real scores vary most between the true class and its rivals, which a covariance over all classes dilutes.
    # This correction is empirical (docs/adr/0074).
    temperature = 1 + slope * np.sqrt(count - 2)
    temperature *= 1 + drift * (shares * (1 - shares)).sum() / (count - 1) / spread
    return matrix / temperature, (offsets + log_priors) / temperature
