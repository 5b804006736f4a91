"""Measure from the histograms whether the residuals still depend on the columns, to keep trees from fitting noise.

Divide pure noise anywhere: the squared difference of both sides' means, in units of its variance, is 1 on average.
Whatever a round's mean has above 1 is added to the *evidence*, which fades slowly. So no rows have to be held out.
Little evidence means much *doubt*, and from version 2 on, trees then split only for large gains (`growing.py`).

A *score* is one of the model's outputs, each with its own gradient and Hessian of the loss. A *histogram* has the sums
of these over one leaf's examples for each *bin*, a range of one column's values. A *division* is a candidate split of a
leaf into two *sides*. The sums are fixed-point integers in steps of 1 / `UNIT`.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float64, Int64
from edgetrain.federated.learners.trees.arithmetic import sum_in_order
from edgetrain.federated.learners.trees.objective import UNIT

#: A run's first evidence, the share that remains after a round, and the evidence at which the doubt is a half.
FIRST_EVIDENCE: Final = 1.0
MEMORY: Final = 0.98
HALF_DOUBT: Final = 2.0
#: The most that a round adds. It keeps the evidence finite if the sums are false.
MAX_EXCESS: Final = 1000.0
#: Version 3's values. One strong column in the first rounds says nothing about later ones, so a round adds little, and
#: what counts is for how many rounds there has been structure.
MEMORY_3: Final = 0.99
MAX_EXCESS_3: Final = 1.0


def measure_excess(side: Int64, whole: Int64, squares: Int64, histogram: Array) -> float:
    """Return by how much some divisions of leaves separate the gradients better than chance.

    Args:
        side: [divisions, 1 + 2 * scores], the sums of one side of each division.
        whole: the same sums for its whole leaf.
        squares: [divisions, scores], the leaf's sums of these gradients' squares.
        histogram: [divisions], the number of each one's histogram. All histograms have the same weight in the mean.
    """
    if not len(histogram):
        return 0.0
    # A row is a count, and then a gradient and a Hessian for each score. So these arrays are [divisions, scores].
    # Adding 1 keeps the divisors above 0.
    hessian = np.maximum(side[:, 2::2], 0) + 1.0
    other = np.maximum(whole[:, 2::2] - side[:, 2::2], 0) + 1.0
    share = hessian / (hessian + other)
    # `difference` is the side's gradient less its expected part of the leaf's. All sums are in steps of 1 / `UNIT`, so
    # its square has one factor `UNIT` more than `squares`.
    difference = side[:, 1::2] - share * whole[:, 1::2]
    variance = float(UNIT) * np.maximum(squares, 1) * share * (1 - share)
    ratios = sum_in_order(difference * difference) / (sum_in_order(variance) + 1)
    counts = np.bincount(histogram)
    means = np.bincount(histogram, ratios)[counts > 0] / counts[counts > 0]
    # `cumsum()[-1]` is a sum in a fixed order, which gives the same bits on every processor.
    return float(np.clip(means.cumsum()[-1] / len(means) - 1, 0, MAX_EXCESS))


def add_evidence(evidence: float, excess: float, version: int) -> float:
    """Return the evidence after a round with this excess, for a `Trees.version` from 2 on."""
    if version == 2:
        return MEMORY * evidence + excess
    return MEMORY_3 * evidence + min(excess, MAX_EXCESS_3)


def measure_noise(by_leaf: Int64) -> Float64:
    """Return what a random split of each leaf gains on average."""
    # A leaf's row is a count, and then the gradient, Hessian and squared gradient of each score. The result is the
    # squared gradients over the Hessians.
    terms = np.maximum(by_leaf, 0).astype(np.float64)
    return np.asarray(UNIT * sum_in_order(terms[:, 3::3]) / (sum_in_order(terms[:, 2::3]) + 1))


def compute_doubt(evidence: float) -> float:
    """Return a number from 0 for much evidence to 1 for none."""
    ratio = evidence / HALF_DOUBT
    return 1 / (1 + ratio * ratio * ratio)
