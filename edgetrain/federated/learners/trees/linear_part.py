"""The linear model that a forest starts from: its tensors, and its scores.

Trees alone do badly on tables with weak columns or many categories, so `Trees(version=2)` adds their scores to those of
a ridge regression (docs/adr/0076). `linear_start.py` learns it.
"""

from dataclasses import dataclass, replace
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64

#: Prefix of the tensors' names in a model.
LINEAR: Final = "linear_"
#: Each tensor's type, and a letter for each of its axes: terms and scores.
LAYOUT: Final = {
    "feature": ("int32", "D"),
    "code": ("int32", "D"),
    "low": ("float32", "D"),
    "centre": ("float32", "D"),
    "high": ("float32", "D"),
    "weight": ("float32", "DK"),
    "gain": ("float32", "D"),
}
#: The `code` of a term that is 1 for all examples, of a number's value, and of a number's gap.
#: Those of categories are positive.
CONSTANT = -2
NUMBER = -1
GAP = 0
#: Within these bounds, float32 holds a range's width and its inverse.
MIN_WIDTH = 1e-30
MAX_BOUND = 1e30


@dataclass(frozen=True)
class LinearPart:
    """Terms, each with a `weight` for every score. The first one is constant, and `gain` is as in `Forest`.

    A number's term is limited to the range from `low` to `high`, and is its distance from the `centre` as a share of
    that range, or 0 for a gap. Any other term is 1 if its `feature` has that `code`.
    """

    feature: Array
    code: Array
    low: Float32
    centre: Float32
    high: Float32
    weight: Float32
    gain: Float32

    @classmethod
    def make_empty(cls, outputs: int) -> Self:
        """Return a part whose scores are 0."""
        return cls.from_rows([(0, CONSTANT, 0, 0, 1)], outputs)

    @classmethod
    def from_rows(cls, rows: list[tuple[int, int, float, float, float]], outputs: int) -> Self:
        """Return terms without weights, given the feature, code, low, centre and high of each."""
        columns = np.array(rows, np.float64).T
        feature, code = columns[:2].astype(np.int32, order="C")
        low, centre, high = columns[2:].astype(np.float32, order="C")
        weight = np.zeros((len(rows), outputs), np.float32)
        return cls(feature, code, low, centre, high, weight, np.zeros(len(rows), np.float32))

    def to_tensors(self, prefix: str = LINEAR) -> dict[str, Array]:
        """Return the tensors by their names in a model."""
        return {prefix + name: getattr(self, name) for name in LAYOUT}

    def select(self, terms: Array) -> Self:
        """Return a part with only these terms."""
        return replace(self, **{name: getattr(self, name)[terms] for name in LAYOUT})

    def has_valid_ranges(self) -> bool:
        """Return whether all terms are between -1 and 1, whatever the values."""
        is_ordered = (self.low >= -MAX_BOUND) & (self.low <= self.centre)
        is_ordered &= (self.centre <= self.high) & (self.high <= MAX_BOUND)
        return bool(is_ordered.all() and (self.high - self.low >= MIN_WIDTH).all())

    def compute_factors(self) -> Float32:
        """Return the inverse of each range's width."""
        return np.asarray(1 / (self.high - self.low))

    def compute_terms(self, values: Float32) -> Float32:
        """Return [terms, examples] for the result of `encode_features`."""
        terms = values.T[self.feature]
        is_gap = np.isnan(terms)
        numbers = np.flatnonzero(self.code == NUMBER)
        limited = np.clip(terms[numbers], self.low[numbers, None], self.high[numbers, None])
        limited -= self.centre[numbers, None]
        limited *= self.compute_factors()[numbers, None]
        limited[is_gap[numbers]] = 0
        # Every row is first treated as a category's term. The next lines overwrite those of the three other kinds.
        terms[:] = terms == self.code[:, None].astype(np.float32)
        terms[numbers] = limited
        terms[self.code == GAP] = is_gap[self.code == GAP]
        terms[self.code == CONSTANT] = 1
        return np.asarray(terms)

    def add_scores(self, values: Float32, scores: Float64 | Float32) -> None:
        """Add the weighted terms to the `scores`, in order.

        Each product is rounded to float32, as in `model.tflite`.
        """
        for term, weight in zip(self.compute_terms(values), self.weight, strict=True):
            scores += term[:, None] * weight
