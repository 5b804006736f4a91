"""Load the sheets of a workbook. Its reader is optional, and so is imported only here."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.numbers import Cell
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.archives import find_compression
from edgetrain.inputs.tables.file_bytes import open_bytes


class Merged(NamedTuple):
    """A range of merged cells, by the positions from 0 of its first and its last row and column."""

    top: int
    left: int
    bottom: int
    right: int


@dataclass(frozen=True)
class Worksheet:
    """A sheet's cells. Only the first cell of a `merged` range has its value."""

    name: str
    rows: Sequence[Sequence[Cell]]
    merged: Sequence[Merged]
    is_hidden: bool


def load_worksheets(path: Path, chosen: str | None) -> list[Worksheet]:
    """Read the sheets that have cells into memory, or only the `chosen` one.

    Raises:
        DataFileInvalid: the file is damaged, or has no such sheet.
    """
    from python_calamine import (
        CalamineError,
        MergedCellsNotSupported,
        SheetTypeEnum,
        SheetVisibleEnum,
        load_workbook,
    )

    worksheets = []
    open_ranges: dict[str, list[Merged]] | None = None
    try:
        with open_bytes(path) as file:
            # With a path, calamine's errors name their cause, such as a password.
            book = load_workbook(path if find_compression(path) is None else file)
        sheets = [one for one in book.sheets_metadata if one.typ == SheetTypeEnum.WorkSheet]
        names = [one.name for one in sheets]
        wanted = names if chosen is None else [_find_name(path, names, chosen)]
        for one in (one for one in sheets if one.name in wanted):
            try:
                sheet = book.get_sheet_by_name(one.name, load_merged_cells=True)
                merged = [Merged(*first, *last) for first, last in sheet.merged_cell_ranges]
            except MergedCellsNotSupported:
                sheet = book.get_sheet_by_name(one.name, load_merged_cells=False)
                open_ranges = _read_open_ranges(path) if open_ranges is None else open_ranges
                merged = open_ranges.get(one.name, [])
            # Leading empty rows are kept, so that the rows' numbers are those that a spreadsheet shows.
            rows = sheet.to_python(skip_empty_area=False)
            worksheets.append(Worksheet(one.name, rows, sorted({*merged}), one.visible != SheetVisibleEnum.Visible))
    except CalamineError as error:
        raise _make_error(path, error) from error
    return worksheets


def _find_name(path: Path, names: Sequence[str], chosen: str) -> str:
    same = [chosen] if chosen in names else [name for name in names if plain(name) == plain(chosen)]
    if len(same) != 1:
        raise DataFileInvalid(f"{path} has no sheet {chosen}: expected {option('sheet')} with one of {listed(names)}")
    return same[0]


def _read_open_ranges(path: Path) -> dict[str, list[Merged]]:
    """Return the merged ranges of each sheet of an `.ods` file, which calamine does not report."""
    from xml.parsers.expat import ExpatError, ParserCreate
    from zipfile import BadZipFile, ZipFile

    ranges: dict[str, list[Merged]] = {}
    merged: list[Merged] = []
    row = next_row = column = 0

    def start(tag: str, attributes: Mapping[str, str]) -> None:
        nonlocal merged, row, next_row, column
        if tag in ("table:table-cell", "table:covered-table-cell"):
            height = max(int(attributes.get("table:number-rows-spanned", 1)), 1)
            width = max(int(attributes.get("table:number-columns-spanned", 1)), 1)
            if height * width > 1:
                merged.append(Merged(row, column, row + height - 1, column + width - 1))
            column += int(attributes.get("table:number-columns-repeated", 1))
        elif tag == "table:table-row":
            row = next_row
            next_row += int(attributes.get("table:number-rows-repeated", 1))
            column = 0
        elif tag == "table:table":
            merged = ranges[attributes.get("table:name", "")] = []
            next_row = 0

    parser = ParserCreate()
    parser.StartElementHandler = start
    try:
        with open_bytes(path) as file, ZipFile(file) as book, book.open("content.xml") as content:
            parser.ParseFile(content)
    except (BadZipFile, ExpatError, ValueError) as error:
        raise _make_error(path, error) from error
    return ranges


def _make_error(path: Path, cause: Exception) -> DataFileInvalid:
    return DataFileInvalid(f"{path} is not a valid workbook ({cause}): expected one that Excel can open")
