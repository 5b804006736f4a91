"""Group the lines of a growing table into rows, so that a damaged line does not cost other rows their answers.

`Lines` passes complete lines to `Records`. It first waits for the header, which gives the table's layout. After that a
line is usually a row, but a quoted cell may span several lines. A quote that is never closed must not swallow the rows
after it, so only its first line is refused.

A *version* is a published model, and the device may switch to another while it reads a table. Its `Form` says which
columns it expects. A `Reading` has the options for reading the file, such as its encoding; `Form.request` adds the
form's expectations to the user's options. A `Layout` has what was found in the file: the separator, the header, and the
line after which the rows begin. `is_last` means that no further lines will follow.
"""

import csv
from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import replace
from itertools import chain, groupby
from pathlib import Path
from typing import Final

from edgetrain.clients.device.inputs import Instances, Notice, Part
from edgetrain.clients.device.refusals import Refusal
from edgetrain.common.text.names import listed, plain
from edgetrain.errors import DataFileInvalid, InputInvalid
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.partitions import add_columns, select_asked
from edgetrain.inputs.tables.quotes import split_cells, split_rows
from edgetrain.inputs.tables.reading import Layout, Reading, build_table, find_layout, select_rows
from edgetrain.inputs.tables.sheets import Row

#: A line's number from 1, and its text without the line end.
Line = tuple[int, str]
#: The most lines of one row. After that, its quote counts as never closed.
MAX_ROW_LINES: Final = 200
#: The most lines that are kept of a table without a header for the running version.
MAX_HEAD_LINES: Final = 50


class Records:
    """The rows of one table. No list is changed in place, so a shallow copy reads independently."""

    def __init__(self, file: str, reading: Reading) -> None:
        self._file = file
        self._reading = reading
        self._layout: Layout | None = None
        #: Lines that are no row yet: the table's beginning, or a row with an open quote.
        self._pending: list[Line] = []
        #: The first lines, in which the form `_passed_by` found no header. Another version may find its own there.
        self._passed: list[Line] = []
        self._passed_by: Form | None = None
        #: Where each column of the first header is, after a later header has named them again.
        self._order: list[int] = []

    @property
    def has_begun(self) -> bool:
        """Return whether the header was found, or lines that may contain it are pending."""
        return self._layout is not None or bool(self._pending)

    @property
    def open_quote_line(self) -> int | None:
        """Return the first line of a row whose quote is still open."""
        return self._pending[0][0] if self._layout is not None and self._pending else None

    def read(self, form: Form, lines: Sequence[Line], *, is_last: bool) -> Iterator[Part]:
        """Yield the rows that these new lines complete, an error for each damaged row, and the reader's notices."""
        reading = form.request(self._reading)
        # Another version reads now, so look for its header in the lines that were passed over. Only the layout is taken
        # from that reading: its rows and errors are discarded.
        if self._layout is None and self._passed and form is not self._passed_by:
            again = Records(self._file, self._reading)
            list(again.read(form, self._passed, is_last=False))
            self._layout = again._layout
            self._passed_by = form
            self._pending = [*(again._pending if again._layout is None else ()), *self._pending]
        self._pending = [*self._pending, *lines]
        if self._layout is None:
            # The lines are already decoded, so the user's encoding must not be applied again.
            yield from self._find_header(form, replace(reading, encoding=None), is_last=is_last)
        if (layout := self._layout) is None:
            return
        for is_error, run in groupby(
            self._take_rows(reading, layout, is_last=is_last), lambda row: isinstance(row, InputInvalid)
        ):
            parts = [*run]
            if is_error:
                yield from (row for row in parts if isinstance(row, InputInvalid))
                continue
            rows = [row for row in parts if isinstance(row, tuple)]
            table = form.align_new_rows(build_table(Path(self._file), reading, layout, rows))
            table = add_columns(table, select_asked(Path(self._file).parent, reading))
            yield from (Notice(f"{remark}: {what}") for remark, what in table.notes)
            if len(table):
                table = replace(table, where=self._file, name=self._file, notes=[])
                yield Instances(self._file, "line", tuple(table.lines.tolist()), table)

    def _find_header(self, form: Form, reading: Reading, *, is_last: bool) -> Iterator[Part]:
        """Set the layout as soon as the header and a row have arrived. Report the lines that cannot lead to that."""
        if not any(line.strip() for _, line in self._pending):
            self._pending = []
            return
        names = form.columns.names if form.columns else ()
        first = self._pending[0][0]
        layout = self._try_layout(reading, names, 0)
        if layout is None:
            # If spaces separate the columns, a header is only recognised with a row below it. So a last line that has
            # all the expected names stays pending.
            keeps_last_line = not is_last and all(plain(name) in plain(self._pending[-1][1]) for name in names)
            passed = self._pending[: -1 if keeps_last_line else None]
            self._passed = [*self._passed, *passed][:MAX_HEAD_LINES]
            self._passed_by = form
            for number, line in passed:
                # Comments, and the line in which Excel names the separator, are passed over without a refusal.
                if line.strip() and not line.lstrip('"').startswith(("#", "sep=")):
                    yield Refusal(
                        f"{self._file}, line {number} is not a header: expected the columns {listed(names)}",
                        "missing_columns",
                        names,
                    )
            self._pending = self._pending[-1:] if keeps_last_line else []
        elif any(line.strip() for _, line in self._pending[layout.begin :]):
            # If lines were passed over, find the layout again with empty lines in their place, so that `begin`, the
            # last line before the rows, is a line number of the file.
            layout = (layout if first == 1 else self._try_layout(reading, names, first - 1)) or layout
            yield from (Notice(f"{remark}: {what}") for remark, what in layout.notes)
            # The sheet would keep the first lines in memory.
            self._layout = replace(layout, notes=(), sheet=replace(layout.sheet, rows=lambda: iter(()), pieces=None))
            self._pending = [(number, line) for number, line in self._pending if number > layout.begin]

    def _try_layout(self, reading: Reading, names: Sequence[str], lines_before: int) -> Layout | None:
        """Return the layout of the pending lines, or None if they have no header with one of the `names`."""
        text = "\n" * lines_before + "".join(f"{line}\n" for _, line in self._pending)
        try:
            layout = find_layout(Path(self._file), reading, text.encode(errors="replace"))
        except DataFileInvalid:  # the caller names the lines
            return None
        is_named = {*map(plain, names)} & {*map(plain, layout.header.names)}
        return layout if reading.header is False or (is_named and layout.header.is_written) else None

    def _take_rows(self, reading: Reading, layout: Layout, *, is_last: bool) -> Iterator[Row | InputInvalid]:
        """Yield the pending rows, except a last one whose quote may still be closed."""
        lines = self._pending
        self._pending = []
        start = 0
        width = len(layout.header.names)
        separator = layout.sheet.separator
        while start < len(lines):
            ahead = lines[start : start + (MAX_ROW_LINES if '"' in lines[start][1] else 1)]
            try:
                cells, count = _split_row(ahead, separator)
                is_quote_open = count > len(ahead)
                may_continue = not is_last and len(ahead) < MAX_ROW_LINES
                if is_quote_open and may_continue and not _has_row(ahead[1:], separator, width):
                    self._pending = ahead
                    return
                if is_quote_open or (count > 1 and len(cells) != width):
                    raise DataFileInvalid(f"{self._file}, line {ahead[0][0]} has a quote that is not closed")
                # A row is the number of its last line, and its cells.
                row = ahead[count - 1][0], self._put_in_order(layout, cells)
                if len(cells) != width or count > 1:
                    # Called for its error: the reader decides whether such a row is acceptable.
                    list(select_rows(Path(self._file), reading, layout, [row], {}))
            except csv.Error as error:
                count = 1
                yield InputInvalid(f"{self._file}, line {ahead[0][0]} cannot be read: {error}")
            except DataFileInvalid as error:
                count = 1
                yield InputInvalid(str(error))
            else:
                yield row
            start += count

    def _put_in_order(self, layout: Layout, cells: list[str]) -> list[str]:
        """Return a row's cells in the order of the first header.

        A logger that restarts may write its header again, with the columns in another order.
        """
        names = layout.header.names
        if len(cells) != len(names):
            return cells
        if layout.header.is_written and cells[0] in names and sorted(set(cells)) == sorted(names):
            self._order = [*map(cells.index, names)]
        # `cells` may be `JoinedCells`, a list that also records that a quote spans lines. `copy` preserves that.
        ordered = copy(cells)
        ordered[:] = [cells[at] for at in self._order] or cells
        return ordered


def _split_row(lines: Sequence[Line], separator: str) -> tuple[list[str], int]:
    """Return the cells of the first row, and how many lines it has: more than there are if its quote is open."""
    if '"' not in lines[0][1]:  # the usual row, which needs no search for its end
        return next(split_cells([f"{lines[0][1]}\n"], separator)), 1
    # The added empty line is consumed only if the quote is still open after the last real one.
    count, cells = next(split_rows(chain((f"{line}\n" for _, line in lines), ["\n"]), separator))
    return cells, count


def _has_row(lines: Sequence[Line], separator: str, width: int) -> bool:
    """Return whether the last of the lines after an open quote is a whole row, so that the quote was a mistake."""
    return width > 1 and bool(lines) and len(_split_row(lines[-1:], separator)[0]) == width
