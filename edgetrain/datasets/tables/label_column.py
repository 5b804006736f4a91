"""Guess which column of a table contains the labels, if the user names none."""

from collections.abc import Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from edgetrain.datasets.tables.headers import TOP, text_of
from edgetrain.datasets.tables.sheets import Row, Sheet, sheets_in
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import plain
from edgetrain.text.numbers import Cell, is_word, number_in

#: Usual names of such a column, the most likely first.
USUAL: Final = ("label", "labels", "class", "target")
#: Rows that are searched for repeated words.
LOOKED_AT: Final = 1_000


def find_label_column(path: Path, encoding: str | None) -> tuple[str, str]:
    """Return a column's name and the reason: a usual name, the only column with repeated words, or the last column.

    Raises:
        DataFileInvalid: no row contains names.
    """
    sheets = [(sheet, *_names_in(sheet)) for sheet in sheets_in(path, encoding, USUAL)]
    sheet, line, names = max(
        sheets, key=lambda candidate: (candidate[0].separator != " ", sum(map(bool, candidate[2])))
    )
    filled = [name for name in names if name]
    if len(filled) < 2:
        raise DataFileInvalid(f"{path}: expected a line with at least two column names")
    for usual in USUAL:
        for name in filled:
            if plain(name) == usual:
                return name, "by its name"
    rows = [cells for at, cells in islice(sheet.rows(), LOOKED_AT) if at > line and len(cells) == len(names)]
    words = [name for at, name in enumerate(names) if name and _has_classes([cells[at] for cells in rows])]
    if len(words) == 1:
        return words[0], "the only column with repeated words"
    return filled[-1], "the last column"


def _names_in(sheet: Sheet) -> tuple[int, list[str]]:
    """Return the row with the most cells that are not numbers, and its line."""
    rows: list[Row] = [
        (line, cells)
        for line, cells in islice(sheet.rows(), TOP)
        if not any(number_in(cell, ".") is not None for cell in cells)
    ]
    line, cells = max(rows, key=lambda row: sum(map(bool, map(text_of, row[1]))), default=(0, ()))
    return line, [text_of(cell) for cell in cells]


def _has_classes(cells: Sequence[Cell]) -> bool:
    """Return whether a column has words that mostly repeat: names and times differ in each row."""
    texts = [text_of(cell) for cell in cells]
    return bool(texts) and all(texts) and all(map(is_word, cells)) and 2 * len(set(texts)) <= len(texts)
