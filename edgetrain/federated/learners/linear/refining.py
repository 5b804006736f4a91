"""The two sides of a linear layer that is refined into a penalised logistic regression (docs/adr/0074).

The first round solves the layer as `learner.py` does, or with many features estimates it from their means. In each
later round, clients sum gradients, from which the server takes a step (`search.py`, which also has the terms). Numbers
are learned in the same way, by least squares.

Clients learn the *plain* scores: numbers are divided by their spread, and logits lack the class weights, which only
change the priors. The model's `WORK` tensors have the search, and what converts the layer to such scores.
"""

from collections.abc import Mapping
from dataclasses import replace
from itertools import accumulate
from math import prod
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float64, Int64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.learners import RescaledLinear
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.base import WORK, Batch, BatchSums, Learner, Model, Step
from edgetrain.federated.learners.linear import search as searching
from edgetrain.federated.learners.linear.learner import (
    LONG,
    ROWS_AT_ONCE,
    LinearLearner,
    Statistics,
    check_features,
)
from edgetrain.federated.learners.linear.matrices import (
    FACTOR_BITS,
    DigitMatrix,
    join_digits,
    multiply_features,
    split_features,
)
from edgetrain.federated.learners.linear.products import (
    DIGIT_BITS,
    add_products,
    compute_range,
    read_sums,
    split_digits,
)
from edgetrain.federated.learners.linear.search import END, GROUPS, MULTIPLES, Moments, Search, Slopes
from edgetrain.federated.learners.trees.arithmetic import compute_exp, compute_log, draw_uniform, to_float32
from edgetrain.federated.learners.trees.forest import read_tensors

#: One example in this many is held out.
HELD_OUT: Final = 5
#: The `WORK` tensors, each with its type and a letter for each axis: features (D), the same and the bias (L), chosen
#: features (C), outputs (K), groups (G), and single figures (1).
LAYOUT: Final = {
    "step": ("float32", "LK"),
    "groups": ("int32", "D"),
    "chosen": ("int32", "C"),
    "penalties": ("float32", "G"),
    "lowered": ("float32", "G"),
    "count": ("int32", "1"),
    "has_converged": ("int32", "1"),
    # A plain score is (output - shift) / spread.
    "shifts": ("float32", "K"),
    "spreads": ("float32", "K"),
    # The mean of each group's plain scores. They are the parts of the bias that centre them.
    "centres": ("float32", "GK"),
    # A power of two that no example's weighted residual should exceed.
    "bound": ("float32", "1"),
}


class RefiningLearner(Learner):
    """Learns the kernel and the bias of a last Dense layer in several rounds. It folds no features."""

    max_term = 1 << (DIGIT_BITS - 1 + FACTOR_BITS)
    rounds = 20

    def __init__(self, spec: TaskSpec, settings: Mapping[str, Any]) -> None:
        self._spec = spec
        self._settings = RescaledLinear.model_validate(settings)
        if self._settings.is_relative:
            raise TaskInvalid(f"task {spec.task!r}: Linear does not refine a forecast: remove `refine`")
        self._solver = LinearLearner(spec, settings)
        self._features = features = spec.seen.size
        self._outputs = outputs = spec.weights[1].size
        self._is_wide = features > self._solver.width
        self._last_read: tuple[list[Array], tuple[Search, dict[str, Array]] | None] = [], None
        digits = self._solver.digits
        #: An update has five parts. With an example's weight w, features x and targets t, they are:
        #: 1. the solver's sums for the chosen features;
        #: 2. the limbs of the sums of w x², w x, and w where x is not 0;
        #: 3. the kernel's two gradients, for each digit of x, or in the first round the limbs of the sums of w x t;
        #: 4. the bias's two gradients;
        #: 5. the digits of the other `Slopes`.
        self._cross_shape = ((digits + LONG) // 2, features, len(spec.labels))
        self._gradients_shape = (digits, features, 2 * outputs)
        self._slope_sizes = (len(MULTIPLES), 1, outputs, 1, 1, len(GROUPS), len(GROUPS) ** 2)
        *self._ends, self.sums = accumulate(
            (
                self._solver.sums,
                digits * 3 * features,
                max(prod(self._cross_shape), prod(self._gradients_shape)),
                2 * outputs,
                LONG * sum(self._slope_sizes),
            )
        )

    def compute_sums(self, model: Model, batch: Batch, step: Step) -> BatchSums:
        """Return the five parts of an update, as one vector of integers.

        Raises:
            DataInvalid: the model is not of this learner, or the examples do not fit the range of their digits.
        """
        sums = np.zeros(self.sums, np.int64)
        of_chosen, of_columns, of_kernel, of_bias, of_slopes = np.split(sums, self._ends)
        x = batch.x.reshape(len(batch.x), -1)
        weights = self._solver.find_sample_weights(batch)
        search, work = self._read_model(model, step) or (None, {})
        cache = batch.cache
        # The moments are sent in each round, because the server may keep no totals.
        first_count = 0 if self._is_wide else self._features
        chosen = np.arange(first_count) if search is None else search.chosen
        if "chosen" not in cache or not np.array_equal(cache["chosen"], chosen):
            padded = np.zeros((len(x), self._solver.width), np.float32)
            padded[:, : len(chosen)] = x[:, chosen]
            cache["of_chosen"] = self._solver.compute_sums(model, replace(batch, x=padded), step).sums
            cache["chosen"] = chosen
        if "of_columns" not in cache:
            cache["of_columns"] = self._sum_columns(x, weights)
        of_chosen[:] = cache["of_chosen"]
        of_columns[:] = cache["of_columns"]
        if search is None:
            if self._is_wide:
                self._sum_cross(_view(of_kernel, self._cross_shape), x, batch.y, weights)
            return BatchSums(sums)

        digits, is_held = self._prepare(x, cache)
        targets = self._make_targets(batch.y)[:, -self._outputs :]
        if self._spec.kind == "regression":
            targets = (targets - work["shifts"]) / work["spreads"]
        line, largest = search.line
        scores, changes = np.hsplit(multiply_features(digits, line[:-1], largest) + line[-1], 2)
        trained = weights * ~(is_held & search.holds_out) / float(work["bound"][0])
        answers = [self._answer(scores + multiple * changes) for multiple in MULTIPLES]
        residuals = np.hstack([answers[0] - targets, answers[END] - targets]) * trained[:, None]
        residuals = np.rint(np.clip(residuals, -1, 1) * (1 << FACTOR_BITS))
        for digit, of_digit in zip(digits, _view(of_kernel, self._gradients_shape), strict=True):
            digit.add_transposed(of_digit, residuals)
        of_bias[:] = residuals.astype(np.int64).sum(0)

        losses = self._measure_losses(answers[0], targets)
        curvatures = np.ones_like(scores) if self._spec.kind == "regression" else answers[0] * (1 - answers[0])
        of_trained = np.column_stack([*(((one - targets) * changes).sum(1) for one in answers), losses, curvatures])
        terms = [of_trained * trained[:, None], np.zeros((len(x), sum(self._slope_sizes[3:])))]
        if search.adjusts:
            of_held = self._measure_groups(search, work["centres"], digits, answers[0], targets)
            held = weights * is_held / float(work["bound"][0])
            terms[1] = np.column_stack([np.ones(len(x)), losses, *of_held]) * held[:, None]
        most = compute_range(LONG)[1]
        of_slopes[:] = np.array(split_digits(np.clip(np.hstack(terms), -most, most), LONG), np.int64).sum(1).ravel()
        return BatchSums(sums)

    def _make_targets(self, y: Array) -> Float64:
        """Return [examples, labels]: a one-hot row for a class, or else the labels themselves."""
        labels = y.reshape(len(y), -1)
        is_class = self._spec.kind == "classification"
        return np.asarray(labels == np.arange(len(self._spec.labels)) if is_class else labels, np.float64)

    def _sum_columns(self, x: Array, weights: Float64) -> Int64:
        """Return the second part of an update. Raises `DataInvalid` for features that do not fit their digits."""
        count = self._solver.digits
        active = np.flatnonzero(x.any(0))
        sums = np.zeros((count, 3, self._features), np.int64)
        if not len(active):
            return sums.ravel()
        x = x[:, active]
        roots = np.sqrt(weights)[:, None]
        check_features(x, count)
        check_features(x * roots, count)
        limbs = np.zeros((3, count, len(active)), np.int64)
        for first in range(0, len(x), ROWS_AT_ONCE):
            rows = slice(first, first + ROWS_AT_ONCE)
            values = split_digits(x[rows] * roots[rows], count)
            ones = split_digits(np.minimum(roots[rows], compute_range(count)[1]), count)
            marks = [one * (x[rows] != 0) for one in ones]
            add_products(limbs[0], values, values, lambda one, other: np.einsum("ij,ij->j", one, other))
            add_products(limbs[1], ones, values, lambda one, other: one.T @ other)
            add_products(limbs[2], ones, marks, lambda one, other: one.T @ other)
        sums[:, :, active] = limbs.swapaxes(0, 1)
        return sums.ravel()

    def _sum_cross(self, sums: Int64, x: Array, y: Array, weights: Float64) -> None:
        """Write the third part of the first round's update into `sums`."""
        active = np.flatnonzero(x.any(0))
        limbs = np.zeros((len(sums), len(active) * sums.shape[2]), np.int64)
        for first in range(0, len(x), ROWS_AT_ONCE):
            rows = slice(first, first + ROWS_AT_ONCE)
            roots = np.sqrt(weights[rows, None])
            values = split_digits(x[rows, active] * roots, self._solver.digits)
            targets = split_digits(self._make_targets(y[rows]) * roots, LONG)
            add_products(limbs, values, targets, lambda one, other: one.T @ other)
        sums[:, active] = limbs.reshape(len(sums), len(active), sums.shape[2])

    def _prepare(self, x: Array, cache: dict[str, Array]) -> tuple[list[DigitMatrix], Array]:
        """Return the features' digits, and which examples are held out.

        A hash of its features decides that, so copies of an example are on the same side, wherever they are.
        """
        places = range(self._solver.digits)
        if "is_held" not in cache:
            digits = split_features(x, len(places))
            key = np.floor(draw_uniform(Step(0, 0), "held out", self._features, len(places)) * (1 << FACTOR_BITS))
            hashes = sum(digit.multiply(key[digit.used, at, None]).astype(np.int64) for at, digit in enumerate(digits))
            # The prime mixes in the higher bits, for features that are all multiples of the same number.
            cache["is_held"] = np.ravel(hashes % 1_000_003 % HELD_OUT == 1)
            for place, digit in enumerate(digits):
                cache |= {f"{name}{place}": array for name, array in digit._asdict().items()}
        digits = [DigitMatrix(*(cache[f"{name}{place}"] for name in DigitMatrix._fields)) for place in places]
        return digits, cache["is_held"]

    @property
    def _has_softmax(self) -> bool:
        return self._spec.kind == "classification" and self._outputs > 1

    def _answer(self, scores: Float64) -> Float64:
        """Return the probabilities for logits, and numbers as they are."""
        if self._spec.kind == "regression":
            return scores
        if not self._has_softmax:
            return 1 / (1 + compute_exp(-scores))
        powers = compute_exp(scores - scores.max(1, keepdims=True))
        return np.asarray(powers / powers.sum(1, keepdims=True))

    def _measure_losses(self, answers: Float64, targets: Float64) -> Float64:
        """Return each example's negative log-likelihood, or half of its squared error."""
        if self._spec.kind == "regression":
            return np.asarray(np.square(answers - targets).sum(1) / 2)
        if self._has_softmax:
            return -compute_log((answers * targets).sum(1))
        return np.asarray(-compute_log(answers * targets + (1 - answers) * (1 - targets)).sum(1))

    def _measure_groups(
        self, search: Search, centres: Array, digits: list[DigitMatrix], answers: Float64, targets: Float64
    ) -> list[Float64]:
        """Return each example's terms of the held-out gradient and Hessian."""
        parts = [np.zeros_like(answers) for _ in GROUPS]
        for group in np.unique(search.groups):
            kernel = search.layer[:-1] * (search.groups == group)[:, None]
            parts[group] = multiply_features(digits, kernel, search.line[1][: self._outputs]) - centres[group]
        curvatures = np.ones_like(answers) if self._spec.kind == "regression" else answers * (1 - answers)
        if self._has_softmax:
            parts = [part - (answers * part).sum(1, keepdims=True) for part in parts]
            curvatures = answers
        gradient = [((answers - targets) * part).sum(1) for part in parts]
        return gradient + [(curvatures * one * other).sum(1) for one in parts for other in parts]

    def compute_next_model(self, model: Model, total: Int64, step: Step) -> dict[str, Array]:
        """Return the layer after one more step. It is unchanged if the examples' total weight is not positive."""
        of_chosen, of_columns, of_kernel, of_bias, of_slopes = np.split(total, self._ends)
        # As in the solver, false sums must give a finite model.
        with np.errstate(all="ignore"):
            if (statistics := self._solver.read_statistics(of_chosen)) is None:
                return dict(model)
            search, work = self._read_model(model, step) or (None, {})
            moments = self._read_moments(statistics, of_columns, 0 if search is None else len(search.chosen))
            if search is None:
                work = self._choose_units(statistics)
                search = self._start(statistics, moments, work, of_chosen, of_kernel, step)
            else:
                unit = float(work["bound"][0]) * statistics.examples / statistics.weight
                slopes = self._read_slopes(unit, of_kernel, of_bias, of_slopes)
                search = searching.advance(search, moments, slopes, is_exact=self.is_exact)
            # No weight exceeds the root of the sum of all squared weights. The rest is room for other clients.
            bound = np.ldexp(4.0, np.frexp(statistics.weight / np.sqrt(statistics.examples))[1])
            means = moments.means[:, None] * search.layer[:-1]
            centres = [means[search.groups == group].sum(0) for group in GROUPS]
            layer = search.layer * work["spreads"]
            layer[-1] += work["shifts"].astype(np.float64) - self._settings.offset
            rows = to_float32(np.nan_to_num(layer / self._settings.scale))
            values = work | vars(search) | {"centres": centres, "bound": bound}
            tensors = {one.name: new for one, new in zip(self._spec.weights, (rows[:-1], rows[-1]), strict=True)}
            for name, (kind, _) in LAYOUT.items():
                tensors[WORK + name] = to_float32(np.nan_to_num(np.atleast_1d(values[name]))).astype(kind)
        return tensors

    def has_finished(self, model: Model, step: Step) -> bool:  # noqa: ARG002 (the model knows)
        """Return whether the last steps have hardly lowered the loss of all examples."""
        return WORK + "has_converged" in model and bool(model[WORK + "has_converged"].any())

    def _read_model(self, model: Model, step: Step) -> tuple[Search, dict[str, Array]] | None:
        """Return the search and the `WORK` tensors, or None if the search has not begun."""
        if step.round == 1 or WORK + "step" not in model:
            return None
        # A simulation sums many clients with the same model.
        tensors, found = self._last_read
        if found is None or [*map(id, tensors)] != [*map(id, model.values())]:
            found = self._read_search(model)
            self._last_read = [*model.values()], found
        return found

    def _read_search(self, model: Model) -> tuple[Search, dict[str, Array]]:
        """Return the search and the `WORK` tensors, or raise `DataInvalid`."""
        sizes = {"D": self._features, "L": self._features + 1, "K": self._outputs, "G": len(GROUPS), "1": 1}
        work = read_tensors(model, LAYOUT, sizes, WORK)
        groups = work["groups"]
        chosen = work["chosen"]
        has_places = len(chosen) <= self._solver.width and ((chosen >= 0) & (chosen < self._features)).all()
        if not (has_places and np.isin(groups, GROUPS).all() and work["bound"][0] > 0 and work["spreads"].all()):
            raise DataInvalid("the model has an invalid search: expected one that Linear has made")
        change, penalties, lowered = (work[name].astype(np.float64) for name in ("step", "penalties", "lowered"))
        layer = self._read_layer(model, work)
        return Search(layer, change, groups, chosen, penalties, lowered, int(work["count"][0])), work

    def _read_layer(self, model: Model, work: Model) -> Float64:
        """Return the layer that gives a model's plain scores."""
        kernel, bias = self._spec.weights
        layout = {kernel.name: ("float32", "DK"), bias.name: ("float32", "K")}
        tensors = read_tensors(model, layout, {"D": self._features, "K": self._outputs})
        layer = np.vstack([*tensors.values()], dtype=np.float64) * self._settings.scale
        layer[-1] += self._settings.offset - work["shifts"].astype(np.float64)
        return np.asarray(layer / work["spreads"])

    def _choose_units(self, statistics: Statistics) -> dict[str, Array]:
        """Return the `shifts` and the `spreads`, which stay the same in all rounds."""
        shifts = np.zeros(len(statistics.means))
        spreads = np.ones(self._outputs)
        if self._spec.kind == "regression":
            spreads = np.sqrt(np.maximum(statistics.variances, 0))
        elif self._spec.class_weight is not None and self._spec.kind == "classification":
            is_present = statistics.means > 0
            factors = self._solver.choose_priors(statistics.means) / statistics.means
            shifts = compute_log(np.where(is_present, factors, factors[is_present].min(initial=1)))
            shifts = shifts if self._has_softmax else np.diff(shifts)
        rounded = to_float32(spreads)
        return {
            "shifts": to_float32(np.nan_to_num(shifts[-self._outputs :])),
            "spreads": np.where(rounded > 0, rounded, 1),
        }

    def _start(
        self, statistics: Statistics, moments: Moments, work: Model, of_chosen: Int64, of_kernel: Int64, step: Step
    ) -> Search:
        """Return the search after the first round."""
        if not self._is_wide:
            self._solver.is_exact = self.is_exact
            solved = self._solver.compute_next_model({}, of_chosen, step)
            return searching.start_from_layer(self._read_layer(solved, work), moments)
        limbs = _view(of_kernel, self._cross_shape)
        cross = read_sums(limbs.reshape(len(limbs), -1)).reshape(self._features, -1) / statistics.weight
        cross -= moments.means[:, None] * statistics.means
        # One logit for two classes is learned as a tag.
        kind = "multilabel" if self._outputs < len(statistics.means) else self._spec.kind
        last = slice(-self._outputs, None)
        spreads = work["spreads"].astype(np.float64)
        targets = statistics.means[last] / spreads, statistics.variances[last] / np.square(spreads)
        return searching.start_from_means(cross[:, last] / spreads, *targets, moments, kind, self._solver.width)

    def _read_moments(self, statistics: Statistics, of_columns: Int64, chosen: int) -> Moments:
        digits = self._solver.digits
        squares, means, shares = read_sums(of_columns.reshape(digits, -1)).reshape(3, -1) / statistics.weight
        variances = squares - means * means
        varies = self._solver.find_varying(squares, variances, statistics.examples, statistics.weight)
        variances = np.where(varies, variances, 0)
        return Moments(statistics.examples, means, variances, shares, statistics.covariance[:chosen, :chosen])

    def _read_slopes(self, unit: float, of_kernel: Int64, of_bias: Int64, of_slopes: Int64) -> Slopes:
        """Convert the last three parts of a total. `unit` is what a weighted residual of 1 stands for."""
        gradients = np.vstack([join_digits(_view(of_kernel, self._gradients_shape)), of_bias])
        start, end = np.hsplit(gradients * (unit / (1 << FACTOR_BITS)), 2)
        values = np.split(join_digits(of_slopes.reshape(LONG, -1)) * unit, [*accumulate(self._slope_sizes[:-1])])
        along, loss, curvatures, held, held_loss, gradient, hessian = values
        # For numbers, a likelihood also needs the variance of the errors.
        is_known = self._spec.kind == "regression" and held_loss[0] > 0
        noise = 2 * held_loss[0] / held[0] / self._outputs if is_known else 1
        hessian = hessian.reshape(len(GROUPS), -1) / noise
        return Slopes(start, end, along, loss[0], np.maximum(curvatures, 0), gradient / noise, hessian)


def _view(sums: Int64, shape: tuple[int, ...]) -> Int64:
    """Return the first of these sums in a shape."""
    return sums[: prod(shape)].reshape(shape)


def make_linear_learner(spec: TaskSpec, settings: Mapping[str, Any]) -> Learner:
    """Return the learner for the settings of `Linear`."""
    return (RefiningLearner if settings.get("refine") else LinearLearner)(spec, settings)
