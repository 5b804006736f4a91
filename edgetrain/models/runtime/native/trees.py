"""Walk a forest and fill its histograms in C.

Boosted trees spend their time in two loops: finding the leaf that each example reaches, and adding its terms to that
leaf's histograms. `Kernels` defines both in NumPy. This subclass packs the same arrays for `source/trees.c`, in the
order of its arguments.

A `Forest` has the nodes of all trees in flat arrays, and a `Plan` lists the leaves of the growing trees with the
histograms to fill for each. `values` are the examples' features [examples, features], and `scores` the model's outputs
so far [examples, outputs]. `terms` is [examples, 1 + 3 * outputs]: a count, and then each output's gradient, Hessian
and squared gradient, as integers. `sums` is the flat vector that becomes the client's update.

C gets bare addresses, so every array must be in C order and have the type that `source/trees.c` declares.
"""

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.learners.trees.kernels import Kernels, spread_starts
from edgetrain.federated.learners.trees.plan import Plan
from edgetrain.models.runtime.native.library import load_library


class NativeKernels(Kernels):
    """Uses NumPy if this machine has no library. Both compute the same bits."""

    def __init__(self, forest: Forest, is_category: Array) -> None:
        """`is_category` has a flag for each feature, which is false for a number."""
        super().__init__(forest, is_category)
        self._library = load_library()
        # C's `Node` is four 32-bit fields, so the threshold's bits are stored as an integer. A split of a category has
        # a row in `subsets` that marks the codes which go right, and its rule is that row's offset. Row 0 is a dummy
        # for the splits of numbers, whose rule is 0 or 1: whether a missing value goes right.
        rules = np.where(forest.subset > 0, forest.subset * forest.subsets.shape[1], forest.missing_right)
        self._nodes = np.stack([forest.feature, forest.threshold.view(np.int32), forest.left, rules], 1, dtype=np.int32)

    def walk(self, starts: Array, values: Float32, scores: Float64) -> Array:
        """Return the leaves [trees, examples] reached from the nodes `starts`, and add their values to `scores`.

        `starts` has each tree's root, or [trees, examples] the node at which each example continues.
        """
        if self._library is None:
            return super().walk(starts, values, scores)
        # C replaces each starting node in this new array by the leaf that is reached.
        reached = spread_starts(starts, len(values))
        # C has a faster loop if no split tests a category and no value is missing. Any NaN makes the minimum NaN.
        is_plain = len(self.forest.subsets) == 1 and not np.isnan(values.min())
        arrays = self._nodes, self.forest.subsets, self.forest.value, values, scores, reached
        self._library.trees_descend(
            *(one.ctypes.data for one in arrays), len(starts), *values.shape, scores.shape[1], is_plain
        )
        return reached

    def add_terms(self, plan: Plan, reached: Array, values: Float32, terms: Int64, sums: Int64) -> None:
        """Add each example's `terms` to the `sums` of the leaves that it has `reached`, and to their histograms."""
        if self._library is None:
            super().add_terms(plan, reached, values, terms, sums)
            return
        # `places` has each leaf's position in the plan, by its node. `firsts` has the first histogram of each such
        # leaf.
        places = np.zeros(len(self._nodes), np.int32)
        outputs = len(self.forest.bias)
        places[plan.leaves] = np.arange(len(plan.leaves))
        firsts = np.append(0, plan.histograms).cumsum(dtype=np.int32)
        # C's `Histogram`: its feature, its first bin among all, its last bin within itself, and whether it is a
        # category.
        fields = plan.feature, plan.bins.cumsum() - plan.bins, plan.bins - 1, self.is_category[plan.feature]
        histograms = np.stack(fields, 1, dtype=np.int32)
        arrays = (
            places,
            firsts,
            histograms,
            plan.edges,
            plan.scores,
            reached,
            values,
            terms,
            np.empty(len(values), np.int32),  # room to sort the rows by leaf
            np.empty(len(self._nodes) + 1, np.int32),  # room for the end of each node's rows in that order
            *plan.divide_sums(sums, outputs),  # two views of `sums`: the part by leaf, and the part by bin
        )
        self._library.trees_add(*(one.ctypes.data for one in arrays), len(reached), *values.shape, outputs)
