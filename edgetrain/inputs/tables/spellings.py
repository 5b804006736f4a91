"""List how a prediction reads the cells of a category column, for readers that are not Edgetrain.

ONNX graphs and users' own code cannot call `read_categories`, so they get look-up tables of its results. These map a
word or a number to a *code*: 0 for an unknown text, 1 for the first category, and the number of categories + 1 for a
gap.

`tasks/export/tables/` puts the tables into ONNX graphs, and `exporting/usage/facts.py` uses them to describe a model
to its users. In all functions, `values` are the column's categories in their order, and `missing` are the task's own
texts for a *gap*, a cell without a value. `find_readings` returns the numbers that a text may be, with a point or a
comma as its decimal mark, and `read_cell_text` gives a number's usual spelling, with 15 digits.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final

import numpy as np

from edgetrain.inputs.answers import EVERY
from edgetrain.inputs.tables.cells import NO_NUMBER, gap_numbers, read_cell_text
from edgetrain.inputs.tables.marks import find_readings
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.values import read_categories

#: The code of a text that is neither a category nor a gap.
UNKNOWN: Final = 0


def find_codes(texts: Sequence[str], values: Sequence[str], missing: Collection[str]) -> list[int]:
    """Return the code that a prediction gives to each text.

    The texts are put into a table of one column, and read by the prediction's own function, so the two cannot differ.
    """
    gaps = {text.strip().lower() for text in missing}
    table = Table("the task", "", ("a column",), [np.array(texts, object)], np.arange(len(texts)), missing=gaps)
    # With `alone`, no cell affects how another is read. `places` has each text's position among the `values`.
    places, is_gap = read_categories(table, 0, values, alone=True)
    return [*np.where(is_gap, len(values) + 1, places + 1).tolist()]


def list_known_words(values: Sequence[str], missing: Collection[str]) -> dict[str, int]:
    """Return word -> code for the categories, the texts for gaps, and the words for yes, no and nothing.

    A word that this column reads as unknown is left out.
    """
    twins = _find_twins(values)
    # `EVERY` has all spellings of yes and no, and `NO_NUMBER` has `none` and `nil`. A word that is a twin's number is
    # left out, because reading it could raise an error.
    others = [word for word in (*missing, *EVERY, *NO_NUMBER) if twins.isdisjoint(find_readings(word))]
    words = [*dict.fromkeys([*values, *others])]
    codes = find_codes(words, values, missing)
    return {word: code for word, code in zip(words, codes, strict=True) if code != UNKNOWN}


def list_known_numbers(values: Sequence[str], missing: Collection[str]) -> dict[float, int]:
    """Return number -> code for the numbers that have a code however they are spelled, such as 7 for `7.0`.

    A reader has to try `list_known_words` first, because a known word wins over a number.
    """
    category_numbers = [number for value in values for number in find_readings(value)[:1]]
    twins = _find_twins(values)
    # 0 and 1 are tried, too, because they may be spellings of no and yes.
    candidates = dict.fromkeys([*category_numbers, *gap_numbers(missing), 0.0, 1.0])
    numbers = [number for number in candidates if float(read_cell_text(number)) not in twins]
    # The numbers are spelled like `+7.00000000000000000e+00`, so that they match categories as numbers, not as text.
    codes = find_codes([f"{number:+.17e}" for number in numbers], values, missing)
    return {number: code for number, code in zip(numbers, codes, strict=True) if code != UNKNOWN}


def _find_twins(values: Sequence[str]) -> set[float]:
    """Return the *twins*: numbers that several categories spell, as `007` and `7` do.

    A prediction refuses any other spelling of such a number, such as `7.0`.
    """
    counts = Counter(float(read_cell_text(number)) for value in values for number in find_readings(value)[:1])
    return {number for number, count in counts.items() if count > 1}
