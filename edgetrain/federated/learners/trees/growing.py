"""The server's side of a round of boosted trees: turn the summed histograms into splits and leaf values.

In CloseRound, `learner.py` makes a `Grower` and calls `grow` with the total of the clients' sums. `planning.py` then
uses the resulting `Growth` to choose the next round's histograms.

As in XGBoost, a leaf's best value is Newton's step -G / (H + l2), from the sums G and H of its examples' gradients and
Hessians, and a split's *gain* is the loss that separate steps for its two sides remove. Here several trees grow at
once, one level in each round, so they share that step (docs/adr/0076). A split's *merit* is its gain, less what chance
alone would give. Further terms:

- A *score* is one raw output of the forest: a logit, or a predicted number.
- A *feature* is an input, which is a number or a category. A category's value is an integer *code*. A *gap* is a
  missing value.
- The `Plan` lists the leaves of the growing trees, and the histograms that the clients have filled for each. A
  *histogram* divides a leaf's examples into *bins* by one feature, and covers only some of the scores (`plan.scores`).
- *Version* means `Trees.version`. Version 2 keeps *evidence* that the residuals still depend on the features. Little
  evidence means much *doubt*, from 0 to 1, and splits then need larger gains (`evidence.py`). Version 3
  also adapts its regularisation to the table's width, and to the *noisiness* of its labels.

The sums are integers in steps of 1 / `UNIT`, except for the counts, and have the layout of `plan.py`. `by_leaf` has a
row for each leaf: its count, and then the gradient, Hessian and squared gradient of each score, which are `[1::3]`,
`[2::3]` and `[3::3]`. `by_bin` has a row for each bin, without squares: `[1::2]` and `[2::2]`.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import sqrt
from typing import Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts.learners import Trees
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.trees.arithmetic import compute_log, draw_uniform, sum_in_order, to_float32
from edgetrain.federated.learners.trees.evidence import add_evidence, compute_doubt, measure_excess, measure_noise
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.objective import UNIT
from edgetrain.federated.learners.trees.plan import Plan
from edgetrain.federated.learners.trees.quantiles import enumerate_repeats

#: The largest step of a logit. Newton's step overshoots if a class is rare or was thought impossible.
MAX_LOGIT_STEP: Final = 4.0
#: When categories are ordered by their mean gradient, each gets this many of its leaf's average examples in addition,
#: so that rare ones do not land at the ends by chance.
CATEGORY_SMOOTHING: Final = 10.0
#: What each further category adds to `min_gain`: the best of many subsets gains more by chance than a threshold does.
CATEGORY_COST: Final = 0.5
#: For `_choose_rate`. The learning rate is full in the first `FAST_ROUNDS`. It then falls towards a half for a table of
#: `SMALL_TABLE` examples, and by a further factor that tends to 1 - `NOISE_BRAKE` if the labels are mere noise.
FAST_ROUNDS = 4
SMALL_TABLE = 1000
NOISE_BRAKE = 0.9
#: The default of `min_examples`, the fewest examples in a new leaf. It is lowered for a table that would otherwise have
#: room for fewer than `MIN_LEAVES` leaves, down to the round's `min_group`.
MIN_EXAMPLES = 15
MIN_LEAVES = 20
#: The merits of each histogram are reduced by a random fraction up to this, so that trees which grow together differ.
RANDOMNESS: Final = 0.5
#: The fraction that remains of a leaf's potential (`_estimate_potential`) after its histograms have shown no split.
AFTER_FAILURE: Final = 0.25
#: Version 2's values of the two constants for categories above. Its cost is about 2/π, which is what the best subset
#: gains by chance for each category. Unlike version 1's, it does not fall as the trees explain more.
CATEGORY_SMOOTHING_2: Final = 30.0
CATEGORY_COST_2: Final = 0.65
#: What full doubt adds to `min_gain`: a little more than the best of a leaf's thresholds gains by chance.
DOUBT_COST: Final = 10.0
#: In version 2, a root *explores* before this round, and later whenever the doubt is at most `LOW_DOUBT`: it splits
#: even without a positive merit, because two columns may matter only together.
EXPLORING_ROUNDS: Final = 12
LOW_DOUBT: Final = 0.5
#: Such a split divides at most this many categories beyond two. The best subset of more would fit their noise.
MAX_EXPLORED_FREEDOM: Final = 10
#: In version 3, labels are fully noisy if this share of their variance is unexplained. Below `SMOOTH`, there is hardly
#: any noise to fit, and a leaf may be as small as a small group.
NOISY: Final = 0.3
SMOOTH: Final = 0.08
#: Version 3 demands this share of version 2's least gain from a table of up to `NARROW_TABLE` features. The best of
#: more features gains more by chance, in proportion to the logarithm of their number. `WIDTH_COST` is the factor.
NARROW_COST: Final = 0.25
NARROW_TABLE: Final = 10
WIDTH_COST: Final = 2.0


@dataclass(frozen=True)
class Newton:
    """Regularised steps for sums of gradients and Hessians.

    `l2` is added to the Hessian, and is in the sums' units. No step is larger than `max_step`.
    """

    l2: float
    max_step: float

    def compute_steps(self, gradient: Array, hessian: Array) -> Float64:
        """Return the changes of the scores that minimise the loss's quadratic approximation."""
        return np.asarray(-np.clip(gradient / (np.maximum(hessian, 0) + self.l2), -self.max_step, self.max_step))

    def compute_gains(self, channels: Array) -> Float64:
        """Return twice the reduction of the loss by these steps, summed over the scores.

        `channels` has rows like those of `by_bin`, and the result has one number for each. Unless a step is clipped, a
        score's part is G^2 / (H + l2).
        """
        gradient = channels[..., 1::2].astype(np.float64)
        hessian = np.maximum(channels[..., 2::2], 0)
        steps = self.compute_steps(gradient, hessian)
        return sum_in_order(-steps * (2 * gradient + (hessian + self.l2) * steps))


class Splits(NamedTuple):
    """The chosen splits. Each array has one entry for each split.

    Attributes:
        leaf: The position of the split leaf among the plan's leaves.
        feature: The position of the feature that it splits by.
        threshold: Numbers above it go right.
        missing_right: Whether a missing number goes right.
        codes: [splits, codes], True for the categories that go right.
        gain: The split's gain.
        sides: [splits, 2, a bin's row], the sums of the left child and of the right one.
    """

    leaf: Array
    feature: Array
    threshold: Float32
    missing_right: Array
    codes: Array
    gain: Float64
    sides: Int64


class Growth(NamedTuple):
    """The result of a round, from which the next plan is made.

    Attributes:
        forest: The forest with the new splits and values.
        potential: [nodes, scores], an estimate of the loss that a split of each node might remove.
        overall: [scores], the potential of a new root.
        evidence: The evidence after this round, or None in version 1.
    """

    forest: Forest
    potential: Float64
    overall: Float64
    evidence: float | None = None


@dataclass(frozen=True)
class Grower:
    """The server's step in one round.

    Attributes:
        settings: The task's settings of the trees.
        features: All features, by their positions.
        has_numbers: Whether the task is a regression. Otherwise the scores are logits.
        unexplained: The share of the labels' variance that earlier rounds have left.
        step: The round's number from 1, the run's seed, and `min_group`, the fewest examples that a value may rest on.
        evidence: That of the earlier rounds, or None in version 1.
    """

    settings: Trees
    features: Sequence[Feature]
    has_numbers: bool
    unexplained: float
    step: Step
    evidence: float | None = None

    def grow(self, forest: Forest, plan: Plan, total: Int64, scale: Float32) -> Growth:
        """Return the forest after a round, with what the next plan needs.

        `total` has the plan's sums, added over all clients. The clients have divided each score's gradients by its
        `scale`, [scores], so the steps are multiplied by that.
        """
        # The phases: choose the regularisation, find the splits, compute the steps of the leaves and of their new
        # children, write both into a larger forest, and estimate each leaf's potential for the next plan.
        by_leaf, by_bin = plan.divide_sums(total, len(scale))
        # Every example is in one leaf of each growing tree, so this is the row of all examples together.
        overall = np.maximum(by_leaf.sum(0) / len(plan.rounds_left), 1)
        # What a random split gains on average. It falls as the model fits, and so does the regularisation.
        noise = UNIT * float(sum_in_order(overall[3::3]) / sum_in_order(overall[2::3]))
        # In a regression, `l2` counts as that many examples. For logits it is a multiple of `noise`. Adding 1 keeps the
        # divisor of a step above 0.
        newton = (
            Newton(self.settings.l2 * UNIT + 1, np.inf)
            if self.has_numbers
            else Newton(self.settings.l2 * noise + 1, MAX_LOGIT_STEP)
        )
        min_examples = self.settings.min_examples or self._choose_min_examples(overall[0])
        splits, evidence = self._find_splits(
            plan, by_leaf, by_bin, newton, noise, min_examples, forest.subsets.shape[1]
        )

        # All growing trees see the same gradients, so they share one step. Deeper ones get more of it: a tree's share
        # is proportional to the square of the rounds for which it has grown. `trees` has the tree of each leaf.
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

        # Adding nodes moves the others. `places` has the new position of each old node, and then those of the children.
        grown, places = forest.add_leaves(trees[parent])
        leaves = places[plan.leaves]
        children = places[len(forest.left) :]
        # A leaf's value accumulates its steps over the rounds. A child starts from its parent's earlier value.
        before = forest.value[plan.leaves]
        grown.value[leaves] = to_float32(before + rate * steps)
        grown.value[children] = to_float32(before[parent] + rate[parent] * child_steps)
        # The forest stores gains per example, and in units of the labels' deviation, so that rounds can be compared.
        relative = scale.astype(np.float64) / forest.deviation
        gain = splits.gain * (sum_in_order(relative * relative) / len(scale) / UNIT / overall[0])
        grown = _write_splits(grown, leaves[splits.leaf], children[::2], splits._replace(gain=gain))

        # A leaf can be split only if it has enough examples for two children.
        potential = np.zeros(grown.value.shape)
        potential[leaves], potential[children] = _estimate_potential(plan, by_leaf, parent, sides, 2 * min_examples)
        return Growth(grown, potential, overall[3::3], evidence)

    @property
    def _noisiness(self) -> float:
        """Return a number from 0 if the features explain the labels, to 1. Before version 3, all count as noisy."""
        return min(self.unexplained / NOISY, 1.0) if self.settings.version > 2 else 1.0

    def _choose_min_examples(self, examples: float) -> float:
        """Return the default of the fewest examples in a new leaf."""
        wanted = examples // MIN_LEAVES
        if self.settings.version > 2 and self.unexplained < SMOOTH:
            wanted = min(wanted, limits.MIN_GROUP)
        return min(MIN_EXAMPLES, max(wanted, self.step.min_group))

    def _choose_gain_factor(self) -> float:
        """Return the factor of `min_gain` in this round, from version 2 on."""
        if self.settings.version == 2:
            return self.unexplained
        # A text's bucket has a single threshold, and most are empty in a leaf, so they add little to chance.
        width = max(sum(not one.is_word for one in self.features) / NARROW_TABLE, 1.0)
        return NARROW_COST * self.unexplained + WIDTH_COST * self._noisiness * float(compute_log(np.array([width]))[0])

    def _choose_rate(self, examples: float) -> float:
        """Return the round's learning rate. It starts high, so that a few rounds give a usable model."""
        # `early` is 1 in the fast rounds, and then falls towards 0. `size` is near 1 for a large table, or
        # for one with little noise.
        early = min(1, FAST_ROUNDS / self.step.round)
        size = examples / (examples + SMALL_TABLE * sqrt(self._noisiness))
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

        `noise` is the average gain of a random split, `min_examples` the fewest examples on each side, and `codes` the
        length of a row of the forest's `subsets`.
        """
        # For each bin: its histogram, its position within that, its leaf and feature, and the first and last bin of its
        # histogram.
        histogram, within = enumerate_repeats(plan.bins)
        leaf = enumerate_repeats(plan.histograms)[0][histogram]
        feature = plan.feature[histogram]
        first = np.arange(len(within)) - within
        last = first + plan.bins[histogram] - 1
        is_category = np.array([one.categories > 0 for one in self.features])[feature]
        # `mark` is the position of the input that flags a feature's gaps, or -1 if it has none.
        has_gaps = np.array([one.mark >= 0 for one in self.features])[feature] & ~is_category

        # `totals` has the sums of each histogram, and `whole` repeats them for each of its bins. Without any histogram,
        # the empty `by_bin` has the right shape.
        begins = plan.bins.cumsum() - plan.bins
        totals = np.add.reduceat(by_bin, begins) if len(begins) else by_bin
        whole = totals.take(histogram, 0)
        order = self._order_bins(by_bin, whole, histogram, np.flatnonzero(is_category))
        # One running sum over all bins, less the totals of the histograms before each bin's own.
        left = by_bin.take(order, 0).cumsum(0) - (totals.cumsum(0) - totals).take(histogram, 0)
        # Missing numbers are in the last bin, and so on the right. They are also tried on the left, in a second,
        # *turned* candidate for each bin that has a real threshold.
        has_missing = has_gaps & (by_bin[:, 0].take(last) > 0)
        turned = np.flatnonzero(has_missing & (plan.edges < MAX_FLOAT))
        # `place` has the bin of each candidate: first every bin once, and then the `turned` ones with gaps on the left.
        place = np.append(np.arange(len(within)), turned)
        left = np.concatenate([left, left[turned] + by_bin[last[turned]]])
        right = whole.take(place, 0) - left
        # Only candidates with enough examples on both sides are scored. In small leaves, these are few.
        large = np.flatnonzero(np.minimum(left[:, 0], right[:, 0]) >= min_examples)
        up_to_bin = left[: len(within)]
        place = place.take(large)
        left = left.take(large, 0)
        right = right.take(large, 0)
        gain = newton.compute_gains(left) + newton.compute_gains(right) - newton.compute_gains(totals)[histogram[place]]
        filled = np.bincount(histogram[by_bin[:, 0] > 0], minlength=len(begins))
        # `freedom` is a histogram's number of occupied categories beyond two, and 0 for numbers.
        freedom = is_category * np.maximum(filled[histogram] - 2, 0)
        # Version 1 demands a multiple of a random split's gain. Version 2 first updates its evidence from this round.
        if self.evidence is None:
            evidence = None
            merit = gain - noise * self.unexplained * (self.settings.min_gain + CATEGORY_COST * freedom[place])
        else:
            # The evidence needs divisions that were chosen without looking at the gradients. The order of categories
            # was chosen by them, so each category is only tested by itself against all others.
            side = np.where(is_category[:, None], by_bin, up_to_bin)
            fair = np.flatnonzero(np.minimum(side[:, 0], whole[:, 0] - side[:, 0]) >= min_examples)
            squares = np.take_along_axis(by_leaf[:, 3::3], plan.scores, 1).take(leaf[fair], 0)
            excess = measure_excess(side.take(fair, 0), whole.take(fair, 0), squares, histogram[fair])
            evidence = add_evidence(self.evidence, excess, self.settings.version)
            merit = self._compute_merits(by_leaf, noise, compute_doubt(evidence), leaf[place], gain, freedom[place])
        allowed = np.flatnonzero(merit > 0)
        # `best` then has the position among the candidates of each leaf's winner.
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
            np.where(has_missing[cut], large[best] < len(within), right_is_larger) & ~is_category[cut],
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
        # Columns 1 and 2 are the first score's gradient and Hessian. `prior` has their sums for `smoothing` average
        # examples of the leaf.
        prior = smoothing * whole[:, 1:3] / np.maximum(whole[:, :1], 1)
        means = (category_sums[:, 1] + prior[:, 0]) / np.maximum(category_sums[:, 2] + prior[:, 1], 1)
        order = np.arange(len(by_bin))
        # The histogram is the primary key of the sort, so bins move only within their own histogram.
        order[categories] = categories[np.lexsort((means, histogram[categories]))]
        return order

    def _compute_merits(
        self, by_leaf: Int64, noise: float, doubt: float, leaf: Array, gain: Float64, freedom: Array
    ) -> Float64:
        """Return by how much each split is preferred to none, from version 2 on.

        Each split has its `leaf`, its `gain`, and in `freedom` its number of categories beyond two.
        """
        # The gain expected by chance grows with the doubt and with the categories. Its unit is the gain of a random
        # split in this leaf, but at least that over all examples.
        chance = np.maximum(measure_noise(by_leaf), noise)[leaf] * (DOUBT_COST * doubt + CATEGORY_COST_2 * freedom)
        merit = gain - noise * self._choose_gain_factor() * self.settings.min_gain - chance
        if doubt > LOW_DOUBT and self.step.round >= EXPLORING_ROUNDS:
            return np.asarray(merit)
        # Only a root has all of the round's examples.
        is_root = by_leaf[:, 0] >= by_leaf[:, 0].max()
        may_explore = is_root[leaf] & (freedom <= MAX_EXPLORED_FREEDOM)
        # A root that explores gets a tiny positive merit in place of each one that is not positive, in the same order.
        return np.where(may_explore & (merit <= 0), 1e-3 * noise / (1 + np.abs(merit) / noise), merit)


def _find_largest(merit: Float64, leaf: Array, leaves: int) -> Array:
    """Return the position of the best candidate of each leaf that has any, in the order of the leaves.

    `merit` and `leaf` have one entry for each candidate, and `leaves` is the number of leaves. No merit may be
    negative. Of equal candidates, the first wins.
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

    `parent` and `sides` have a row for each new child: its parent's position among the leaves, and its sums.
    `min_examples` is the fewest examples of a leaf that can be split. The results are [leaves, scores] and [children,
    scores].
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
    """Turn the leaves `nodes` into inner nodes, in place, and return the forest with their subsets added.

    `left` has the left child of each. The right one is the node after it. A *subset* is a row that marks the categories
    which go right.
    """
    forest.left[nodes] = left
    forest.feature[nodes] = splits.feature
    forest.threshold[nodes] = splits.threshold
    forest.missing_right[nodes] = splits.missing_right
    forest.value[nodes] = 0
    forest.gain[nodes] = to_float32(splits.gain)
    has_subset = splits.codes.any(1)
    forest.subset[nodes[has_subset]] = len(forest.subsets) + np.arange(has_subset.sum())
    return replace(forest, subsets=np.concatenate([forest.subsets, splits.codes[has_subset]]))
