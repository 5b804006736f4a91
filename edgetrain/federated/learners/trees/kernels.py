"""The loops over a client's examples, in NumPy. `edgetrain.models.runtime.native.trees` computes the same bits in C.

The forest has one *score* for each of the model's outputs. The *plan* says which histograms the server wants for the
leaves of the trees that still grow. An example's *terms* are the integers that it adds to these sums: a 1 for the
count, and then the gradient, the Hessian and the squared gradient of each score. The value of a categorical feature is
its *code*, a whole number. A missing number is NaN.
"""

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.learners.trees.plan import MAX_BINS, Plan
from edgetrain.federated.learners.trees.quantiles import enumerate_repeats


class Kernels:
    """Walks examples through a forest, and adds them to a plan's histograms.

    It relies on the checks of `Forest.read` and `Plan.read`. All arrays are in C order, and `values` are the result of
    `encode_features`, [examples, features]. `is_category` has a flag for each feature.
    """

    def __init__(self, forest: Forest, is_category: Array) -> None:
        self.forest = forest
        self.is_category = is_category

    def walk(self, starts: Array, values: Float32, scores: Float64) -> Array:
        """Add some trees to the `scores` in order, and return the leaves that are reached, [trees, examples].

        `starts` has the trees' roots, or [trees, examples] the node at which each example continues.
        `scores` is [examples, outputs], and is changed in place.
        """
        forest = self.forest
        # `take` indexes the flattened values, so `rows` has each example's offset. A leaf leads to itself, and the loop
        # ends when all examples are in leaves.
        rows = np.arange(len(values)) * values.shape[1]
        nodes = spread_starts(starts, len(values))
        while ((left := forest.left.take(nodes)) != nodes).any():
            value = values.take(rows + forest.feature.take(nodes))
            subset = forest.subset.take(nodes)
            right = np.where(np.isnan(value), forest.missing_right.take(nodes), value > forest.threshold.take(nodes))
            # A split on a category has a row of `subsets`, with a flag for each code that goes right. Row 0 means none.
            has_subset = subset > 0
            right[has_subset] = forest.subsets[subset[has_subset], value[has_subset].astype(np.intp)]
            # The right child directly follows the left one, and `right` is 0 or 1.
            nodes = left + right
        for leaves in nodes:
            scores += forest.value[leaves]
        return nodes

    def add_terms(self, plan: Plan, reached: Array, values: Float32, terms: Int64, sums: Int64) -> None:
        """Add each example's terms to the leaves that it has `reached`, and to their histograms.

        `reached` is [growing trees, examples], as `walk` returns it, and `terms` is [examples, 1 + 3 * outputs].
        `sums` is a flat vector, which is changed in place.
        """
        # Both are views of `sums`: [leaves, terms], and [bins of all histograms, a bin's sums].
        by_leaf, by_bin = plan.divide_sums(sums, len(self.forest.bias))
        # `plan.histograms` counts each leaf's histograms, and `plan.bins` each histogram's bins. These are their
        # offsets.
        first_histogram = plan.histograms.cumsum() - plan.histograms
        first_bin = plan.bins.cumsum() - plan.bins
        # `channels` is [leaves, a bin's sums]: the columns of `terms` that a leaf's bins get. These are the count, and
        # then the gradient and the Hessian of each of its scores.
        channels = np.insert((3 * plan.scores[:, :, None] + [1, 2]).reshape(len(plan.leaves), -1), 0, 0, axis=1)
        # One pass for each growing tree. `leaves` has each example's position among the plan's leaves.
        for leaves in plan.leaves.searchsorted(reached):
            for total, term in zip(by_leaf.T, terms.T, strict=True):
                np.add.at(total, leaves, term)
            # From here on, there is one entry for each pair of an example and a histogram of its leaf.
            rows, within = enumerate_repeats(plan.histograms[leaves])
            histogram = first_histogram[leaves][rows] + within
            feature = plan.feature[histogram]
            first = first_bin[histogram]
            value = values[rows, feature]
            last = first + plan.bins[histogram] - 1
            place = first.copy()
            # A binary search, for all examples at once, for the first bin whose edge the value does not exceed. NaN
            # fails every comparison, and so ends in the last bin.
            for step in (MAX_BINS >> level for level in range(1, MAX_BINS.bit_length())):
                place += step * ~(value <= plan.edges[np.minimum(place + step - 1, last)])
            # A category's bin is its code, which replaces the result of the search.
            coded = self.is_category[feature]
            place[coded] = first[coded] + value[coded].astype(np.intp)
            place = np.minimum(place, last)
            for total, term in zip(by_bin.T, np.take_along_axis(terms, channels[leaves], 1).T, strict=True):
                np.add.at(total, place, term[rows])


def spread_starts(starts: Array, examples: int) -> Array:
    """Return a new array [trees, examples] from a node for each tree, or for each tree and example."""
    nodes = np.empty((len(starts), examples), np.int32)
    nodes[:] = starts[:, None] if starts.ndim == 1 else starts
    return nodes
