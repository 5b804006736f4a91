"""Give the merged cells of a sheet their values.

The header is found first, while a merged title is still a single cell. `join_header_rows` then reads a header of
several rows, and `fill_rows` fills the ranges below it. Positions count from 0, and the numbers of rows from 1.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.common.text.numbers import Cell
from edgetrain.inputs.tables.cells import read_cell_text
from edgetrain.inputs.tables.headers import Header
from edgetrain.inputs.tables.totals import WORDS
from edgetrain.inputs.tables.workbooks import Worksheet

MAX_HEADER_ROWS: Final = 4


def join_header_rows(sheet: Worksheet, header: Header, known: Collection[str]) -> tuple[Header, int]:
    """Return the header that merged cells join from several rows, and the number of its first row.

    Each column gets its lowest name. If several have that name, the group above precedes it, as in `spring.max`. The
    `header` stays as it is if it has more of the `known` names.
    """
    at = header.line - 1
    touching = [one for one in sheet.merged if one.top <= at <= one.bottom < one.top + MAX_HEADER_ROWS]
    first = min((one.top for one in touching), default=at)
    last = min(max((one.bottom for one in touching), default=at), len(sheet.rows) - 1)
    names = [*filter(None, header.names)]
    # Without a cell that spans its rows, only repeated names show that the row above belongs to the header.
    if first == last and len({*names}) < len(names) and any(one.bottom == at - 1 for one in sheet.merged):
        first -= 1
    if first == last or len(header.names) != len(sheet.rows[at]):
        return header, header.line
    levels = [[*map(read_cell_text, cells)] for cells in sheet.rows[first : last + 1]]
    # A group's name reaches its further columns only if these have names of their own.
    for one in sheet.merged:
        if first <= one.top <= one.bottom < last:
            level = levels[one.top - first]
            for place in range(one.left + 1, min(one.right + 1, len(level))):
                level[place] = level[one.left] if any(lower[place] for lower in levels[one.top - first + 1 :]) else ""
    columns = [[*filter(None, texts)] or [""] for texts in zip(*levels, strict=True)]
    counts = Counter(texts[-1] for texts in columns)
    joined = tuple(texts[-1] if counts[texts[-1]] == 1 else ".".join(texts) for texts in columns)
    wanted = {*map(plain, known)}
    if len(wanted.intersection(map(plain, joined))) < len(wanted.intersection(map(plain, header.names))):
        return header, header.line
    return Header(last + 1, joined), first + 1


def fill_rows(sheet: Worksheet, header: Header) -> Sequence[Sequence[Cell]]:
    """Return the sheet's rows, with the value of each range below the header in its empty cells.

    Only a row that has a further value is filled. So a footnote stays a remark, a row that is merged with the one
    above stays empty, and a range beyond the table costs nothing.
    """
    rows = [[*cells] for cells in sheet.rows]
    width = len(header.names)
    counts = [sum(cell != "" for cell in cells) for cells in rows]
    # The ranges are sorted, so a row's count includes what the ranges above it have filled in.
    for one in {(one.top, one.left): one for one in sheet.merged}.values():
        if not (header.line <= one.top < len(rows) and 0 <= one.left < width) or sheet.rows[one.top][one.left] == "":
            continue
        value = rows[one.top][one.left]
        # `Total` is not a value of the further columns that it spans.
        right = min(one.right, width - 1) if header.is_written and not _names_total(value) else one.left
        for at in range(one.top, min(one.bottom + 1, len(rows))):
            # A range ends before the next value, because pandas writes too large ones into .ods files.
            if at > one.top and rows[at][one.left] != "":
                break
            if counts[at] > (at == one.top):
                rows[at][one.left] = value
                counts[at] += at > one.top
                _fill_across(rows[at], one.left, right, header.names)
    return rows


def _names_total(cell: Cell) -> bool:
    """Return whether a cell begins with a word for a total, as `Total north` does."""
    text = read_cell_text(cell)
    return any(map(WORDS.fullmatch, (text, text.partition(" ")[0])))


def _fill_across(cells: list[Cell], left: int, right: int, names: Sequence[str]) -> None:
    """Copy a cell to the empty ones up to the place `right`. A column without a name only widens its neighbour."""
    for place in range(left + 1, right + 1):
        if cells[place] != "":
            return
        if names[place]:
            cells[place] = cells[left]
