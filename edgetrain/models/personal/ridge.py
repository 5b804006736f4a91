"""Ridge regressions on a client's examples, whose penalty is chosen by leaving out one example or source at a time.

The leave-one-out errors need no refitting. With the Gram matrix K and G = K + penalty * I, the dual weights are a =
G^-1 y, and example i's residual when it is left out is a_i / (G^-1)_ii. One eigendecomposition of K gives these for all
penalties and all targets. It is computed for a sample of at most `MAX_SAMPLE` examples. If the examples S of
one source are left out together, their residuals are ((G^-1)_SS)^-1 a_S.

In shapes, n is the number of targets, and *scores* are predicted targets. The `weights` that `Ridge` is created with
are those of the examples; all other weights are the regression's coefficients.
"""

from dataclasses import dataclass
from typing import Final, NamedTuple, Protocol

import numpy as np

from edgetrain.common.array_types import Array, Float64

#: The penalties that are tried, for features whose squares add up to about 1.
PENALTIES: Final = 10.0 ** np.arange(-3, 2.6, 0.5)
#: The most examples that choose the penalty. The time for that grows with their cube.
MAX_SAMPLE: Final = 200
#: With more examples, the weights are found by this many steps of conjugate gradients.
STEPS: Final = 16


class Design(Protocol):
    """The features of a client's examples, as a matrix [examples, features] that need not be stored."""

    def compute_gram(self, rows: Array) -> Float64:
        """Return the inner products of these examples."""
        ...

    def multiply(self, weights: Float64) -> Float64:
        """Return the matrix times `weights` [features, n]."""
        ...

    def project(self, values: Float64) -> Float64:
        """Return the transposed matrix times `values` [examples, n]."""
        ...


@dataclass(frozen=True)
class DenseDesign:
    """Features that are stored."""

    matrix: Float64

    def compute_gram(self, rows: Array) -> Float64:
        """Return the inner products of these examples, [rows, rows]."""
        chosen = self.matrix[rows]
        return chosen @ chosen.T

    def multiply(self, weights: Float64) -> Float64:
        """Return the matrix times `weights` [features, n]."""
        return self.matrix @ weights

    def project(self, values: Float64) -> Float64:
        """Return the transposed matrix times `values` [examples, n]."""
        return self.matrix.T @ values


class Fit(NamedTuple):
    """The `weights` [features, n], and the scores that the examples of `Ridge.sample` get when each is left out."""

    weights: Float64
    left_out: Float64


class Ridge:
    """Fits any targets to the same weighted examples.

    `weights` is [examples], and positive. `repeats` consecutive examples were made from the same data, and count as
    one. `sources` has each example's source, if they have any. `sample` has the rows that choose the penalty.
    """

    def __init__(self, design: Design, weights: Float64, repeats: int = 1, sources: Array | None = None) -> None:
        self._design = design
        # Multiplying features and targets by the roots of the weights makes the weighted regression an ordinary one.
        self._roots = np.sqrt(weights / weights.mean())[:, None]
        self._repeats: float = repeats
        # The sample is spread evenly over the first examples of each group of `repeats`.
        separate = np.arange(0, len(weights), repeats)
        self.sample = separate[
            np.linspace(0, len(separate) - 1, min(len(separate), MAX_SAMPLE)).round().astype(np.intp)
        ]
        roots = self._roots[self.sample]
        values, self._vectors = np.linalg.eigh(roots * design.compute_gram(self.sample) * roots.T)
        #: [penalties, sample]: the eigenvalues of the penalised matrix's inverse, and its diagonal. A Gram matrix has
        #: negative eigenvalues only through rounding, so those count as 0.
        self._inverses = 1 / (np.maximum(values, 0) + PENALTIES[:, None])
        self._diagonals = self._inverses @ np.square(self._vectors).T
        #: For each source with several examples in the sample: their places in it, and their block of the inverse,
        #: [penalties, examples, examples].
        self._blocks: list[tuple[Array, Float64]] = []
        if sources is not None:
            self._group_sample(sources)

    def _group_sample(self, sources: Array) -> None:
        """Prepare to leave out whole sources, unless the sample has only one."""
        _, places, sizes = np.unique(sources[self.sample], return_inverse=True, return_counts=True)
        if len(sizes) < 2:
            return
        for source in np.flatnonzero(sizes > 1):
            members = np.flatnonzero(places == source)
            vectors = self._vectors[members]
            self._blocks.append((members, (vectors * self._inverses[:, None]) @ vectors.T))
        # A source has `ratio` times as many examples as in the sample. If they are all alike, they need a penalty that
        # is as many times as large, and if they are independent, the same one. The root lies in between.
        ratio = len(sources) / len(np.unique(sources)) / sizes.mean()
        self._repeats = max(self._repeats, np.sqrt(ratio))

    def fit(self, targets: Float64, *, is_joint: bool) -> Fit:
        """Return the regression of `targets` [examples, n]. If it `is_joint`, they share a penalty."""
        penalties, duals, left_out = self._solve_sample(targets, is_joint=is_joint)
        # If the sample has all examples, its dual weights give the exact solution.
        if len(self.sample) == len(targets):
            return Fit(self._design.project(self._roots * duals), left_out)
        # The sample has counted each group of `repeats` once, so all examples need a penalty that is as many times as
        # large.
        return Fit(self._iterate(self._roots * targets, self._repeats * penalties), left_out)

    def leave_out(self, targets: Float64, *, is_joint: bool) -> Float64:
        """Return only the `left_out` scores of `fit`, which is quicker."""
        return self._solve_sample(targets, is_joint=is_joint)[2]

    def _solve_sample(self, targets: Float64, *, is_joint: bool) -> tuple[Float64, Float64, Float64]:
        """Return each target's best penalty, and with it the sample's dual weights and its scores when left out."""
        columns = np.arange(targets.shape[1])
        weighted = (self._roots * targets)[self.sample]
        # `duals` and `residuals` are [penalties, sample, targets], and `errors` is [penalties, targets].
        duals = self._vectors @ (self._inverses[:, :, None] * (self._vectors.T @ weighted))
        residuals = duals / self._diagonals[:, :, None]
        for members, block in self._blocks:
            residuals[:, members] = np.linalg.solve(block, duals[:, members])
        errors = np.square(residuals).sum(1)
        best = np.full(len(columns), errors.sum(1).argmin()) if is_joint else errors.argmin(0)
        # Indexing takes each target at its own best penalty, and gives [targets, sample].
        left_out = targets[self.sample] - residuals[best, :, columns].T / self._roots[self.sample]
        return PENALTIES[best], duals[best, :, columns].T, left_out

    def _iterate(self, weighted: Float64, penalties: Float64) -> Float64:
        """Return the weights [features, n] that fit all examples, by conjugate gradients on the normal equations.

        `weighted` are the targets times the roots, [examples, n], and `penalties` is [n].
        """
        # `gradient` is the residual of the normal equations, and so points downhill.
        gradient = self._design.project(self._roots * weighted)
        weights = np.zeros_like(gradient)
        direction = gradient.copy()
        squared_norm = np.square(gradient).sum(0)
        # This prevents a division by 0 for a target that is already solved.
        tiny = 1e-24 * squared_norm + 1e-300
        for _ in range(STEPS):
            product = self._design.project(np.square(self._roots) * self._design.multiply(direction))
            product += penalties * direction
            step = squared_norm / ((direction * product).sum(0) + tiny)
            weights += step * direction
            gradient -= step * product
            previous = squared_norm
            squared_norm = np.square(gradient).sum(0)
            direction = gradient + squared_norm / (previous + tiny) * direction
        return weights
