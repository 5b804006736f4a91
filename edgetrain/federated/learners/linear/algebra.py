"""Linear algebra from elementwise operations, which give the same bits on every processor.

BLAS and LAPACK add in an order that depends on the processor, so `edgetrain verify` could not recompute a model that
they had solved. `spectral.py` has the faster solver for models that are never published.

The server uses this to fit models to the clients' sums. `fitting.py` solves ridge regressions with `RidgeSystem`, and
the trees' linear start and regressions use `invert`.
"""

from functools import lru_cache
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64

#: The number of rows that `_reflect_both_sides` changes at once, so that they stay in the processor's cache.
BLOCK: Final = 16
#: Numbers below this fraction of a matrix's scale count as rounding noise. The scale is the largest entry in `invert`,
#: and the trace in `RidgeSystem`.
NOISE: Final = 1e-11


def multiply(left: Float64, right: Float64) -> Float64:
    """Return `left.T @ right`: [n, a] and [n, b] give [a, b]."""
    total = np.zeros((left.shape[1], right.shape[1]))
    # The outer products are added row by row, in a fixed order.
    for one, other in zip(left, right, strict=True):
        total += one[:, None] * other
    return total


def invert(matrix: Float64) -> Float64 | None:
    """Invert a symmetric matrix by Gauss-Jordan elimination. Return None if it is not clearly positive definite."""
    swept = matrix.copy()
    least = NOISE * np.abs(matrix).max()
    for pivot, row in enumerate(swept):
        # A pivot that is only rounding noise, or an entry far larger than any of the matrix, shows that the elimination
        # has failed.
        if not row[pivot] > least or np.abs(row).max() > least / NOISE**2:
            return None
        sweep(swept, pivot)
    return -swept


def sweep(matrix: Float64, pivot: int) -> None:
    """Apply the sweep operator to a symmetric matrix, in place. Sweeping all pivots gives the negative inverse.

    After some sweeps, each other row has the coefficients of its regression on the swept ones, and on the diagonal its
    remaining sum of squares.
    """
    row = matrix[pivot].copy()
    scaled = row / row[pivot]
    matrix -= scaled[:, None] * row
    matrix[pivot] = matrix[:, pivot] = scaled
    matrix[pivot, pivot] = -1 / row[pivot]


class RidgeSystem:
    """The equations (matrix + penalty · I) x = right, for a positive semi-definite matrix.

    Householder reflections make the matrix tridiagonal once. After that, each penalty takes only linear time.
    `matrix` is [n, n]. `right` and x are [n, columns], with one column for each target of the regression.
    """

    def __init__(self, matrix: Float64, right: Float64) -> None:
        self._diagonal, self._beside, self._normals = _make_tridiagonal(
            np.asarray(matrix, float).tobytes(), len(matrix)
        )
        self._right = right.copy()
        for normal in self._normals:
            _reflect(self._right[len(right) - len(normal) :], normal)

    def measure_fits(self, penalties: Float64) -> tuple[Float64, Float64]:
        """Return the degrees of freedom, [penalties, 1], and how much x lowers the squared error, [penalties, columns].

        Elimination gives right · x and the determinant. Their derivatives by the penalty (the `slope` variables) give
        |x|² and the inverse's trace.
        """
        penalty = penalties[:, None]
        pivot = np.ones_like(penalty)
        pivot_slope = np.zeros_like(penalty)
        freedom = np.zeros_like(penalty)
        row, row_slope, explained = np.zeros((3, len(penalty), self._right.shape[1]))
        # One pass eliminates the tridiagonal system for all penalties at once. `row` is the current row of `right`
        # after the elimination. Then right · x is the sum of row² / pivot, and |x|² is minus its derivative.
        # The trace of the inverse is the derivative of log(determinant), which is the sum of pivot_slope / pivot.
        # `freedom` is the trace of matrix / (matrix + penalty), and `explained` is right · x + penalty · |x|².
        # `_beside` has one more entry than the other two arrays.
        for diagonal, beside, right in zip(self._diagonal, self._beside, self._right, strict=False):
            factor = beside / pivot
            row, row_slope = right - factor * row, factor * (row * pivot_slope / pivot - row_slope)
            # A pivot is never below the penalty, except by rounding, which `maximum` undoes.
            pivot = penalty + np.maximum(diagonal - factor * beside, 0)
            pivot_slope = 1 + factor * factor * pivot_slope
            freedom += 1 - penalty * pivot_slope / pivot
            explained += row / pivot * (row + penalty * (row * pivot_slope / pivot - 2 * row_slope))
        return freedom, explained

    def solve(self, penalties: Float64) -> Float64:
        """Return x, with one penalty for each column or for all."""
        size = len(self._right)
        # The additional row, with x = 0 and the pivot 1, serves as both the row before the first (index -1) and the one
        # after the last.
        x = np.vstack([self._right, np.zeros(self._right.shape[1])])
        pivots = np.ones_like(x)
        # Thomas's algorithm for a tridiagonal matrix: eliminate downwards, substitute upwards.
        # The reflections are then undone.
        for index in range(size):
            factor = self._beside[index] / pivots[index - 1]
            x[index] -= factor * x[index - 1]
            pivots[index] = penalties + np.maximum(self._diagonal[index] - factor * self._beside[index], 0)
        for index in reversed(range(size)):
            x[index] = (x[index] - self._beside[index + 1] * x[index + 1]) / pivots[index]
        for normal in reversed(self._normals):
            _reflect(x[size - len(normal) : size], normal)
        return x[:size]


# The rounds that refine a layer mostly have the same matrix.
@lru_cache(maxsize=1)
def _make_tridiagonal(matrix: bytes, size: int) -> tuple[Float64, Float64, list[Float64]]:
    """Return a tridiagonal matrix's diagonal, the entries beside it, and the normal vector of each reflection.

    `beside[i]` joins the rows i - 1 and i, and is 0 at both ends. A reflection applies to the last `len(normal)` rows.
    """
    # `rest` is the lower right part of the matrix that is not tridiagonal yet.
    rest = np.frombuffer(matrix).reshape(size, size).copy()
    diagonal = np.zeros(size)
    beside = np.zeros(size + 1)
    normals: list[Float64] = []
    noise = NOISE * rest.diagonal().sum()
    # Few examples give a matrix of low rank. The loop then ends early, and the remaining entries count as 0.
    while len(rest) and rest.diagonal().sum() > noise:
        index = len(normals)
        diagonal[index] = rest[0, 0]
        # Each step reflects the first row's entries right of the diagonal, so that only the first of them remains.
        # The sign of that entry is chosen so that the subtraction below does not cancel, and `normal` is scaled to
        # a squared length of 2 (see `_reflect`).
        normal = rest[0, 1:].copy()
        rest = rest[1:, 1:]
        if length := np.sqrt((normal * normal).sum()):
            beside[index + 1] = -np.copysign(length, normal[0])
            normal[0] -= beside[index + 1]
            normal /= np.sqrt(length * abs(normal[0]))
            _reflect_both_sides(rest, normal)
        normals.append(normal)
    return diagonal, beside, normals


def _reflect(columns: Float64, normal: Float64) -> None:
    """Multiply `columns` in place by I - normal · normalᵀ.

    If `normal` has the squared length 2, that is a Householder reflection, which is its own inverse. A `normal` of
    zeros changes nothing.
    """
    columns -= normal[:, None] * (normal[:, None] * columns).sum(0)


def _reflect_both_sides(upper: Float64, normal: Float64) -> None:
    """Reflect a symmetric matrix's rows and columns. Only its upper triangle is read, and valid afterwards."""
    # The first loop computes `image` = matrix · normal from the upper triangle, and so counts the diagonal twice. After
    # the corrections, the reflected matrix is matrix - normal · imageᵀ - image · normalᵀ.
    image = np.zeros(len(upper))
    starts = range(0, len(upper), BLOCK)
    mask = np.triu(np.ones((BLOCK, BLOCK)))
    for start in starts:
        rows = upper[start : start + BLOCK, start:]
        # This clears the outdated entries below the diagonal, so that the sums over whole rows can include them.
        rows[:, :BLOCK] *= mask[: len(rows), : len(rows)]
        image[start : start + BLOCK] += (rows * normal[start:]).sum(1)
        image[start:] += (rows * normal[start : start + BLOCK, None]).sum(0)
    image -= upper.diagonal() * normal
    image -= (image * normal).sum() / 2 * normal
    for start in starts:
        change = normal[start : start + BLOCK, None] * image[start:]
        change += image[start : start + BLOCK, None] * normal[start:]
        upper[start : start + BLOCK, start:] -= change
