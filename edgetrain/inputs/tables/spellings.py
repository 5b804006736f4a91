"""List how a prediction reads the cells of a category column, for readers that are not Edgetrain.

ONNX graphs and users' own code cannot call `read_categories`, so they get look-up tables of its results. These map a
word or a number to a *code*: 0 for an unknown text, 1 for the first category, and the number of categories + 1 for a
gap.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final

import numpy as np

from edgetrain.common.text.answers import EVERY
from edgetrain.inputs.tables.cells import NO_NUMBER, gap_numbers, read_cell_text
from edgetrain.inputs.tables.marks import find_readings
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.values import read_categories

UNKNOWN: Final = 0


def find_codes(texts: Sequence[str], values: Sequence[str], missing: Collection[str]) -> list[int]:
    """Return the code that a prediction gives to each text, in a column with these `values`.

    `missing` are the task's texts for gaps.
    """
    gaps = {text.strip().lower() for text in missing}
    table = Table("the task", "", ("a column",), [np.array(texts, object)], np.arange(len(texts)), missing=gaps)
    places, is_gap = read_categories(table, 0, values, alone=True)
    return [*np.where(is_gap, len(values) + 1, places + 1).tolist()]


def list_known_words(values: Sequence[str], missing: Collection[str]) -> dict[str, int]:
    """Return the codes of the categories, the task's gaps, and those words for yes, no and nothing that have one."""
    twins = _find_twins(values)
    others = [word for word in (*missing, *EVERY, *NO_NUMBER) if twins.isdisjoint(find_readings(word))]
    words = [*dict.fromkeys([*values, *others])]
    codes = find_codes(words, values, missing)
    return {word: code for word, code in zip(words, codes, strict=True) if code != UNKNOWN}


def list_known_numbers(values: Sequence[str], missing: Collection[str]) -> dict[float, int]:
    """Return the codes of the numbers that have one in any spelling. A known word wins over a number."""
    category_numbers = [number for value in values for number in find_readings(value)[:1]]
    twins = _find_twins(values)
    # 0 and 1 are tried, too, because they may be spellings of no and yes.
    candidates = dict.fromkeys([*category_numbers, *gap_numbers(missing), 0.0, 1.0])
    numbers = [number for number in candidates if float(read_cell_text(number)) not in twins]
    # No category has this spelling, which would make it a known word.
    codes = find_codes([f"{number:+.17e}" for number in numbers], values, missing)
    return {number: code for number, code in zip(numbers, codes, strict=True) if code != UNKNOWN}


def _find_twins(values: Sequence[str]) -> set[float]:
    """Return the numbers that several categories are, such as 007 and 7. A prediction refuses their other spellings."""
    counts = Counter(float(read_cell_text(number)) for value in values for number in find_readings(value)[:1])
    return {number for number, count in counts.items() if count > 1}
