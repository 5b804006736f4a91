"""Read a table from any supported file: text with separators, a workbook, or Parquet.

A row is left out only if the file's structure shows that it is not an example, and then the table's notes name it.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice, takewhile
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.answers import EVERY
from edgetrain.common.text.names import plain
from edgetrain.common.text.numbers import Mark
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import NO_NUMBER, is_gap, is_number, read_cell_text
from edgetrain.inputs.tables.headers import Header, choose_sheet, is_of_numbers, read_header, recurs
from edgetrain.inputs.tables.renaming import apply_renames
from edgetrain.inputs.tables.sheets import Row, Sheet, read_sheets
from edgetrain.inputs.tables.table import Table, format_lines
from edgetrain.inputs.tables.totals import Totals, without_totals

#: A whole table is in memory: with ten columns it takes some 1,000 MB.
MAX_ROWS: Final = 2_000_000
#: Rows that are Python objects at a time, which take much more memory than arrays.
BLOCK: Final = 2_048
#: Rows of units or descriptions that may be between the names and the first example.
DESCRIPTIONS: Final = 2
#: A unit in such a row.
UNIT: Final = re.compile(r"[^\s\d]\S{0,7}")
SEPARATORS: Final = re.compile(r"[;,\t|]")
STARTS_AS_NUMBER: Final = re.compile(r"\W*\d")
#: A number that ends before its first digit, or before that of its exponent.
UNFINISHED: Final = re.compile(r"[+-][.,]?|[+-]?\d[\d.,]*[eE][+-]?")
CUT_OFF: Final = "Skipped last lines that are cut off"
#: The words of the options -> their meaning.
DATE_ORDERS: Final[Mapping[str | None, bool]] = {"day-first": True, "month-first": False}
DECIMAL_MARKS: Final[Mapping[str | None, Mark]] = {"point": ".", "comma": ","}
#: The lines that are not rows, by the remark about them.
Skipped = dict[str, list[int]]


@dataclass(frozen=True)
class Reading:
    """What a user says about a file. `names` are expected names of columns, and `words` other text in it, which shows its code page."""

    names: Collection[str] = ()
    words: Collection[str] = ()
    encoding: str | None = None
    header: bool | None = None
    totals: Totals | None = None
    missing: Collection[str] = ()
    day_first: bool | None = None
    decimal: Mark | None = None
    #: See `edgetrain.inputs.tables.renaming`.
    rename_columns: Mapping[str, str] = field(default_factory=dict)
    rename_values: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    #: Set for predictions, to the names of the task's columns of numbers. No row is then left out because of the other rows.
    measured: Collection[str] | None = None
    #: The names of the task's columns of free text.
    texts: Collection[str] = ()
    #: The last line of a log may be cut off. The default is None, because False would change the ids of data sets.
    is_log: bool | None = None

    def apply(self, table: Table) -> Table:
        """Return the table with what the user says about its gaps, numbers and dates."""
        missing = {*table.missing, *(text.strip().lower() for text in self.missing)}
        return replace(table, missing=missing, decimal=self.decimal, day_first=self.day_first, _read={})


@dataclass(frozen=True)
class Layout:
    """The `sheet` that has a file's table, and its `header`. The rows follow line `begin`; `notes` name what is before them."""

    sheet: Sheet
    header: Header
    begin: int
    units: tuple[str, ...]
    notes: tuple[tuple[str, str], ...]


def read_table(path: Path, reading: Reading, body: bytes | None = None, *, max_columns: int | None = None) -> Table:
    """Read a file's table, or the text in `body`, for which `path` is only a name.

    Raises:
        NoTable: it has none.
        TooWide: text has more than `max_columns`.
        DataFileInvalid: it is damaged or too long, a row has another width, or it has two readings; the message names the remedy.
    """
    layout = find_layout(path, reading, body, max_columns=max_columns)
    notes: list[tuple[str, str]] = []
    table = build_table(path, reading, layout, read_rows(path, reading, layout, notes))
    table.notes.extend(notes)
    totals = reading.totals or (None if reading.measured is None else "keep")
    return apply_renames(without_totals(table, totals), reading.rename_columns, reading.rename_values)


def find_layout(path: Path, reading: Reading, body: bytes | None = None, *, max_columns: int | None = None) -> Layout:
    """Find the table in a file, by its first rows. Raises as `read_table` does."""
    names = (*reading.names, *(name for name in reading.rename_columns if not name.isdigit()))
    words = (*reading.words, *(old for changes in reading.rename_values.values() for old in changes))
    sheets = read_sheets(path, reading.encoding, {*names, *words}, body, max_columns=max_columns)
    if reading.texts and sheets and sheets[0].separator and _has_only_text(sheets[0], reading):
        sheets = sheets[:1]  # its spaces and semicolons separate nothing
    sheet, top, others = choose_sheet(str(path), sheets, names)
    header = read_header(str(path), sheet, top, names, has_names=reading.header)
    below = [row for row in top if row[0] > header.line and header.is_written]
    described = _descriptions(below) if reading.measured is None else _units(below, header, reading)
    skipped = {
        "Skipped lines above the table": [line for line, _ in top if line < header.line + (not header.is_written)],
        "Skipped lines that describe the columns": [line for line, _ in described],
    }
    units = next((cells for _, cells in described if len(cells) == len(header.names)), ())
    return Layout(
        sheet,
        header,
        max([header.line, *(line for line, _ in described)]),
        tuple(text if UNIT.fullmatch(text) else "" for text in map(read_cell_text, units)),
        (*_notes(path, sheet, skipped), *(("Skipped sheets", f"{path.name}, {name}") for name in others)),
    )


def read_rows(path: Path, reading: Reading, layout: Layout, notes: list[tuple[str, str]]) -> Iterator[Row]:
    """Yield all rows of a file. If a log's last line is cut off, it is named in `notes` instead."""
    sheet = layout.sheet
    if not (reading.is_log and sheet.separator):
        yield from sheet.rows()
        return
    before: Row | None = None
    last: Row | None = None
    for row in (row for row in sheet.rows() if row[1]):
        if last is not None:
            yield last
        before, last = last, row
    if before and last and before[0] > layout.begin and _is_cut_off(last, before, layout.header):
        notes.extend(_notes(path, sheet, {CUT_OFF: [last[0]]}))
    elif last:
        yield last


def _is_cut_off(row: Row, before: Row, header: Header) -> bool:
    """Return whether a line lacks cells, or ends within a number, or within the word or the date above it."""
    texts, above = [*map(read_cell_text, row[1])], read_cell_text(before[1][-1])
    is_open = any("\n" in text or "\r" in text for text in texts)  # a quote has taken all further lines
    if is_open or not any(texts) or len(texts) > len(header.names) or _is_remark(texts, len(header.names), len(texts)):
        return False
    end = texts[-1]
    is_part = end not in ("", above) and above.startswith(end) and not is_number(above)
    return any(header.names[len(texts) :]) or is_part or (is_number(above) and UNFINISHED.fullmatch(end) is not None)


def build_table(path: Path, reading: Reading, layout: Layout, rows: Iterable[Row]) -> Table:
    """Return these rows of a file as a table.

    Raises:
        DataFileInvalid: they are too many, or one has another width.
    """
    sheet, header, skipped = layout.sheet, layout.header, Skipped()
    lines, columns = _columns(path, sheet, len(header.names), select_rows(path, reading, layout, rows, skipped))
    table = Table(
        str(path), path.name, header.names, columns, lines, sheet.unit, header.is_written, sheet.separator,
        units=layout.units, notes=[*layout.notes, *_notes(path, sheet, skipped)], doubt=sheet.doubt,
    )  # fmt: skip
    return reading.apply(table)


def select_rows(path: Path, reading: Reading, layout: Layout, rows: Iterable[Row], skipped: Skipped) -> Iterator[Row]:
    """Yield the table's rows with a cell for each column, and add the lines of the others to `skipped`.

    Raises:
        DataFileInvalid: a row has another width.
    """
    sheet, header = layout.sheet, layout.header
    width, names = len(header.names), [name for name in header.names if name]
    last = max((at for at, name in enumerate(header.names) if name), default=0)
    for line, cells in rows:
        if line <= layout.begin:
            continue
        if (
            len(cells) == width
            and cells[last] not in ("", None)
            and (cells[last] != header.names[last] or not header.is_written)
        ):
            yield line, cells
            continue
        texts, is_whole = [text for text in map(read_cell_text, cells) if text], len(cells) > last
        if not texts:
            if reading.measured is not None and cells and is_whole:
                skipped.setdefault("Skipped lines without a value", []).append(line)
        elif texts == names and header.is_written:
            skipped.setdefault("Skipped lines that repeat the names", []).append(line)
        elif _is_remark(texts, width, len(cells)) and not _may_be_asked(texts[0], reading, is_whole=is_whole):
            skipped.setdefault("Skipped lines with only a remark", []).append(line)
        elif is_whole and not any(map(read_cell_text, cells[width:])):
            yield line, [*cells, *[""] * width][:width]
        else:
            is_open, is_other = any("\n" in text for text in texts), len(cells) == 1 and SEPARATORS.search(texts[0])
            hint = (
                " (is a quote open?)"
                if is_open
                else " (its separator may differ from that of the names)"
                if is_other
                else ""
            )
            raise DataFileInvalid(
                f"{path}, {sheet.unit} {line} has {len(cells)} cells: expected {width}{hint}{sheet.doubt}"
            )


def _has_only_text(sheet: Sheet, reading: Reading) -> bool:
    """Return whether the first row is nothing but the name of a column of free text."""
    cells = next((cells for _, cells in sheet.rows() if cells), ())
    return len(cells) == 1 and plain(read_cell_text(cells[0])) in map(plain, reading.texts)


def _notes(path: Path, sheet: Sheet, skipped: Skipped) -> list[tuple[str, str]]:
    return [(remark, f"{path.name}, {format_lines(sheet.unit, lines)}") for remark, lines in skipped.items() if lines]


def _descriptions(rows: Sequence[Row]) -> list[Row]:
    """Return the first rows if they have no number, a word above numbers, and nothing that their columns repeat."""
    for count, (_, cells) in enumerate(rows[: DESCRIPTIONS + 1]):
        below = [row for _, row in rows[count + 1 :]]
        words = [at for at, cell in enumerate(cells) if not is_gap(cell)]
        is_new = not any(
            is_number(cells[at]) or recurs(cells[at], below, at) or "\n" in read_cell_text(cells[at]) for at in words
        )
        if count == DESCRIPTIONS or not is_new or not any(is_of_numbers(below, at) for at in words):
            return [*rows[:count]]
    return []


def _units(rows: Sequence[Row], header: Header, reading: Reading) -> list[Row]:
    """Return the first rows if the task's columns of numbers have no digit in them, and at least two have a word that is no answer."""
    measured = {*map(plain, reading.measured or ())}
    places = [at for at, name in enumerate(header.names) if plain(name) in measured]

    def describes(row: Row) -> bool:
        cells = [cell for at in places if at < len(row[1]) and not is_gap(cell := row[1][at], reading.missing)]
        words = [word for cell in cells if (word := plain(read_cell_text(cell))) not in (*EVERY, *NO_NUMBER)]
        return len(words) == len(cells) > 1 and not any(STARTS_AS_NUMBER.match(word) for word in words)

    return [*takewhile(describes, rows[:DESCRIPTIONS])]


def _may_be_asked(text: str, reading: Reading, *, is_whole: bool) -> bool:
    """Return whether a row with only this text wants a prediction: it has the table's width, or a word that the task knows."""
    is_comment = text.startswith("#") and not reading.texts
    return reading.measured is not None and (text in reading.words or (is_whole and not is_comment))


def _is_remark(texts: Sequence[str], width: int, cells: int) -> bool:
    """Return whether a row is a comment, or a single text that is not a row with other separators."""
    if texts[0].startswith("#") and cells != width:
        return True
    parts = SEPARATORS.split(texts[0])
    is_row = "\n" in texts[0] or (len(parts) >= width and any(map(is_number, parts)))
    return len(texts) == 1 and width > 2 - (cells == 1) and not is_number(texts[0]) and not is_row  # input, label


def _columns(path: Path, sheet: Sheet, width: int, rows: Iterable[Row]) -> tuple[Array, list[Array]]:
    """Return the rows' lines, and each column's cells."""
    kind = np.dtypes.StringDType() if sheet.separator else object
    lines, blocks = [np.empty(0, np.int64)], [[np.empty(0, kind)] for _ in range(width)]
    while block := [*islice(rows, BLOCK)]:
        numbers, cells = zip(*block, strict=True)
        if BLOCK * (len(lines) - 1) + len(block) > MAX_ROWS:
            raise DataFileInvalid(f"{path} has too many rows: expected at most {MAX_ROWS:,} in a file")
        lines.append(np.array(numbers))
        for parts, column in zip(blocks, zip(*cells, strict=True), strict=True):
            parts.append(np.array(column, kind))
    return np.concatenate(lines), [np.concatenate(blocks.pop(0)) for _ in range(width)]
