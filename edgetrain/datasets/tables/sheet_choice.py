"""Choose the part of a file that is the table: a workbook's sheet, or text split by one of the separators."""

import re
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Final

from edgetrain.datasets.tables.columns import Wanted
from edgetrain.datasets.tables.headers import TOP, Header, find_header, listed, rows_below, text_of, with_row_names
from edgetrain.datasets.tables.sheets import Sheet, sheets_in
from edgetrain.datasets.tables.targets import Targets
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import Classes
from edgetrain.text.numbers import number_in

#: Control characters, which occur only in binary files.
CONTROL: Final = re.compile(r"[\x00-\x08\x0e-\x1a]")


@dataclass(frozen=True)
class Form:
    """The expected content of a table: a column `label` with classes, and the wanted columns of numbers, in at most `most` rows.

    If numbers are learned instead of classes, `label` is the first of their columns.
    """

    label: str
    classes: Classes | Targets
    wanted: Wanted
    most: int
    #: For text that is not Unicode.
    encoding: str | None = None


class NoLabels(DataFileInvalid):
    """A file has no column of labels, and may not be a table."""


def sheet_of(path: Path, form: Form) -> tuple[Sheet, Header]:
    """Return the sheet, or the text split by the separator, that has a column of labels.

    Raises:
        NoLabels: none has.
        DataFileInvalid: the file is damaged, or several have.
    """
    sheets = sheets_in(path, form.encoding, {form.label, *form.classes.names, *form.wanted.names})
    candidates = [(sheet, find_header(sheet, form.label, form.wanted.count or 0)) for sheet in sheets]
    candidates = [
        (sheet, header)
        for sheet, header in candidates
        if sheet.separator != " " or _is_aligned(sheet, header, form.classes)
    ]
    sheet, header = max(candidates, key=lambda pair: (bool(pair[1].labels), pair[0].separator != " ", pair[1].filled))
    where = f"{path}, {sheet.unit} {header.line}"
    if not header.labels:
        raise NoLabels(_without_labels(path, sheet, header, form.label))
    if len(header.labels) > 1:
        raise DataFileInvalid(f"{where}: {len(header.labels)} columns are named {form.label}: expected only one")
    tables = [sheet.name for sheet, header in candidates if header.labels]
    if sheet.unit == "row" and len(tables) > 1:
        raise DataFileInvalid(f"{path}: sheets {listed(tables)} have a column named {form.label}: expected only one")
    return sheet, with_row_names(sheet, header)


def _is_aligned(sheet: Sheet, header: Header, classes: Classes | Targets) -> bool:
    """Return whether one of the first two rows has a class below the name of the labels. In prose, which also has spaces, none has.

    The other row may be a line between the names and the examples.
    """
    rows = islice(rows_below(sheet, header), 2)
    below = [cell for row in rows for at in header.labels for cell in row[at : at + 2]]
    return any(classes.number_of(text_of(cell)) is not None for cell in below)


def _without_labels(path: Path, sheet: Sheet, header: Header, label: str) -> str:
    names = [name for name in header.names if name]
    if any(CONTROL.search(text_of(cell)) for _, cells in islice(sheet.rows(), TOP) for cell in cells):
        return f"{path} is not a table: expected text, a workbook or Parquet"
    numbers = any(number_in(name, ".") is not None for name in names)
    return (
        f"{path}: there is no column {label}: expected one, or another name with --label-column; found {listed(names) or 'no names'}"
        + (" (the line with the column names may be missing)" if numbers else "")
        + sheet.doubt
    )
