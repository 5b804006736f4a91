"""Ask the sites for tallies of their tables, and take the totals apart.

A *tally* is a vector of counts and sums, of which only the total over all sites is known here.
`contracts/sites/descriptions.py` has its layout.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Int64
from edgetrain.contracts import TallyQuestion
from edgetrain.contracts.sites.descriptions import (
    CURVE_NUMBERS,
    MAX_COLUMNS,
    Bounds,
    ColumnQuestion,
    SurvivalQuestion,
)
from edgetrain.errors import DataInvalid
from edgetrain.federated.sums.wide_sums import decode_digits


@dataclass(frozen=True)
class Part:
    """The total answer to a `ColumnQuestion`. An array is empty if the question did not ask for it."""

    counts: Int64
    digits: Int64
    words: Int64
    ranks: Int64
    bins: Int64

    @property
    def rows(self) -> int:
        """Return the rows of the sites that have the column."""
        return int(self.counts[0])

    @property
    def values(self) -> Bounds:
        """Return the bounds of the rows with a value."""
        return Bounds(*self.counts[1:3].tolist())

    @property
    def others(self) -> Bounds:
        """Return the bounds of the values that are none of the question's words."""
        return Bounds(*self.counts[3:5].tolist())

    @property
    def sums(self) -> tuple[int, Fraction, Fraction]:
        """Return how many numbers the sites have added, their sum, and the sum of their squares."""
        total, squares = decode_digits(self.digits) or (Fraction(0), Fraction(0))
        return int(self.counts[5]), total, squares


class Tallies:
    """Questions to the same sites about the same rows and groups. `rows` is known after the first."""

    def __init__(self, ask: Callable[[TallyQuestion], Int64], by: str | None, *, is_pooled: bool) -> None:
        self._ask = ask
        self._by = by
        self._is_pooled = is_pooled
        self.rows: int | None = None

    def count(self, columns: Sequence[ColumnQuestion]) -> list[Part]:
        """Return the answer to each question, from as many tallies as they need.

        Raises:
            DataInvalid: a tally has another length or impossible counts, or the rows have changed between two.
        """
        parts = []
        for batch in _divide_questions(columns):
            tally = self._tally(TallyQuestion(columns=batch, by=self._by, is_pooled=self._is_pooled))
            pieces = iter(np.split(tally, np.cumsum([size for column in batch for size in column.sizes])))
            parts += [Part(*(next(pieces) for _ in column.sizes)) for column in batch]
        for part in parts:
            self._check(np.concatenate([part.counts, part.words, part.ranks, part.bins]))
        return parts

    def count_curves(self, survival: SurvivalQuestion) -> Int64:
        """Return the totals [curves, CURVE_NUMBERS]. Raises as `count` does."""
        tally = self._tally(TallyQuestion(columns=(), by=self._by, survival=survival, is_pooled=self._is_pooled))
        self._check(tally)
        return tally.reshape(-1, CURVE_NUMBERS)

    def _tally(self, question: TallyQuestion) -> Int64:
        """Return a question's total, without the number of rows."""
        tally = self._ask(question)
        if tally.shape != (question.size,):
            raise DataInvalid(f"the sites' tally has the shape {list(tally.shape)}: expected {question.size} numbers")
        if self.rows not in (None, tally[0]):
            raise DataInvalid(
                f"the sites first had {self.rows:,} rows, and then {tally[0]:,}: "
                "describe them again when their data do not change"
            )
        self.rows = int(tally[0])
        return tally[1:]

    def _check(self, counts: Int64) -> None:
        if ((counts < 0) | (counts > (self.rows or 0))).any():
            raise DataInvalid(
                "the sum of the sites' tallies has impossible counts: expected each from 0 to the number of rows"
            )


def _divide_questions(columns: Sequence[ColumnQuestion]) -> Iterator[list[ColumnQuestion]]:
    """Yield the questions in order, in batches that each fit into a tally."""
    batch = list[ColumnQuestion]()
    size = 1
    for column in columns:
        size += sum(column.sizes)
        if size > limits.TALLY_NUMBERS or len(batch) == MAX_COLUMNS:
            yield batch
            batch = []
            size = 1 + sum(column.sizes)
        batch.append(column)
    if batch:
        yield batch


def choose_round_step(least: float) -> Fraction:
    """Return the first of 1, 2 or 5 times a power of ten that is at least `least`. A fraction keeps multiples exact."""
    power = Fraction(10) ** math.floor(math.log10(least))
    return next(factor * power for factor in (1, 2, 5, 10, 20) if factor * power >= least)
