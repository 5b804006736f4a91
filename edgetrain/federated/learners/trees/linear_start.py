"""Learn the linear part of a forest in a run's first rounds (docs/adr/0076).

The server chooses the *terms* of the regression from the previous round's counts: numbers, and frequent categories and
gaps. Clients sum the products of all pairs of terms and targets. From the total, the server solves a ridge regression.
For classes, each round is one step of iteratively reweighted least squares. Three classes or more share one Hessian
for each example, so that they need only one matrix of products.

`TreesLearner` in `learner.py` is the only caller. A client calls `add_counts`, `compute_targets` and `add_products`.
The server calls `solve` with the total, and `choose_terms` for the next round. The forest's scores are those of the
resulting `LinearPart` plus those of the trees.

- A *feature* is one value that trees can split, and `values` is [examples, features]. A *gap* is a missing value, and
  `feature.mark >= 0` means that a number may have gaps. A feature with `is_word` comes from a text, and gets no term.
- A *term* is one input of the regression. Its *code* is `CONSTANT`, `NUMBER` for a number's value, `GAP` for a number's
  gap, or a category's code from 1.
- A *score* is one raw output of the forest: a predicted number or a logit. There are `objective.outputs` of them, and
  only one for two classes. A *target* is the value that the regression should give for a score.
- A *factor* is a term or a target, as a rounded integer.
- `sums` is a view of the part of a client's update that is left for these rounds, and `total` is its sum over the
  clients.
- The *grid* has the cells in which clients count each number's values. A *small group* is `min_group` examples: no
  weight may rest on fewer.
- A *gain* is a reduction of the loss.

The server's results must have the same bits on every processor, so that a run can be verified. That is why it uses
`multiply`, `invert`, `sum_in_order` and `cumsum()[-1]`, which add in a fixed order, in place of `@` and `sum`.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import isqrt
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.federated.learners.linear.algebra import invert, multiply
from edgetrain.federated.learners.trees.arithmetic import compute_exp, sum_in_order, to_float32
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.learners.trees.linear_part import CONSTANT, GAP, MAX_BOUND, MIN_WIDTH, NUMBER, LinearPart
from edgetrain.federated.learners.trees.objective import MAX_TERM, Objective

#: The rounds that solve the regression. Rounds 2 and 3 come before the trees. In round 8, the linear part gives up what
#: the first trees explain better. Each must be a round in which clients count on the grid.
LINEAR_ROUNDS: Final = (2, 3, 8)
#: The most terms. Their products take 80,000 sums.
MAX_TERMS: Final = 400
#: The integer for a factor of 1, and the largest one. float64 adds the products of 2^21 examples exactly, in any order.
UNIT: Final = 2**12
MAX_FACTOR: Final = isqrt(MAX_TERM)
#: The least ratio of Hessian to gradient. With less, the steps for a rare class overshoot.
MIN_CURVATURE: Final = 1 / 4
#: The terms of a column with more categories share a separate ridge penalty, which can shrink them all to about 0.
FEW_CATEGORIES: Final = 8
#: How often the penalties are estimated, their first value, and their bounds. The first value and the minimum are in
#: examples: `_fit_ridge` multiplies them by an example's mean weight.
ESTIMATES: Final = 4
FIRST_PENALTY = 20.0
MIN_PENALTY = 0.1
MAX_PENALTY = 1e7
#: A regression drops its terms if they gain less than this share of what the first trees gain.
#: Later trees would have to undo them.
MIN_GAIN: Final = 1 / 3
#: A range leaves out a small group at each end, which is much of a small table. So it is widened by a share of its
#: width: the share that MARGIN_GROUPS small groups have of the examples, up to MAX_MARGIN.
MARGIN_GROUPS: Final = 20
MAX_MARGIN: Final = 1.0
#: The largest effect of a term, in units of the labels' deviation. Only sums that a client has falsified reach it.
MAX_WEIGHT: Final = 1e4
#: The variance of classes' gradients, relative to their Hessians. `MIN_CURVATURE` keeps it below 1.
CLASS_NOISE: Final = 0.8
#: A class that is rarer than this share of the mean takes shorter steps, or its few examples would outweigh all others.
MIN_SHARE: Final = 0.1


class Counted(NamedTuple):
    """What a round's counts show.

    Attributes:
        examples: the number of the round's examples.
        min_group: the fewest on which a weight may rest.
        ranges: by a number's index among the features, two values with at least `min_group` examples beyond each. A
            number for which the grid shows no such pair is missing.
        classes: the examples of each class.
    """

    examples: int
    min_group: int
    ranges: dict[int, tuple[float, float]]
    classes: Sequence[int] = ()


@dataclass(frozen=True)
class LinearStart:
    """The clients' and the server's computations in the `LINEAR_ROUNDS`.

    Their sums are the counts of gaps and categories, and then the products. `objective` is the task's loss.
    """

    features: Sequence[Feature]
    objective: Objective

    def count_wanted_sums(self) -> int:
        """Return how many sums the counts and products would need if every feature had its terms, up to `MAX_TERMS`."""
        numbers = sum(not (one.categories or one.is_word) for one in self.features)
        codes = len(self._codes)
        # The factors: the constant term, one term for each number and for each code, and the targets.
        size = min(1 + numbers + codes, MAX_TERMS) + self.objective.outputs
        return codes + size * (size + 1) // 2

    def add_counts(self, values: Float32, sums: Int64) -> None:
        """Count the examples with each category and gap, as far as the `sums` have room."""
        counts = [np.zeros(0, np.int64)]
        for index, feature in enumerate(self.features):
            if feature.categories:
                # The code 0, an unknown word, gets no count and no term.
                counts.append(np.bincount(values[:, index].astype(np.intp), minlength=feature.categories + 2)[1:])
            elif feature.mark >= 0:
                counts.append(np.isnan(values[:, index]).sum(keepdims=True))
        count_sums, _ = self._divide_sums(sums)
        count_sums += np.concatenate(counts)[: len(count_sums)]

    def add_products(self, terms: LinearPart, values: Float32, targets: Float64, weights: Float64, sums: Int64) -> None:
        """Add the weighted products of all pairs among the terms and the `targets`.

        `targets` is [examples, scores]. `weights` [examples] is each example's Hessian times its sample weight.
        """
        # `factors` is [terms + scores, examples]. Each gets the root of its weight, so that a product has the whole
        # weight. The products are symmetric, and only the upper triangle is sent.
        factors = np.concatenate([terms.compute_terms(values), targets.T])
        factors *= UNIT * np.sqrt(weights)
        np.rint(np.clip(factors, -MAX_FACTOR, MAX_FACTOR, out=factors), out=factors)
        products = (factors @ factors.T)[np.triu_indices(len(factors))]
        self._divide_sums(sums)[1][: len(products)] += products.astype(np.int64)

    def compute_targets(self, forest: Forest, values: Float32, scores: Float64, y: Float32) -> tuple[Float64, Float64]:
        """Return the linear part's scores after Newton's step, in units of the labels' deviation, and the Hessians.

        The first result is the targets, [examples, scores], and the second is [examples]. `scores` are those of the
        whole forest, and `y` has the labels. The linear part's present scores are added to the step, because the next
        linear part replaces the present one.
        """
        gradient, hessian, _ = self.objective.differentiate(scores, y)
        if self._has_many_classes:
            # A class's Hessian is about proportional to its share. Without that factor, one Hessian serves for all.
            shares = _compute_shares(forest)
            gradient = gradient / shares
            hessian = sum_in_order(hessian / shares)[:, None] / (len(shares) - 1)
        if not self.objective.has_numbers:
            hessian = np.maximum(hessian, MIN_CURVATURE * np.abs(gradient).max(1, keepdims=True))
        targets = -gradient / hessian
        if forest.linear is not None:
            forest.linear.add_scores(values, targets)
        # The residuals' own scale would not do: after a good fit, it is so small that the scores exceed `MAX_FACTOR`.
        return targets / forest.deviation, hessian[:, 0]

    def count_room(self, sums: Int64) -> int:
        """Return the most terms whose products fit into these sums."""
        # n factors have n (n + 1) / 2 products. This solves that for n.
        size = (isqrt(8 * len(self._divide_sums(sums)[1]) + 1) - 1) // 2
        return min(size - self.objective.outputs, MAX_TERMS)

    def choose_terms(self, total: Int64, counted: Counted) -> LinearPart:
        """Return the next round's terms: the numbers that have a range, then the most frequent categories and gaps."""
        # A row is (feature, code, low, centre, high). The last three matter only for a number.
        rows = [(0, CONSTANT, 0.0, 0.0, 1.0)]
        margin = min(MARGIN_GROUPS * counted.min_group / max(counted.examples, 1), MAX_MARGIN)
        for index, (inner_low, inner_high) in counted.ranges.items():
            low = inner_low - margin * (inner_high - inner_low)
            high = inner_high + margin * (inner_high - inner_low)
            # A range that float32 could hardly represent gets no term.
            if max(abs(low), abs(high)) <= MAX_BOUND / 2 and high - low >= 2 * MIN_WIDTH:
                rows.append((index, NUMBER, low, min(max(self.features[index].mean, low), high), high))
        codes = self._codes
        counts, _ = self._divide_sums(total)
        # Indexes into `codes`, the most frequent first, of those that at least a small group has.
        frequent = np.argsort(-counts.astype(np.float64), kind="stable")[: (counts >= counted.min_group).sum()]
        rows += [(*codes[int(index)], 0.0, 0.0, 1.0) for index in frequent]
        return LinearPart.from_rows(rows[: self.count_room(total)], self.objective.outputs)

    def choose_own_terms(self, values: Float32, counted: Counted) -> LinearPart:
        """Return the terms on which a weight may rest, for one client that has all the examples."""
        sums = np.zeros(self.objective.first_sums + 2 * self.count_wanted_sums(), np.int64)
        self.add_counts(values, sums)
        terms = self.choose_terms(sums, counted)
        return terms.select(np.append(0, np.flatnonzero(self._find_large_groups(terms, sums, counted))))

    def solve(self, forest: Forest, terms: LinearPart, total: Int64, counted: Counted) -> LinearPart:
        """Solve the ridge regression for the `terms` whose products are in `total`, and return the next linear part.

        It has only the constant term and the terms that rest on enough examples.
        """
        # The phases: keep the terms that vary and have enough examples, scale them, fit the ridge regression, and
        # convert its weights back. Rows and columns of `centred` are the `size` terms, and then the targets.
        # `hessian` is the sum of all examples' weights.
        size = len(terms.code)
        means, centred, hessian = self._read_products(total, size)
        variance = centred.diagonal()[:size] / hessian
        kept = np.flatnonzero(self._find_large_groups(terms, total, counted) & (variance > 1 / UNIT**2))

        # One penalty suits numbers with a deviation of 1, and categories with the values 0 and 2.
        spread = np.sqrt(np.where(terms.code[kept] == NUMBER, variance[kept], 1 / 4))[:, None]
        categories = np.array([one.categories for one in self.features])[terms.feature[kept]]
        # A group shares a penalty. Group 0 has all terms except those of columns with many categories.
        groups = np.where(categories > FEW_CATEGORIES, terms.feature[kept] + 1, 0)
        # The normal equations are (matrix + penalties) @ solved = right: [kept, kept], and twice [kept, scores].
        matrix = centred[np.ix_(kept, kept)] / (spread * spread.T)
        right = centred[kept, size:] / spread
        squares = float(sum_in_order(centred.diagonal()[size:])) if self.objective.has_numbers else None
        factors = np.ones(self.objective.outputs)
        if self._has_many_classes:
            shares = _compute_shares(forest)
            # A rare class has noisier targets. The factors give all the same noise, and together that of one score.
            factors = np.sqrt(shares / (len(shares) - 1))
            right = factors * _hide_small_classes(right, shares, counted)
        solved = _fit_ridge(matrix, right, squares, groups, counted.examples, hessian / counted.examples)

        weight = np.zeros(terms.weight.shape)
        gain = np.zeros(size)
        # A term's gain is its part of the explained sum of squares, for each example and score.
        gain[kept] = np.maximum(sum_in_order(solved * right), 0) / (counted.examples * self.objective.outputs)
        if self._has_many_classes:  # the trees' gains are sums over the classes, and have no `factors`
            gain *= len(factors) * (len(factors) - 1)
        if self.objective.has_numbers and gain.cumsum()[-1] < MIN_GAIN * forest.gain.cumsum()[-1]:
            kept = kept[:0]
        else:
            weight[kept] = solved / spread / factors
        # The constant term's weight is the intercept: the targets' means, less what the other terms add on average.
        weight[0] = means[size:] - multiply(means[:size, None], weight)[0]
        weight = np.clip(np.clip(weight, -MAX_WEIGHT, MAX_WEIGHT) * forest.deviation, -MAX_BOUND, MAX_BOUND)
        return replace(terms, weight=to_float32(weight), gain=to_float32(gain)).select(np.append(0, kept))

    def _read_products(self, total: Int64, terms: int) -> tuple[Float64, Float64, float]:
        """Return the means of the terms and targets, the sums of products around them, and the sum of the weights."""
        size = terms + self.objective.outputs
        products = np.zeros((size, size))
        upper = np.triu_indices(size)
        products[upper] = products.T[upper] = self._divide_sums(total)[1][: len(upper[0])] / UNIT**2
        # The first term is the constant 1, so row 0 has the weighted sum of each factor.
        weight = max(float(products[0, 0]), 1 / UNIT)
        means = products[0] / weight
        return means, products - weight * (means[:, None] * means), weight

    def _find_large_groups(self, terms: LinearPart, total: Int64, counted: Counted) -> Array:
        """Return for each term whether its weight would rest on enough of this round's examples.

        The terms were chosen from the previous round's counts, and some of that round's clients may be missing now.
        """
        count_of = dict(zip(self._codes, self._divide_sums(total)[0].tolist(), strict=False))
        pairs = zip(terms.feature.tolist(), terms.code.tolist(), strict=True)
        counts = np.array([count_of.get(pair, 0) for pair in pairs], np.float64)
        is_large = counts >= counted.min_group
        # A feature's examples that have none of its terms get only the constant one, and so form a group, too. If they
        # are fewer than a small group, the largest category loses its term, and so joins them.
        for feature in np.unique(terms.feature[is_large]):
            feature_terms = np.flatnonzero(is_large & (terms.feature == feature))
            if 0 < counted.examples - counts[feature_terms].cumsum()[-1] < counted.min_group:
                is_large[feature_terms[counts[feature_terms].argmax()]] = False
        # A number's term stays if its range overlaps the range that this round's counts show.
        for term in np.flatnonzero(terms.code == NUMBER):
            low, high = counted.ranges.get(int(terms.feature[term]), (np.inf, -np.inf))
            is_large[term] = max(low, terms.low[term]) < min(high, terms.high[term])
        return is_large

    @property
    def _has_many_classes(self) -> bool:
        """Return whether there are three classes or more, and so a score for each."""
        return self.objective.has_classes and not self.objective.is_binary

    @cached_property
    def _codes(self) -> list[tuple[int, int]]:
        """Return the feature and the code of each count."""
        codes: list[tuple[int, int]] = []
        for index, feature in enumerate(self.features):
            if feature.categories:
                codes += [(index, code) for code in range(1, feature.categories + 2)]
            elif feature.mark >= 0:
                codes.append((index, GAP))
        return codes

    def _divide_sums(self, sums: Int64) -> tuple[Int64, Int64]:
        """Return views of the counts, which get at most half of the sums, and of the products."""
        # The first sums are reserved for the moments of a run's first round (`Objective.sum_first_moments`).
        linear_sums = sums[self.objective.first_sums :]
        end = min(len(self._codes), len(linear_sums) // 2)
        return linear_sums[:end], linear_sums[end:]


def _compute_shares(forest: Forest) -> Float64:
    """Return each class's frequency according to the bias, relative to their mean, but at least `MIN_SHARE`."""
    powers = compute_exp(forest.bias.astype(np.float64) - forest.bias.max())
    return np.asarray(np.maximum(powers * len(powers) / sum_in_order(powers), MIN_SHARE))


def _hide_small_classes(products: Float64, shares: Float64, counted: Counted) -> Float64:
    """Return the products of terms and targets, [terms, classes], without those of classes below a small group.

    Such a class's weights would describe its few examples. The products of all classes, weighted by their `shares`,
    add up to 0, so the others would show it, too. They are therefore centred among themselves.
    """
    is_large = np.array(counted.classes) >= counted.min_group
    weights = shares * is_large
    mean = sum_in_order(products * weights) / max(float(sum_in_order(weights)), MIN_SHARE)
    return np.asarray((products - mean[:, None]) * is_large)


def _fit_ridge(
    matrix: Float64, right: Float64, squares: float | None, groups: Array, examples: int, hessian: float
) -> Float64:
    """Return a ridge regression's weights. Each group of terms gets the penalty that makes the targets most likely.

    The weights are [terms, scores]. Solving for them alternates with estimating the penalties.

    Args:
        matrix: The centred and scaled sums of the terms' products, [terms, terms].
        right: The same for the products of terms and targets, [terms, scores].
        squares: The sum of the squared centred targets, or None for classes, whose noise is known.
        groups: The number of each term's group.
        examples: The number of examples.
        hessian: An example's mean weight.
    """
    penalties = np.full(len(groups), FIRST_PENALTY * hessian)
    solved = np.zeros(right.shape)
    for _ in range(ESTIMATES if len(groups) else 0):
        inverse = invert(matrix + np.diag(penalties))
        if inverse is None:  # true sums of products, plus positive penalties, would have an inverse
            break
        solved = multiply(inverse, right)
        # MacKay's update: the noise, times the group's degrees of freedom, over its squared weights.
        freedom = np.clip(1 - penalties * inverse.diagonal(), 0, 1)
        noise = CLASS_NOISE
        if squares is not None:
            explained = sum_in_order(solved * (right + penalties[:, None] * solved)).cumsum()[-1]
            noise = max(squares - explained, 0) / max(examples - 1 - freedom.cumsum()[-1], 1)
        sizes = np.maximum(np.bincount(groups, sum_in_order(solved * solved)), 1e-30)
        wanted = noise * np.bincount(groups, freedom) / sizes
        penalties = np.clip(wanted[groups], MIN_PENALTY * hessian, MAX_PENALTY)
    return solved
