"""Turn the totals of a column into its counts, mean and deviation, in all rows and in each group.

This is where the rule for small groups is applied to a total. Sites that do not pool have hidden their own small counts
already, and have sent bounds. A column's *categories* are its named words, then all other values, and then the gaps.
"""

import math
from collections.abc import Sequence
from fractions import Fraction
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Int64
from edgetrain.common.text.names import plain
from edgetrain.contracts.sites.descriptions import (
    MAX_WORDS,
    Bounds,
    ColumnDescription,
    HiddenCounts,
    PartialMoments,
)
from edgetrain.datasets.tables.label_survey import MAX_WHOLE
from edgetrain.datasets.tables.tally_questions import Part
from edgetrain.federated.hidden_counts import hide_counts
from edgetrain.inputs.answers import EVERY, one_spelling
from edgetrain.inputs.tables.cells import spell_number

#: The significant digits of a deviation, and the same decimals of its mean, if the number of values is hidden. All
#: digits would give that number away.
DIGITS: Final = 4


def guess_words(column: ColumnDescription, expected: Sequence[str] = ()) -> tuple[str, ...]:
    """Return a column's named words, and then those that may be rare at each site but frequent in the total.

    These are the `expected` ones, the other of yes and no, and the whole numbers near its codes.
    """
    words = [*column.words]
    if column.kind == "codes":
        codes = [*map(float, column.words)]
        words += [spell_number(code + side * far) for far in range(MAX_WHOLE) for code in codes for side in (1, -1)]
    elif column.kind == "words":
        words += expected
        words += EVERY if all(plain(word) in EVERY for word in column.words) else ()
    first = dict[str, str]()
    for word in words:
        first.setdefault(plain(word), word)
    return tuple(first.values())[:MAX_WORDS]


def add_counts(
    column: ColumnDescription, asked: Sequence[str], parts: Sequence[Part], min_group: int
) -> list[ColumnDescription]:
    """Return a column with its statistics: for all rows, and then for each group.

    Args:
        column: the column, with the words that the sites have named.
        asked: the words that were counted.
        parts: the totals of all rows, and then those of each group.
        min_group: the smallest count that is shown.
    """
    words, low, high = _bound_categories(column, asked, parts, min_group)
    if np.array_equal(low, high):
        rest = low[0] - low[1:].sum(0)
        low, high = hide_counts(np.vstack([low[1:], rest]), min_group)
    else:
        # Sites send the exact gaps of the numbers that they add.
        for cell in np.flatnonzero((low == high).all(1)):
            low[cell], high[cell] = (bounds[0] for bounds in hide_counts(low[cell : cell + 1], min_group))
    return [_describe_cell(column, words, *cell, min_group) for cell in zip(parts, low, high, strict=True)]


def _bound_categories(
    column: ColumnDescription, asked: Sequence[str], parts: Sequence[Part], min_group: int
) -> tuple[list[str], Int64, Int64]:
    """Return the words to name, and the lower and the upper bounds [parts, categories]."""
    # [parts, 2 bounds, asked words]
    counts = np.stack([part.words.reshape(2, -1) for part in parts])
    found = [word for word, count in zip(asked, counts[0, 0], strict=True) if count or word in column.words]
    spelling = one_spelling(found)
    members: dict[str, list[int]] = {}
    for word in found:
        members.setdefault(spelling[word], []).append(asked.index(word))
    # The named words were asked first, so a rare spelling never stands for one of them.
    usual = one_spelling(column.words)
    named = {
        usual.get(asked[places[0]], word): places
        for word, places in members.items()
        if asked[places[0]] in usual or counts[0, 0, places].sum() >= min_group
    }
    unnamed = sorted({*range(len(asked))}.difference(*named.values()))
    others = np.array([part.others for part in parts]) + counts[:, :, unnamed].sum(2)
    gaps = np.array([(part.rows - part.values.high, part.rows - part.values.low) for part in parts])
    bounds = np.stack([*(counts[:, :, places].sum(2) for places in named.values()), others, gaps], axis=2)
    low = bounds[:, 0]
    # Several words of a site may each be all its hidden rows, but not at once.
    free = np.array([part.rows for part in parts]) - low.sum(1)
    return [*named], low, np.minimum(bounds[:, 1], low + free[:, None])


def _describe_cell(
    column: ColumnDescription, words: Sequence[str], part: Part, low: Int64, high: Int64, min_group: int
) -> ColumnDescription:
    """Return the column for the rows of one part, whose categories have these bounds."""
    *of_words, others, gaps = map(Bounds, low.tolist(), high.tolist(), strict=True)
    values = Bounds(part.rows - gaps.high, part.rows - gaps.low)
    by_word = dict(sorted(zip(words, of_words, strict=True), key=lambda item: -item[1].low))
    if not words:
        others = Bounds(0, 0)
    counts = {"values": values, "gaps": gaps, "others": others}
    hidden: dict[str, Any] = {name: bounds for name, bounds in counts.items() if bounds.exact is None}
    if hidden_words := {word: bounds for word, bounds in by_word.items() if bounds.exact is None}:
        hidden["words"] = hidden_words
    known: dict[str, Any] = {name: bounds.exact for name, bounds in counts.items()}
    known["words"] = {word: bounds.low for word, bounds in by_word.items() if word not in hidden_words}
    known["hidden"] = HiddenCounts(**hidden) if hidden else None
    numbers, total, squares = part.sums
    is_complete = part.values == (numbers, numbers)
    if column.kind == "codes":
        # The mean of codes comes from the counts that are shown, because the true one would reveal a hidden count.
        numbers, total, squares = sum_codes(by_word)
        is_complete = values == (numbers, numbers)
    if numbers:
        known |= _compute_moments(numbers, total, squares, is_complete=is_complete, is_rounded=values.exact is None)
        known["numbers"] = round_count(numbers, values, min_group)
    # The shown codes may all be the same one, and their mean would then say that there is no other.
    if column.kind == "codes" and "partial" in known and not known["partial"].deviation:
        del known["partial"]
    return column.model_copy(update=known)


def sum_codes(counts: dict[str, Bounds]) -> tuple[int, Fraction, Fraction]:
    """Return the number of the rows whose code is known, the sum of those codes, and that of their squares."""
    codes = [(Fraction(float(word)), bounds.low) for word, bounds in counts.items()]
    total, squares = (sum((count * code**power for code, count in codes), Fraction(0)) for power in (1, 2))
    return sum(count for _, count in codes), total, squares


def round_count(count: int, values: Bounds, min_group: int) -> int:
    """Return how many of a column's `values` a figure is said to cover, so that no small difference shows."""
    if count == values.exact:
        return count
    return values.low if count >= values.low else count // min_group * min_group or count


def _compute_moments(
    numbers: int, total: Fraction, squares: Fraction, *, is_complete: bool, is_rounded: bool
) -> dict[str, Any]:
    """Return the fields of a `ColumnDescription` for the mean and the deviation."""
    # The sums are exact fractions, so the variance loses no digits in the subtraction.
    variance = max(squares / numbers - (total / numbers) ** 2, Fraction(0))
    moments = {"mean": float(total / numbers), "deviation": math.sqrt(variance)}
    if is_complete and numbers > 1:
        moments["sample_deviation"] = math.sqrt(variance * numbers / (numbers - 1))
    if variance and (is_rounded or not is_complete):
        decimals = DIGITS - 1 - math.floor(math.log10(moments["deviation"]))
        moments = {name: round(value, decimals) for name, value in moments.items()}
    return moments if is_complete else {"partial": PartialMoments(**moments)}
