"""Split lines of text into rows, so that no quote hides the rows below it.

In CSV, a quoted cell may have line ends. So one stray quote, as in `"5 inch`, makes the module `csv` join the following
lines into one cell, without an error. `split_rows` keeps the raw lines of each row, and returns a row that may hide
others as `JoinedCells`, which `reading.py` notes or refuses.

`sheets.py` calls `split_rows` for files, and a device's `records.py` for text that is still being written. A *line* is
a physical line of the text, and a *row* is one record of the table, which quotes may spread over several lines.
Tab-separated text is treated differently, because many programs write it without escaping quotes: lines that look like
rows are split apart again.
"""

import csv
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from edgetrain import limits

if TYPE_CHECKING:
    from _csv import Reader

TAB: Final = "\t"


class RowTooLong(csv.Error):
    """Quotes join more lines than a row may have. Unlike after a long cell, reading cannot continue."""


class JoinedCells(list[str]):
    """The cells of a row of several lines, whose quote may hide other rows.

    `line_count` is the number of its lines. `is_unclosed` means that the quote is certainly a stray one, so that the
    reader refuses the row, and does not just note it.
    """

    def __init__(self, cells: Iterable[str], line_count: int, *, is_unclosed: bool) -> None:
        super().__init__(cells)
        self.line_count = line_count
        self.is_unclosed = is_unclosed


def split_cells(lines: Iterable[str], separator: str, *, strict: bool = False) -> "Reader":
    """Return a reader of the cells in lines of text, which have their line ends."""
    return csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=strict)


def split_rows(lines: Iterable[str], separator: str, last_line: int | None = None) -> Iterator[tuple[int, list[str]]]:
    """Yield for each row the number of its last line (from 1), and its cells.

    With `last_line`, only the rows that begin up to that line are read. A quoted cell may continue beyond it.

    Raises:
        csv.Error: a cell or a row is too long.
    """
    # `take_lines` feeds the reader, and records the raw lines of the current row, and whether the text has run out.
    row_lines: list[str] = []
    has_ended = False

    def take_lines() -> Iterator[str]:
        nonlocal has_ended
        characters = 0
        for line in lines:
            # Quotes can join any number of short lines into one row.
            characters = characters + len(line) if row_lines else 0
            if characters > limits.MAX_LINE_CHARACTERS:
                raise RowTooLong(f"the row has more than {limits.MAX_LINE_CHARACTERS:,} characters")
            row_lines.append(line)
            yield line
        has_ended = True

    reader = split_cells(take_lines(), separator)
    while last_line is None or reader.line_num < last_line:
        first = reader.line_num + 1
        row_lines.clear()
        try:
            cells = next(reader, None)
        except csv.Error as error:
            # Between tabs, a cell that is too long may come from an unescaped quote. If the joined lines look like
            # rows, each is one.
            if isinstance(error, RowTooLong) or separator != TAB or not _look_like_rows(row_lines, TAB):
                raise
            yield from enumerate(map(_split_at_tabs, row_lines), first)
            continue
        if cells is None:
            return
        # The usual row has one line. If the reader has asked for a further one that does not exist, a quote is still
        # open.
        if len(row_lines) == 1 and not has_ended:
            yield first, cells
        elif separator == TAB and _hides_rows(row_lines, cells, TAB) and not _is_valid(row_lines, TAB):
            # Many programs write tabs between texts without escaping their quotes.
            yield from enumerate(map(_split_at_tabs, row_lines), first)
        else:
            yield reader.line_num, _mark_if_doubtful(row_lines, cells, separator, has_ended=has_ended)


def _mark_if_doubtful(lines: Sequence[str], cells: list[str], separator: str, *, has_ended: bool) -> list[str]:
    """Return a row's cells, as `JoinedCells` if its lines may be several rows.

    `has_ended`: the text ends within its quote.
    """
    # Further lines that are all blank hide nothing.
    if not any(line.strip() for line in lines[1:]):
        return cells
    hides_rows = _hides_rows(lines, cells, separator)
    # Invalid quoting is always marked. Valid quoting is marked only if the lines could also be separate rows, as when
    # two stray quotes happen to pair up.
    if not _is_valid(lines, separator):
        return JoinedCells(cells, len(lines), is_unclosed=hides_rows or has_ended)
    if hides_rows and _may_be_rows(lines, len(cells), separator):
        return JoinedCells(cells, len(lines), is_unclosed=False)
    return cells


def _hides_rows(lines: Sequence[str], cells: Sequence[str], separator: str) -> bool:
    """Return whether lines look like rows, and their separators are inside the cells that they were read as."""
    # A table with one column has no separators to go by, so any joined line may be a row.
    if separator not in lines[0]:
        return len(cells) == 1
    return any(separator in cell for cell in cells) and _look_like_rows(lines, separator)


def _look_like_rows(lines: Sequence[str], separator: str) -> bool:
    """Return whether most lines that are not empty have as many separators as the first."""
    counts = [line.count(separator) for line in lines if line.strip()]
    return 2 * counts.count(lines[0].count(separator)) > len(counts)


def _may_be_rows(lines: Sequence[str], width: int, separator: str) -> bool:
    """Return whether the first and the last line of a valid row could each be a row of this width."""
    # A quote at the beginning of the last line closes a text that ends with a line end.
    if lines[-1].startswith('"'):
        return False
    return all(line.count(separator) + 1 >= width for line in (lines[0], lines[-1]))


def _is_valid(lines: Sequence[str], separator: str) -> bool:
    """Return whether each quote that opens a cell of a row is closed at the end of that cell."""
    try:
        next(split_cells(lines, separator, strict=True))
    except csv.Error:
        return False
    return True


def _split_at_tabs(line: str) -> list[str]:
    """Return the cells of a single line. If a quote stays open, its quotes are ordinary characters."""
    # The reader goes on into the extra line only if a quote is still open.
    reader = split_cells([line, "\n"], TAB)
    cells = next(reader)
    if reader.line_num == 1:
        return cells
    return [cell.lstrip(" ") for cell in line.rstrip("\r\n").split(TAB)]
