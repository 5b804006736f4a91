"""Choose the sheet of a workbook that is the table, among summaries, notes and hidden copies (ADR 54).

`known` are the names of columns that a task or the user expects. Names are compared in their `plain` form.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import read_cell_text
from edgetrain.inputs.tables.headers import find_row_of_names, read_top_rows
from edgetrain.inputs.tables.sheets import NoTable, Row, Sheet

#: A sheet with another header is a summary if the table has this many times its rows.
SUMMARY_FACTOR: Final = 10


@dataclass(frozen=True)
class _Candidate:
    """A sheet with its first rows, the number of all that are not empty, and its row with known names if it has one."""

    sheet: Sheet
    top: list[Row]
    rows: int
    names: tuple[str, ...]


def choose_worksheet(
    where: str, sheets: Sequence[Sheet], known: Collection[str], *, is_prediction: bool
) -> tuple[Sheet, list[Row], list[str]]:
    """Return the sheet that is the table, its first rows, and the names of the other sheets that have content.

    Raises:
        NoTable: no sheet has rows.
        DataFileInvalid: another visible sheet may be the table, too.
    """
    wanted = {*map(plain, known)}
    candidates = [_describe(sheet, top, known) for sheet in sheets if (top := read_top_rows(sheet))]
    if not candidates:
        raise NoTable(f"{where} has no rows: expected a table")

    def rank(one: _Candidate) -> tuple[int, ...]:
        """Return the criteria for a sheet, the most important first."""
        width = len(one.top[0][1])
        if one.names:
            cells = one.rows * len({*one.names} - {""})
            return True, not one.sheet.is_hidden, len(wanted.intersection(one.names)), cells
        return False, not one.sheet.is_hidden, len(one.top) if width > 1 else 0, width

    table = max(candidates, key=rank)
    others = [one for one in candidates if one is not table]
    rivals = [
        one.sheet.name
        for one in others
        if one.names
        and one.sheet.is_hidden == table.sheet.is_hidden
        # New rows lack the label.
        and _may_be_table(one, table, wanted, max_lacking=int(is_prediction))
    ]
    if rivals:
        raise DataFileInvalid(
            f"{where}: the sheets {listed([table.sheet.name, *rivals])} have the table's columns: "
            f"expected only one, or {option('sheet')} with its name; to use all, save each as a file of one folder"
        )
    return table.sheet, table.top, [one.sheet.name for one in others]


def _describe(sheet: Sheet, top: list[Row], known: Collection[str]) -> _Candidate:
    at = find_row_of_names(top, known)
    names = () if at is None else tuple(plain(read_cell_text(cell)) for cell in top[at][1])
    return _Candidate(sheet, top, sum(any(cell != "" for cell in cells) for _, cells in sheet.rows()), names)


def _may_be_table(other: _Candidate, table: _Candidate, wanted: Collection[str], *, max_lacking: int) -> bool:
    """Return whether a sheet has the `table`'s header, or nearly its columns and too many rows for a summary."""
    if other.names == table.names:
        return True
    names = {*other.names} - {""}
    columns = {*table.names} - {""}
    if SUMMARY_FACTOR * other.rows < table.rows or 2 * len(names & columns) <= len(columns):
        return False
    is_extract = names < columns and not max_lacking
    return not is_extract and len((columns - names).intersection(wanted)) <= max_lacking
