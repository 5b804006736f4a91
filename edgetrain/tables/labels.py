"""Read the labels of a table's rows."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.errors import DataFileInvalid
from edgetrain.tables.cells import Array, distinct, text_of
from edgetrain.tables.table import Table
from edgetrain.text.classes import Classes, plain

#: Usual names of the column, the most likely first.
USUAL: Final = ("label", "labels", "class", "target", "outcome")
WITHOUT_LABEL: Final = "Skipped rows without a label"
REMEDY: Final = "one, or another name with --label-column"


def with_classes(table: Table, place: int, classes: Classes) -> tuple[Table, Array]:
    """Return the rows that have a label, and their classes.

    Raises:
        DataFileInvalid: a label is not a class.
    """
    cells, codes = distinct(table.columns[place])
    numbers = np.array(
        [-1 if (number := classes.number_of(text_of(cell))) is None else number for cell in cells], np.int64
    )[codes]
    unlabelled = (numbers < 0) & table.numbers(place).gaps
    if (wrong := (numbers < 0) & ~unlabelled).any():
        row = int(wrong.argmax())
        raise DataFileInvalid(
            f"{table.where}, {table.unit} {table.lines[row]} {classes.refusal(text_of(cells[codes[row]]))}{table.doubt}"
        )
    return table.without(unlabelled, WITHOUT_LABEL), numbers[~unlabelled]


def with_numbers(table: Table, places: Sequence[int]) -> tuple[Table, Array]:
    """Return the rows that have all their labels, and these, [rows, columns].

    Raises:
        DataFileInvalid: a label is not a number.
    """
    values = np.stack([table.checked_numbers(place).values for place in places], 1)
    unlabelled = np.asarray(np.isnan(values).any(1))
    return table.without(unlabelled, WITHOUT_LABEL), values[~unlabelled]


def label_column(table: Table, places: Sequence[int]) -> tuple[int, str]:
    """Return the one of these columns that has the labels if the user names none, and the reason.

    Raises:
        DataFileInvalid: the table does not show it.
    """
    named = [place for place in places if table.names[place]]
    if len(named) < len(("input", "label")):
        raise DataFileInvalid(f"{table.where}: expected at least two columns, one of them with labels")
    for usual in USUAL:
        for place in named:
            if plain(table.names[place]) == usual:
                return place, "by its name"
    words = [
        place
        for place in named[:-1]
        if table.numbers(place).words.any() and 2 * len(distinct(table.columns[place])[0]) <= len(table)
    ]
    if words and table.has_header:
        raise DataFileInvalid(
            f"{table.where}: the labels may be in the last column, {table.names[named[-1]]}, or in one with words, such as "
            f"{table.names[words[0]]}: expected --label-column"
        )
    return named[-1], "the last column"
