"""The server's side of a round of boosted trees: turn the summed histograms into splits and leaf values.

As in XGBoost, a leaf's best value is Newton's step -G / (H + l2), from the sums G and H of its examples' gradients and
Hessians, and a split's *gain* is the loss that separate steps for its two sides remove. Here several trees grow at
once, one level in each round, so they share that step (docs/adr/0076). A split's *merit* is its gain, less what chance
alone would give.

The sums have the layout of `plan.py`. A leaf's row is its count, and then the gradient, Hessian and squared gradient of
each score: `[1::3]`, `[2::3]` and `[3::3]`. A bin's row has no squares: `[1::2]` and `[2::2]`.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts.learners import Trees
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.trees.arithmetic import draw_uniform, sum_in_order, to_float32
from edgetrain.federated.learners.trees.evidence import MEMORY, compute_doubt, measure_excess, measure_noise
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.objective import UNIT
from edgetrain.federated.learners.trees.plan import Plan
from edgetrain.federated.learners.trees.quantiles import enumerate_repeats

#: The largest step of a logit. Newton's step overshoots if a class is rare or was thought impossible.
MAX_LOGIT_STEP: Final = 4.0
#: The average examples that are added to a category when categories are ordered.
CATEGORY_SMOOTHING: Final = 10.0
#: What each further category adds to `min_gain`: the best of many subsets gains more by chance than a threshold does.
CATEGORY_COST: Final = 0.5
#: After the fast rounds, the rate falls towards a half for a small table,
#: and towards a tenth if the labels are mere noise.
FAST_ROUNDS = 4
SMALL_TABLE = 1000
NOISE_BRAKE = 0.9
#: The default of `min_examples`, and the leaves for which a small table gets a lower one, down to `min_group`.
MIN_EXAMPLES = 15
MIN_LEAVES = 20
#: The most that chance takes from a histogram's gains, so that trees which grow together differ.
RANDOMNESS: Final = 0.5
#: What remains of a leaf's potential after its histograms have shown no split.
AFTER_FAILURE: Final = 0.25
#: Version 2 smooths categories more. Each costs what the best subset gains by chance, 2/π,
#: however much the trees have explained.
CATEGORY_SMOOTHING_2: Final = 30.0
CATEGORY_COST_2: Final = 0.65
#: What full doubt adds to `min_gain`: a little more than the best of a leaf's thresholds gains by chance.
DOUBT_COST: Final = 10.0
#: Until this round, and while the doubt is low, roots split without a gain. Two columns may matter only together.
EXPLORING_ROUNDS: Final = 12
LOW_DOUBT: Final = 0.5
#: Such a split divides at most this many categories beyond two. The best subset of more would fit their noise.
MAX_EXPLORED_FREEDOM: Final = 10


@dataclass(frozen=True)
class Newton:
    """Regularised steps for sums of gradients and Hessians, in the sums' units."""

    l2: float
    max_step: float

    def compute_steps(self, gradient: Array, hessian: Array) -> Float64:
        """Return the changes of the scores that minimise the loss's quadratic approximation."""
        return np.asarray(-np.clip(gradient / (np.maximum(hessian, 0) + self.l2), -self.max_step, self.max_step))

    def compute_gains(self, channels: Array) -> Float64:
        """Return twice the reduction of the loss by these steps, for sums like a bin's."""
        gradient = channels[..., 1::2].astype(np.float64)
        hessian = np.maximum(channels[..., 2::2], 0)
        steps = self.compute_steps(gradient, hessian)
        return sum_in_order(-steps * (2 * gradient + (hessian + self.l2) * steps))


class Splits(NamedTuple):
    """The chosen splits, of the plan's leaves at the positions `leaf`.

    `sides` has the sums of both children, and `codes` marks the categories that go right.
    """

    leaf: Array
    feature: Array
    threshold: Float32
    missing_right: Array
    codes: Array
    gain: Float64
    sides: Int64


class Growth(NamedTuple):
    """A forest, and the loss that a split might remove for each node and score. `overall` is that of a new root."""

    forest: Forest
    potential: Float64
    overall: Float64
    evidence: float | None = None


@dataclass(frozen=True)
class Grower:
    """The server's step in one round. `unexplained` is the share of the labels' variance that earlier rounds have left.

    `evidence` is that of the earlier rounds (evidence.py), or None for trees of version 1.
    """

    settings: Trees
    features: Sequence[Feature]
    has_numbers: bool
    unexplained: float
    step: Step
    evidence: float | None = None

    def grow(self, forest: Forest, plan: Plan, total: Int64, scale: Float32) -> Growth:
        """Return the forest after a round whose gradients were divided by `scale`."""
        # The phases: choose the regularisation, find the splits, compute the steps of the leaves and of their new
        # children, write both into a larger forest, and estimate each leaf's potential for the next plan.
        by_leaf, by_bin = plan.divide_sums(total, len(scale))
        # Every example is in one leaf of each growing tree, so this is the row of all examples together.
        overall = np.maximum(by_leaf.sum(0) / len(plan.rounds_left), 1)
        # What a random split gains on average. It falls as the model fits, and so does the regularisation.
        noise = UNIT * float(sum_in_order(overall[3::3]) / sum_in_order(overall[2::3]))
        newton = (
            Newton(self.settings.l2 * UNIT + 1, np.inf)
            if self.has_numbers
            else Newton(self.settings.l2 * noise + 1, MAX_LOGIT_STEP)
        )
        min_examples = self.settings.min_examples or min(
            MIN_EXAMPLES, max(overall[0] // MIN_LEAVES, self.step.min_group)
        )
        splits, evidence = self._find_splits(
            plan, by_leaf, by_bin, newton, noise, min_examples, forest.subsets.shape[1]
        )

        # All growing trees see the same gradients, so they share one step. Deeper ones get more of it.
        trees = forest.find_trees(plan.leaves)
        ages = np.square(np.minimum(self.settings.depth + 1 - plan.rounds_left, self.step.round - 1))
        # `share` is [leaves, 1]. The growing trees are the forest's last, so they are indexed from the end.
        share = (ages / ages.sum())[trees - len(forest.roots), None]
        rate = self._choose_rate(overall[0]) * share * scale
        steps = newton.compute_steps(by_leaf[:, 1::3], by_leaf[:, 2::3])
        # If clients are missing, a leaf may have so few examples that its step would show their labels.
        steps *= by_leaf[:, :1] >= min(min_examples, self.step.min_group)
        # `parent` and `sides` have a row for each new child, the left one first. The histograms cover only some scores,
        # and for the others a child keeps its parent's step.
        parent = np.repeat(splits.leaf, 2)
        sides = splits.sides.reshape(-1, by_bin.shape[1])
        child_steps = steps[parent]
        np.put_along_axis(child_steps, plan.scores[parent], newton.compute_steps(sides[:, 1::2], sides[:, 2::2]), 1)
        # The other trees seldom make the same split, so its effect counts almost twice.
        child_steps += (1 - share[parent]) * (child_steps - steps[parent])

        grown, places = forest.add_leaves(trees[parent])
        leaves = places[plan.leaves]
        children = places[len(forest.left) :]
        before = forest.value[plan.leaves]
        grown.value[leaves] = to_float32(before + rate * steps)
        grown.value[children] = to_float32(before[parent] + rate[parent] * child_steps)
        # The forest stores gains per example, and in units of the labels' deviation, so that rounds can be compared.
        relative = scale.astype(np.float64) / forest.deviation
        gain = splits.gain * (sum_in_order(relative * relative) / len(scale) / UNIT / overall[0])
        grown = _write_splits(grown, leaves[splits.leaf], children[::2], splits._replace(gain=gain))

        potential = np.zeros(grown.value.shape)
        potential[leaves], potential[children] = _estimate_potential(plan, by_leaf, parent, sides, 2 * min_examples)
        return Growth(grown, potential, overall[3::3], evidence)

    def _choose_rate(self, examples: float) -> float:
        """Return the round's learning rate. It starts high, so that a few rounds give a usable model."""
        early = min(1, FAST_ROUNDS / self.step.round)
        size = examples / (examples + SMALL_TABLE)
        return (
            self.settings.learning_rate
            * (size + (1 - size) * early * early)
            * (1 - NOISE_BRAKE * self.unexplained * (1 - early))
        )

    def _find_splits(
        self, plan: Plan, by_leaf: Int64, by_bin: Int64, newton: Newton, noise: float, min_examples: float, codes: int
    ) -> tuple[Splits, float | None]:
        """Return the best split of each leaf that has one whose gain stands out from the `noise`, and the new evidence.

        All histograms are searched at once, in flat arrays with one entry for each bin. A candidate split is a cut
        after a bin, and `left` and `right` are the sums on its two sides.
        """
        # For each bin: its histogram, its position within that, its leaf and feature, and the first and last bin of its
        # histogram.
        histogram, within = enumerate_repeats(plan.bins)
        leaf = enumerate_repeats(plan.histograms)[0][histogram]
        feature = plan.feature[histogram]
        first = np.arange(len(within)) - within
        last = first + plan.bins[histogram] - 1
        is_category = np.array([one.categories > 0 for one in self.features])[feature]
        has_gaps = np.array([one.mark >= 0 for one in self.features])[feature] & ~is_category

        begins = plan.bins.cumsum() - plan.bins
        totals = np.add.reduceat(by_bin, begins) if len(begins) else by_bin
        whole = totals.take(histogram, 0)
        order = self._order_bins(by_bin, whole, histogram, np.flatnonzero(is_category))
        # One running sum over all bins, less the totals of the histograms before each bin's own.
        left = by_bin.take(order, 0).cumsum(0) - (totals.cumsum(0) - totals).take(histogram, 0)
        # Missing numbers are in the last bin, and so on the right. They are also tried on the left.
        has_missing = has_gaps & (by_bin[:, 0].take(last) > 0)
        turned = np.flatnonzero(has_missing & (plan.edges < MAX_FLOAT))
        # `place` has the bin of each candidate: first every bin once, and then the `turned` ones with gaps on the left.
        place = np.append(np.arange(len(within)), turned)
        left = np.concatenate([left, left[turned] + by_bin[last[turned]]])
        right = whole.take(place, 0) - left
        gain = newton.compute_gains(left) + newton.compute_gains(right) - newton.compute_gains(totals)[histogram[place]]
        filled = np.bincount(histogram[by_bin[:, 0] > 0], minlength=len(begins))
        # `freedom` is a histogram's number of occupied categories beyond two, and 0 for numbers.
        freedom = is_category * np.maximum(filled[histogram] - 2, 0)
        if self.evidence is None:
            evidence = None
            merit = gain - noise * self.unexplained * (self.settings.min_gain + CATEGORY_COST * freedom[place])
        else:
            # The order of categories was chosen by the gradients, so only single ones are a fair test.
            side = np.where(is_category[:, None], by_bin, left[: len(within)])
            fair = np.flatnonzero(np.minimum(side[:, 0], whole[:, 0] - side[:, 0]) >= min_examples)
            squares = np.take_along_axis(by_leaf[:, 3::3], plan.scores, 1).take(leaf[fair], 0)
            excess = measure_excess(side.take(fair, 0), whole.take(fair, 0), squares, histogram[fair])
            evidence = MEMORY * self.evidence + excess
            merit = self._compute_merits(by_leaf, noise, compute_doubt(evidence), leaf[place], gain, freedom[place])
        allowed = np.flatnonzero((merit > 0) & (np.minimum(left[:, 0], right[:, 0]) >= min_examples))
        merit *= 1 - RANDOMNESS * draw_uniform(self.step, "splits", len(plan.bins))[histogram[place]]
        best = allowed[_find_largest(merit[allowed], leaf[place[allowed]], len(by_leaf))]

        # Gaps and categories that a leaf has not seen go with the majority.
        cut = place[best]
        right_is_larger = right[best, 0] > left[best, 0]
        # `bins` and `goes_right` are [splits, codes]. A category goes right if it comes after the cut in `order`.
        bins = np.minimum(first[cut, None] + np.arange(codes), last[cut, None])
        goes_right = np.where(by_bin[bins, 0] > 0, np.argsort(order)[bins] > cut[:, None], right_is_larger[:, None])
        splits = Splits(
            leaf[cut],
            feature[cut],
            plan.edges[cut],
            # This is `missing_right`. A candidate beyond the first `len(within)` is a turned one, whose gaps go left.
            np.where(has_missing[cut], best < len(within), right_is_larger) & ~is_category[cut],
            goes_right & is_category[cut, None],
            np.maximum(gain[best], 0),
            np.stack([left[best], right[best]], axis=1),
        )
        return splits, evidence

    def _order_bins(self, by_bin: Int64, whole: Int64, histogram: Array, categories: Array) -> Array:
        """Return the order in which the bins are cut into two sides.

        Numbers keep their order. The bins at the positions `categories` are sorted by their mean gradient of the first
        score, smoothed towards that of the leaf, so that a cut divides them into two sets.
        """
        category_sums = by_bin[categories]
        whole = whole[categories]
        smoothing = CATEGORY_SMOOTHING if self.evidence is None else CATEGORY_SMOOTHING_2
        prior = smoothing * whole[:, 1:3] / np.maximum(whole[:, :1], 1)
        means = (category_sums[:, 1] + prior[:, 0]) / np.maximum(category_sums[:, 2] + prior[:, 1], 1)
        order = np.arange(len(by_bin))
        order[categories] = categories[np.lexsort((means, histogram[categories]))]
        return order

    def _compute_merits(
        self, by_leaf: Int64, noise: float, doubt: float, leaf: Array, gain: Float64, freedom: Array
    ) -> Float64:
        """Return by how much version 2 prefers each split to none.

        Each split has its `leaf`, its `gain`, and in `freedom` its number of categories beyond two.
        """
        chance = np.maximum(measure_noise(by_leaf), noise)[leaf] * (DOUBT_COST * doubt + CATEGORY_COST_2 * freedom)
        merit = gain - noise * self.unexplained * self.settings.min_gain - chance
        if doubt > LOW_DOUBT and self.step.round >= EXPLORING_ROUNDS:
            return np.asarray(merit)
        # Only a root has all of the round's examples.
        is_root = by_leaf[:, 0] >= by_leaf[:, 0].max()
        may_explore = is_root[leaf] & (freedom <= MAX_EXPLORED_FREEDOM)
        # These merits are tiny but positive, and keep their order.
        return np.where(may_explore & (merit <= 0), 1e-3 * noise / (1 + np.abs(merit) / noise), merit)


def _find_largest(merit: Float64, leaf: Array, leaves: int) -> Array:
    """Return the first position of the largest merit in each leaf that has any, in the order of the leaves.

    No merit is negative.
    """
    largest = np.zeros(leaves)
    np.maximum.at(largest, leaf, merit)
    found = np.flatnonzero(merit == largest[leaf])
    return np.asarray(found[np.unique(leaf[found], return_index=True)[1]])


def _estimate_potential(
    plan: Plan, by_leaf: Int64, parent: Array, sides: Int64, min_examples: float
) -> tuple[Array, Array]:
    """Estimate the loss that a split might remove, by score, for the plan's leaves and for their new children.

    The estimate is their sum of squared gradients, or 0 if they are too small to split. The next plan spends its
    histograms by it.
    """
    squares = np.maximum(by_leaf[:, 3::3], 1.0)
    # A child inherits a share of its parent's squares: its share of the examples, or, for the scores that the
    # histograms cover, its share of the Hessians and absolute gradients.
    shares = np.repeat(sides[:, :1] / np.maximum(by_leaf[parent, :1], 1), squares.shape[1], axis=1)
    size = np.maximum(sides[:, 2::2], 1) + np.abs(sides[:, 1::2].astype(np.float64))
    np.put_along_axis(shares, plan.scores[parent], size / np.repeat(size[::2] + size[1::2], 2, axis=0), 1)
    remains = np.where(plan.histograms > 0, AFTER_FAILURE, 1) * (by_leaf[:, 0] >= min_examples)
    return squares * remains[:, None], squares[parent] * shares * (sides[:, :1] >= min_examples)


def _write_splits(forest: Forest, nodes: Array, left: Array, splits: Splits) -> Forest:
    """Turn leaves into inner nodes, in place, and return the forest with their subsets."""
    forest.left[nodes] = left
    forest.feature[nodes] = splits.feature
    forest.threshold[nodes] = splits.threshold
    forest.missing_right[nodes] = splits.missing_right
    forest.value[nodes] = 0
    forest.gain[nodes] = to_float32(splits.gain)
    has_subset = splits.codes.any(1)
    forest.subset[nodes[has_subset]] = len(forest.subsets) + np.arange(has_subset.sum())
    return replace(forest, subsets=np.concatenate([forest.subsets, splits.codes[has_subset]]))
