"""The linear model that a forest starts from: its tensors, and its scores.

Trees alone do badly on tables with weak columns or many categories, so from version 2 on, their scores are added to
those of a ridge regression (docs/adr/0076). `linear_start.py` learns it.

The trees' learner, personal models, warm starts and the exports use this class. The words:

- A *feature* is one value that trees can split: a number, or a category's code from 1 (`features.py`). A *gap* is a
  missing number, which is NaN.
- A *term* is one input of the regression, and is computed from one feature. Its `code` says how.
- A *score* is one raw output of the forest: a predicted number or a logit.
"""

from dataclasses import dataclass, replace
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts.learners import LINEAR

#: Each tensor's type, and a letter for each of its axes: D counts the terms, and K the scores.
LAYOUT: Final = {
    "feature": ("int32", "D"),
    "code": ("int32", "D"),
    "low": ("float32", "D"),
    "centre": ("float32", "D"),
    "high": ("float32", "D"),
    "weight": ("float32", "DK"),
    "gain": ("float32", "D"),
}
#: The `code` of three kinds of terms. A positive code is that of a category.
CONSTANT = -2
NUMBER = -1
GAP = 0
#: Within these bounds, float32 holds a range's width and its inverse.
MIN_WIDTH = 1e-30
MAX_BOUND = 1e30


@dataclass(frozen=True)
class LinearPart:
    """A linear model. Each array has an entry for each term, and `weight` is [terms, scores].

    A term's value depends on its `code`:

    - `CONSTANT`: 1. The first term is of this kind.
    - `NUMBER`: (clip(value, low, high) - centre) / (high - low), or 0 for a gap.
    - `GAP`: 1 if the value is missing, and otherwise 0.
    - A category's code: 1 if the value equals the code, and otherwise 0.

    The value is that of the feature whose index is in `feature`. `gain` is the term's reduction of the loss.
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
        """Return a part with only the constant term, whose weights for all `outputs` scores are 0."""
        return cls.from_rows([(0, CONSTANT, 0, 0, 1)], outputs)

    @classmethod
    def from_rows(cls, rows: list[tuple[int, int, float, float, float]], outputs: int) -> Self:
        """Return a part whose weights and gains are 0. Each row is one term: (feature, code, low, centre, high)."""
        columns = np.array(rows, np.float64).T
        feature, code = columns[:2].astype(np.int32, order="C")
        low, centre, high = columns[2:].astype(np.float32, order="C")
        weight = np.zeros((len(rows), outputs), np.float32)
        return cls(feature, code, low, centre, high, weight, np.zeros(len(rows), np.float32))

    def to_tensors(self, prefix: str = LINEAR) -> dict[str, Array]:
        """Return the tensors by their names in a model."""
        return {prefix + name: getattr(self, name) for name in LAYOUT}

    def select(self, terms: Array) -> Self:
        """Return a part with only the terms at these indices."""
        return replace(self, **{name: getattr(self, name)[terms] for name in LAYOUT})

    def has_valid_ranges(self) -> bool:
        """Return whether each range contains its centre, and is neither too wide nor too narrow for float32.

        Then all terms are between -1 and 1, whatever the values.
        """
        is_ordered = (self.low >= -MAX_BOUND) & (self.low <= self.centre)
        is_ordered &= (self.centre <= self.high) & (self.high <= MAX_BOUND)
        return bool(is_ordered.all() and (self.high - self.low >= MIN_WIDTH).all())

    def compute_factors(self) -> Float32:
        """Return the inverse of each range's width."""
        return np.asarray(1 / (self.high - self.low))

    def compute_terms[Values: (Float32, Float64)](self, values: Values) -> Values:
        """Return [terms, examples]. `values` is [examples, features], as `encode_features` returns it."""
        # Each term's row starts as a copy of its feature's values.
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
        """Add the weighted terms of `values` [examples, features] to `scores` [examples, scores], in place.

        The terms are added in their order, and each product is rounded to float32, as in `model.tflite`.
        """
        for term, weight in zip(self.compute_terms(values), self.weight, strict=True):
            scores += term[:, None] * weight
