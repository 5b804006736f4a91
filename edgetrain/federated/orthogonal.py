"""The direction of a step of Muon: a weight matrix's momentum, with all its singular values brought near to one.

K. Jordan et al.: "Muon: An optimizer for hidden layers in neural networks" (2024), with the scale of J.
Liu et al.: "Muon is Scalable for LLM Training" (2025), so that it shares Adam's learning rate. A kernel is a matrix
with one column for each output channel. From X, divided by its Frobenius norm, each iteration computes

    A = X X^T,   X <- a X + (b A + c A A) X

A few directions make up most of a gradient. The result gives the other directions about the same strength, so a network
needs fewer steps.

The strategy FedMuon (`strategies/fedmuon.py`) calls `orthogonalise_momentum` on the server, where a recomputed round
must give the same bits. Central training (`training_jobs/optimizer.py`) does the iterations in TensorFlow, and takes
only the constants and `get_matrix_shape` from here.
"""

from collections.abc import Sequence
from math import prod, sqrt
from typing import Final

import numpy as np

from edgetrain.common.array_types import Float64

#: a, b and c, and the number of iterations.
COEFFICIENTS: Final = (3.4445, -4.775, 2.0315)
ITERATIONS: Final = 4
#: The root mean square of a step with exactly equal singular values, relative to the learning rate:
#: about that of Adam's steps.
STEP_SIZE: Final = 0.3
#: A matrix with fewer rows or columns is left to Adam, like biases and depthwise kernels.
MIN_SIDE: Final = 16
#: The factors of a matrix product are multiples of 1 / GRID, and their rows have norms below 4. Every partial sum is
#: then a multiple of 2^-48 below 2^4, which float64 has exactly, in whichever order a library adds.
GRID: Final = 2.0**24
#: For the Frobenius norm, the entries are rounded up to multiples of 1 / NORM_GRID, and squared as integers.
NORM_GRID: Final = 2.0**16


def get_matrix_shape(shape: Sequence[int]) -> tuple[int, int] | None:
    """Return the rows and columns of a weight that Muon trains, or None for one that Adam trains."""
    # The last axis has the output channels, and all other axes together make the rows.
    sides = (prod(shape[:-1]), shape[-1]) if shape else (1, 1)
    return sides if min(sides) >= MIN_SIDE else None


def orthogonalise_momentum(momentum: Float64) -> Float64:
    """Return Muon's step at the learning rate 1, by Newton-Schulz iterations on `momentum`.

    Both are matrices of the shape that `get_matrix_shape` gives. Every machine gets the same bits.
    """
    # With the shorter side first, X X^T is the smaller of the two possible products.
    if len(momentum) > momentum.shape[1]:
        return orthogonalise_momentum(momentum.T).T
    highest = float(np.abs(momentum).max())
    if not highest:
        return np.zeros(momentum.shape)
    # All entries are now within -1 and 1, so the integers below cannot overflow.
    x = momentum / highest
    # Divide by the Frobenius norm. Its squares are added as integers, so that their order does not matter.
    whole = np.ceil(np.abs(x) * NORM_GRID).astype(np.int64)
    x = _round_to_grid(x * (NORM_GRID / sqrt(int((whole * whole).sum()))))
    a, b, c = COEFFICIENTS
    for _ in range(ITERATIONS):
        square = _round_to_grid(x @ x.T)
        x = _round_to_grid(a * x + _round_to_grid(b * square + c * (square @ square)) @ x)
    # With singular values of 1, the entries' root mean square is 1 / sqrt(columns).
    return x * (STEP_SIZE * sqrt(x.shape[1]))


def _round_to_grid(values: Float64) -> Float64:
    """Round to multiples of 1 / `GRID`, so that matrix products of the results are exact in float64."""
    rounded = values * GRID
    np.rint(rounded, out=rounded)
    rounded *= 1 / GRID
    rounded += 0.0  # without negative zeros
    return rounded
