"""The terms of a regression, and their values for a client's rows.

A *term* is one input of the regression: the constant, a number, or a *level* of a category. Each category also has a
level for all words that the task does not list. A *gap* is a missing cell. Clients sum over all terms, and the server
decides from the counts which of them get a coefficient.

The terms are those of the trees' `LinearPart`, so a regression is served and exported as a forest without splits.
"""

from dataclasses import replace
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.linear.algebra import multiply
from edgetrain.federated.learners.trees.arithmetic import EXPONENTS, MIN_EXPONENT, to_float32
from edgetrain.federated.learners.trees.features import list_features
from edgetrain.federated.learners.trees.linear_part import CONSTANT, GAP, NUMBER, LinearPart

#: A `LinearPart` limits each number to a range, and divides it by the range's width. This range limits no number that
#: is accepted, and as a power of two it rounds none.
MAX_VALUE: Final = 2.0**60
#: The most standard deviations between a number and the task's mean. The sums have room for the squares of these.
MAX_DEVIATIONS: Final = 1e11
#: The rows whose terms are computed at once, which bounds the temporary arrays.
CHUNK_ROWS: Final = 4096
#: For each binary exponent of float32, the power of ten that gives its largest number six whole digits.
DECIMAL_SCALES: Final = 10.0 ** (6 - np.ceil((MIN_EXPONENT + np.arange(EXPONENTS)) * np.log10(2)))
#: The names of the constant term, and of the levels that are no word of the task.
INTERCEPT: Final = "(intercept)"
OTHER: Final = "(other)"
MISSING: Final = "(missing)"


class Term(NamedTuple):
    """A term in the user's words: its `column`, and the `level` of a category or the `part` of a date, if any."""

    column: str
    level: str | None = None
    part: str | None = None

    @property
    def name(self) -> str:
        """Return the name in a table of coefficients, such as `age`, `sex=male` or `visit (year)`."""
        column = self.column if self.part is None else f"{self.column} ({self.part})"
        return column if self.level is None else f"{column}={self.level}"


class Design:
    """The terms of a task. With `marks_gaps`, a column's gaps get a term, and otherwise their rows are left out.

    Attributes:
        features: the values that a row gives, as for trees.
        terms: the terms, of which the first is the constant.
        feature: [terms], the index of each term's feature.
        is_number: [terms].
        is_level: [terms], whether it is a category's level. One level of each category is the reference.

    Raises:
        TaskInvalid: a column has free text.
    """

    def __init__(self, spec: TaskSpec, outputs: int, *, marks_gaps: bool) -> None:
        self.features = list_features(spec)
        self._marks_gaps = marks_gaps
        if texts := [one.column for one in self.features if one.is_word]:
            raise TaskInvalid(
                f"task {spec.task!r} has free text in {texts[0]}, which has no coefficient: "
                "expected only numbers, categories and dates for a regression; leave it out, or train a network"
            )
        columns = {one["name"]: one for one in (spec.input_spec.columns or {}).get("columns", ())}
        parts = {name: iter(_name_parts(one["parts"])) for name, one in columns.items() if one["kind"] == "date"}
        # A row is (feature, code, centre, term).
        rows = [(0, CONSTANT, 0.0, Term(INTERCEPT))]
        unfitted = []
        for index, feature in enumerate(self.features):
            name = feature.column
            if feature.categories:
                levels = enumerate(columns[name]["values"], 1)
                rows += [(index, code, 0.0, Term(name, level)) for code, level in (*levels, (GAP, OTHER))]
                gap = index, feature.categories + 1, 0.0, Term(name, MISSING)
            else:
                centre = min(max(feature.mean, -MAX_VALUE), MAX_VALUE)
                rows.append((index, NUMBER, centre, Term(name, part=next(parts[name]) if name in parts else None)))
                gap = index, GAP, 0.0, Term(name, MISSING)
            # The parts of a date share one mark.
            is_last = index + 1 == len(self.features) or self.features[index + 1].column != name
            if feature.mark >= 0 and is_last and marks_gaps:
                rows.append(gap)
            elif feature.mark >= 0 and feature.categories:
                unfitted.append(gap)
        self.terms = [term for *_, term in rows]
        self._served = LinearPart.from_rows(
            [(index, code, -MAX_VALUE, centre, MAX_VALUE) for index, code, centre, _ in rows + unfitted], outputs
        )
        self._fitted = self._served.select(np.arange(len(rows)))
        self.feature = self._fitted.feature
        self.is_number = self._fitted.code == NUMBER
        self.is_level = np.array([one.categories > 0 for one in self.features])[self.feature]
        self.is_level[0] = False
        # For a category, the code of a number's gap is that of an unknown word.
        self._others = np.flatnonzero(self.is_level & (self._fitted.code == GAP))
        deviations = np.array([abs(one.deviation) or 1.0 for one in self.features])[self.feature]
        self._deviation = np.where(self.is_number, deviations, 1.0)
        # This turns the terms of the `LinearPart` into those of the fit, whose numbers are standardised.
        self._scale = np.where(self.is_number, 2 * MAX_VALUE, 1.0) / self._deviation

    def find_gaps(self, values: Float32) -> Array:
        """Return [rows, features] for the result of `encode_features`: whether a cell is a gap."""
        gap_codes = np.array([one.categories + 1 if one.categories else np.nan for one in self.features], np.float32)
        return np.asarray(np.isnan(values) | (values == gap_codes))

    def find_usable(self, gaps: Array) -> Array:
        """Return for each row whether it is fitted in spite of its `gaps`."""
        return np.asarray(self._marks_gaps | ~gaps.any(1))

    def compute_terms(self, values: Float32) -> Float64:
        """Return [terms, rows]. Numbers are standardised with the task's mean and deviation.

        Raises:
            DataInvalid: a number is too large for the sums.
        """
        terms = np.empty((len(self.terms), len(values)))
        for rows in (slice(first, first + CHUNK_ROWS) for first in range(0, len(values), CHUNK_ROWS)):
            terms[:, rows] = self._fitted.compute_terms(restore_decimals(values[rows]))
        terms[self._others] = values.T[self.feature[self._others]] == 0
        terms *= self._scale[:, None]
        largest = np.maximum(terms.max(1, initial=0), -terms.min(1, initial=0))
        for term in np.flatnonzero(largest >= np.minimum(MAX_DEVIATIONS, MAX_VALUE / 2 / self._deviation)):
            raise DataInvalid(
                f"{self.terms[term].column} has a number that is too far from the task's mean for a regression: "
                "correct it, or give the column another `mean` and `deviation` in the task's file"
            )
        return terms

    def get_own_units(self) -> Float64:
        """Return the matrix [terms, terms] whose transpose turns the fit's weights into the columns' own units."""
        matrix = np.diag(1 / self._deviation)
        matrix[1:, 0] = -self._fitted.centre[1:] / self._deviation[1:]
        return matrix

    def get_deviations(self) -> Float64:
        """Return by how much of its own unit each term is divided in the fit."""
        return self._deviation

    def make_linear_part(self, weights: Float64, means: Float64) -> LinearPart:
        """Return the part that computes the scores of the fit's `weights`, [terms, scores], also for rows with gaps.

        A missing number counts as the task's mean. A missing category counts as the mixture of the levels in `means`,
        which has each term's mean over the fitted rows. Gaps that have a term of their own get its weight.
        """
        served = np.zeros(self._served.weight.shape)
        served[: len(weights)] = weights
        for gap in range(len(weights), len(served)):
            levels = self.is_level & (self.feature == self._served.feature[gap])
            served[gap] = multiply(means[levels, None], weights[levels])[0]
        # A `LinearPart` has no term for unknown words. Their weight becomes part of the constant, and all other levels
        # of their category undo it.
        for other in self._others:
            is_sibling = self._served.feature == self.feature[other]
            is_sibling[0] = False
            served[is_sibling] -= weights[other]
            served[0] += weights[other]
        served[: len(weights)] *= self._scale[:, None]
        return replace(self._served, weight=to_float32(served))


def restore_decimals(values: Float32) -> Float64:
    """Return the decimal numbers that were rounded to these, if they had about six digits, and else the same numbers.

    The error of float32 would otherwise show in the sixth digit of a coefficient that is small beside its error.
    """
    exact = values.astype(np.float64)
    scale = DECIMAL_SCALES[np.frexp(values)[1] - MIN_EXPONENT]
    restored = exact
    # The shorter number is tried last, and so wins.
    for factor in (10 * scale, scale):
        rounded = np.rint(exact * factor) / factor
        with np.errstate(over="ignore"):
            restored = np.where(rounded.astype(np.float32) == values, rounded, restored)
    return restored


def _name_parts(parts: list[str]) -> list[str]:
    """Return a name for each input of a date with these parts."""
    return [name for part in parts for name in ([part] if part == "year" else [f"{part}, sine", f"{part}, cosine"])]
