"""Plan the next round of boosted trees: choose the leaves, scores, features and thresholds that get histograms.

An update has a fixed number of sums, the *room*, which is usually too small for all of them. So it is spent on the
leaves with the most *promise*, the loss that a split might remove, and with a preference for features and thresholds
that have gained before. All draws follow from the run's seed and the round, so the plan can be recomputed.

A feature's *candidates* are the thresholds that `quantiles.py` has found for it. The *flat* candidates are those of all
features in one array.

A forest has one *score*, or output, for each class or label. A leaf's *potential* is the loss that a split might remove
for each score, and its promise is their sum. A *histogram* belongs to one leaf and one feature, and its *cuts* are the
thresholds between its bins. A *gap* is a missing value. The last `depth` trees are *growing*: each gets one more level
in each round.

The forest's arrays have an entry for each node. A node's children are `left` and `left` + 1, and a leaf's `left` is the
leaf itself. `MAX_FLOAT` stands for "no threshold". `compute_log`, `draw_uniform` and `sum_in_order` replace NumPy's
functions, because the plan must have the same bits on every processor.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32
from edgetrain.contracts.learners import Trees
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.trees.arithmetic import compute_log, draw_uniform, sum_in_order
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.growing import Growth
from edgetrain.federated.learners.trees.plan import MAX_BINS, MAX_SCORES, Plan, count_channels, count_terms, list_leaves
from edgetrain.federated.learners.trees.quantiles import enumerate_repeats, to_ranks

#: The most leaves that a tree splits in a round.
MAX_SPLITS: Final = 32
#: If room is short, the limit on a numeric histogram's bins is lowered to this before histograms are dropped.
MIN_BINS: Final = 6
#: The weight of earlier gains, relative to chance, in the choice of features and of thresholds.
FEATURE_FOCUS = 1.0
THRESHOLD_FOCUS = 0.5
#: The number of the forest's last splits whose gains attract new thresholds.
RECENT_SPLITS: Final = 1000


def count_leaves(depth: int) -> tuple[int, int]:
    """Return the most leaves of all growing trees, and the most of them that get histograms."""
    # One tree of each age grows at a time. With each level, up to `MAX_SPLITS` of a tree's leaves become two.
    leaves = [1]
    for _ in range(depth - 1):
        leaves.append(leaves[-1] + min(leaves[-1], MAX_SPLITS))
    return sum(leaves), sum(min(count, MAX_SPLITS) for count in leaves)


@dataclass(frozen=True)
class Planner:
    """Plans one round. `step` has its number and the run's seed.

    `candidates` is [features, most candidates]. Each row rises, and is padded with `MAX_FLOAT`.
    """

    settings: Trees
    features: Sequence[Feature]
    candidates: Float32
    step: Step

    def plan(self, growth: Growth, room: int, new_trees: int) -> tuple[Forest, Plan]:
        """Return the forest with `new_trees` further roots, and a plan of at most `room` sums.

        `growth` has the forest after the last splits, its `potential` [nodes, scores], and in `overall` [scores] the
        potential of a new root.
        """
        forest, _ = growth.forest.add_leaves(len(growth.forest.roots) + np.arange(new_trees))
        leaves = list_leaves(forest, self.settings.depth)
        outputs = len(forest.bias)
        potential = np.concatenate([growth.potential, np.tile(growth.overall, (new_trees, 1))])[leaves]
        # A leaf's histograms have room for only `MAX_SCORES` scores, which are drawn by their squared potential.
        scores = self._draw_order("scores", potential * potential)[:, :MAX_SCORES]
        promise = sum_in_order(potential)
        trees = forest.find_trees(leaves)
        # Each leaf's rank by promise within its own tree.
        ranks = np.argsort(np.lexsort((-promise, trees))) - trees.searchsorted(trees)
        chosen = np.flatnonzero((ranks < MAX_SPLITS) & (promise > 0))
        # Each growing leaf takes `count_terms` sums for its totals, and each bin takes `count_channels`.
        max_bins = (room - len(leaves) * count_terms(outputs)) // count_channels(outputs)
        owner, feature, bins, edges = self._choose_histograms(forest, leaves[chosen], promise[chosen], max_bins)
        histograms = np.bincount(chosen[owner], minlength=len(leaves))
        # Of the growing trees, the oldest has one round left, and the newest `depth`.
        return forest, Plan(np.arange(self.settings.depth) + 1, leaves, scores, histograms, feature, bins, edges)

    def _choose_histograms(
        self, forest: Forest, leaves: Array, promise: Array, max_bins: int
    ) -> tuple[Array, Array, Array, Float32]:
        """Return each histogram's position in `leaves`, its feature and its number of bins, and all bins' edges."""
        # `categories` is 0 for a numeric feature. `mark` is the input that flags its gaps, or -1 if it has none.
        categories = np.array([one.categories for one in self.features])
        has_gaps = np.array([one.mark >= 0 for one in self.features])
        low, high = self._find_ranges(forest, leaves)
        # `is_useful` [leaves, features] says whether a feature could still split a leaf. `weights` [features] are the
        # chances of being drawn: 1, and more in proportion to the root of the feature's gains so far.
        is_useful = (high > low) | has_gaps | (categories > 0)
        gains = np.sqrt(np.bincount(forest.feature, forest.gain, len(categories)))
        weights = 1 + FEATURE_FOCUS * len(gains) * gains / (gains.cumsum()[-1] or 1)
        # Each leaf gets `column_share` of its useful features. From here on, the arrays have one entry for each
        # histogram: `owner` is its leaf, and `rank` its position in that leaf's draw.
        owner, rank = enumerate_repeats(np.ceil(self.settings.column_share * is_useful.sum(1)).astype(np.int64))
        feature = self._draw_order("features", is_useful * weights)[owner, rank]
        low = low[owner, feature]
        high = high[owner, feature]
        categories = categories[feature]
        has_gaps = has_gaps[feature]
        available = np.maximum(high - low, 0)
        # If room is short, there are first fewer bins, and then fewer features,
        # most of all in leaves that promise little.
        for size in range(MAX_BINS, MIN_BINS - 1, -1):
            cuts = np.minimum(available, size - 1 - has_gaps)
            # A numeric feature has one more bin than cuts, and another for gaps. A categorical one has a bin for each
            # category, one for unknown values, and one for gaps.
            bins = np.where(categories > 0, categories + 2, cuts + 1 + has_gaps)
            if bins.sum() <= max_bins:
                break
        # Histograms are kept in this order until the room is full. A leaf thus keeps a number of them in proportion to
        # the root of its promise.
        order = np.argsort((rank + 1) / np.sqrt(promise[owner]), kind="stable")
        kept = np.sort(order[bins[order].cumsum() <= max_bins])
        # `edges` has one entry for each bin. A histogram's first bins end at its cuts, and the others have no
        # threshold.
        edges = np.full(bins[kept].sum(), MAX_FLOAT, np.float32)
        histogram, within = enumerate_repeats(bins[kept])
        edges[within < cuts[kept][histogram]] = self._draw_thresholds(forest, low[kept], high[kept], cuts[kept])
        return owner[kept], feature[kept], bins[kept], edges

    def _find_ranges(self, forest: Forest, leaves: Array) -> tuple[Array, Array]:
        """Return the range of flat candidates at which each leaf can still be split, as its low and its high ends.

        Both are [leaves, features], and the high ends are exclusive. The thresholds of a leaf's ancestors have ruled
        out the other candidates.
        """
        begins = np.arange(0, self.candidates.size, self.candidates.shape[1])
        low, high = (np.tile(one, (len(leaves), 1)) for one in (begins, begins + self._candidate_counts))
        inner = np.flatnonzero(forest.left != np.arange(len(forest.left)))
        parents = np.full(len(forest.left) + 1, -1)  # the extra entry makes -1 its own parent
        parents[forest.left[inner]] = parents[forest.left[inner] + 1] = inner
        levels = [leaves]
        while levels[-1].max(initial=-1) >= 0:
            levels.append(parents.take(levels[-1]))
        # `paths` is [levels, leaves]: each leaf, then its ancestors, and -1 beyond the root. Going left at an ancestor
        # lowers the leaf's `high` for that ancestor's feature, and going right raises its `low`.
        paths = np.array(levels)
        level, rows = (paths[1:] >= 0).nonzero()
        ancestors = paths[level + 1, rows]
        is_left = forest.left[ancestors] == paths[level, rows]
        # Many leaves share an ancestor, so each ancestor's threshold is located only once. `cells` are positions in the
        # flattened `low` and `high`.
        distinct = np.bincount(ancestors).nonzero()[0]
        by_node = np.zeros(len(forest.left), np.int64)
        by_node[distinct] = self._locate(forest, distinct)
        places = by_node[ancestors]
        cells = rows * len(begins) + forest.feature[ancestors]
        np.minimum.at(high.reshape(-1), cells[is_left], places[is_left])
        np.maximum.at(low.reshape(-1), cells[~is_left], places[~is_left] + 1)
        return low, high

    def _locate(self, forest: Forest, nodes: Array) -> Array:
        """Return the position among the flat candidates of the first that is not below each node's threshold."""
        keys = _join_keys(forest.feature[nodes], forest.threshold[nodes])
        return np.asarray(self._flat_candidates.searchsorted(keys))

    @cached_property
    def _candidate_counts(self) -> Array:
        """Return the number of each feature's candidates."""
        return np.asarray((self.candidates < MAX_FLOAT).sum(1))

    @cached_property
    def _flat_candidates(self) -> Array:
        """Return the candidates of all features as one sorted array, so that one `searchsorted` serves them all."""
        return _join_keys(np.arange(len(self.candidates))[:, None], self.candidates).ravel()

    def _draw_thresholds(self, forest: Forest, low: Array, high: Array, cuts: Array) -> Float32:
        """Return `cuts` rising candidates of each range, all in one array. The three arrays are [histograms].

        They are evenly spaced from a random start, but denser around recent splits.
        """
        recent = np.flatnonzero(forest.threshold < MAX_FLOAT)[-RECENT_SPLITS:]
        gains: Array = np.bincount(self._locate(forest, recent), forest.gain[recent], self.candidates.size).reshape(
            self.candidates.shape
        )
        # `gains` is [features, candidates]. It is smoothed with the weights 1, 2, 1, so that neighbours profit, too.
        padded = np.zeros((len(gains), gains.shape[1] + 2))
        padded[:, 1:-1] = gains
        gains = padded[:, :-2] + 2.0 * gains + padded[:, 2:]
        shares = gains / np.maximum(gains.cumsum(1)[:, -1:], 1e-300)
        # `below` is the running total of the flat candidates' weights. The cuts are evenly spaced in it.
        below = np.append(0, (1 + THRESHOLD_FOCUS * shares * self._candidate_counts[:, None]).cumsum())
        # From here on, there is an entry for each cut.
        owner, within = enumerate_repeats(cuts)
        fraction = (within + draw_uniform(self.step, "thresholds", len(cuts)).repeat(cuts)) / cuts.repeat(cuts)
        places = below.searchsorted(below[low].repeat(cuts) + fraction * (below[high] - below[low]).repeat(cuts)) - 1
        # A histogram's places must be distinct and within its range. They are if `places - within` never falls, which
        # the running maximum ensures. The offsets `apart` keep that maximum from carrying over to the next histogram.
        apart = owner * self.candidates.size
        starts = np.minimum(np.maximum(places - within, low.repeat(cuts)), (high - cuts).repeat(cuts))
        starts = np.maximum.accumulate(starts + apart) - apart
        return np.asarray(self.candidates.take(starts + within))

    def _draw_order(self, purpose: str, weights: Array) -> Array:
        """Return each row's positions as drawn without replacement, with chances in proportion to the weights."""
        if weights.shape[1] == 1:
            return np.zeros(weights.shape, np.intp)
        # Efraimidis and Spirakis (2006): sorting by weight / log(uniform) is such a draw. The logarithm is negative,
        # and 1e-9 keeps it so if it is rounded to 0. Positions with a weight of 0 therefore come last.
        return np.argsort(
            weights / (compute_log(draw_uniform(self.step, purpose, *weights.shape)) - 1e-9), axis=1, kind="stable"
        )


def _join_keys(feature: Array, threshold: Float32) -> Array:
    """Return integers that are ordered by the feature, and then by the threshold."""
    return np.asarray((feature.astype(np.int64) << 32) + to_ranks(threshold))
