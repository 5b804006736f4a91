"""Follow a log while it is being written, and write a window as a log of its own."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.decoding import encoding_of
from edgetrain.common.text.durations import SECONDS
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.examples import ExampleBatch, InputOrigin
from edgetrain.inputs.following import Follower
from edgetrain.inputs.logs.cutter import EMPTY, GAPS, INCOMPLETE, Cut
from edgetrain.inputs.logs.forecast_cutter import WITHOUT_READING
from edgetrain.inputs.logs.ordering import RESTARTS
from edgetrain.inputs.logs.reader import LogReader, make_reading
from edgetrain.inputs.logs.rows import WITHOUT_TIME, RowParser
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.strays import STRAYS
from edgetrain.inputs.logs.units import find_named_unit, parse_rate
from edgetrain.inputs.tables import sheets
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.headers import number_columns
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.typed_csv import format_header, format_rows, make_tag

#: The irregularities that cost windows, besides a missing channel.
LOSSES: Final = (GAPS, RESTARTS, STRAYS, WITHOUT_TIME, EMPTY)
#: The first bytes of a file, which show whether its rows are in order.
HEAD_BYTES: Final = 1 << 14
#: The rows that may come late, and still be put in order while a log grows.
MAX_LATE_ROWS: Final = 10
#: The jumps back of its clock with which a forecast's log still counts as growing. One with the newest day first has more.
MAX_RESTARTS: Final = 2


class LogStream:
    """The `Cutter` of a log. A bad row is skipped, like a reading that was lost."""

    def __init__(self, settings: Windows, origin: InputOrigin) -> None:
        self._where, self._reader = origin.where, LogReader(settings, *_parse_options(origin))
        self._told = Counter[str]()
        self._losses = _list_losses(settings)
        #: The end of the window that was answered before the next row could confirm its time.
        self._previewed: Array = np.empty(0)
        self._first_notes = (_explain_wait(origin.where, settings),) if settings.is_forecast else ()

    def continue_with(self, settings: Windows) -> None:
        """Cut the windows of another model from the next row on."""
        self._reader.continue_with(settings)
        self._losses.update(_list_losses(settings))

    def feed(self, table: Table) -> ExampleBatch:
        """Return the windows that further rows complete, or raise `DataFileInvalid` if a column is missing."""
        outcomes = [*self._try_rows(table)]
        # The first reading after a short gap gets its forecast at once, although it may turn out to be a stray.
        preview = self._reader.preview()
        batch = self._make_batch([*outcomes, preview], f"{self._where}, up to {table.unit} {table.lines[-1]}")
        self._previewed = preview.ends
        return batch

    def finish(self) -> ExampleBatch:
        """Return the last windows."""
        return self._make_batch([self._reader.finish()], f"{self._where}, at its end")

    def _try_rows(self, table: Table, *, has_columns: bool = False) -> Iterator[Cut | str]:
        """Yield the windows of the valid rows, and a message for each other row, which is found by halving."""
        try:
            yield self._reader.feed(table)
        except DataFileInvalid as error:
            if not has_columns:
                yield self._reader.feed(table.rows(slice(0)))  # this raises if no row is at fault
            if half := len(table) // 2:
                yield from self._try_rows(table.rows(slice(half)), has_columns=True)
                yield from self._try_rows(table.rows(slice(half, None)), has_columns=True)
            else:
                yield str(error)

    def _make_batch(self, outcomes: list[Cut | str], where: str) -> ExampleBatch:
        """Return the windows with their times. Every loss is counted, and other irregularities are named when they first occur."""
        cut, counts = Cut.join([one for one in outcomes if isinstance(one, Cut)]), self._reader.counts
        if len(cut) and cut.ends[0] in self._previewed:
            cut = Cut(cut.x[1:], cut.starts[1:], cut.ends[1:])
        told, self._told = self._told, counts
        news = [f"{remark}: first in {where}" for remark in counts if remark not in (*told, *self._losses)]
        notes = tuple(news) if len(cut) else (*self._first_notes, *news)
        self._first_notes = ()
        return ExampleBatch(
            cut.x,
            self._reader.format_spans(cut),
            notes=notes,
            faults=tuple(one for one in outcomes if isinstance(one, str)),
            gaps=tuple(f"{remark}: {where}" for remark in (counts - told).elements() if remark in self._losses),
        )


class LogFollower(Follower):
    """The `Follower` of logs."""

    settings: Windows
    ending = ".csv"

    def __init__(self, settings: Windows) -> None:
        self.settings, self.rows_per_hop = settings, settings.answer_hop
        self.window_seconds, self.hop_seconds = settings.length / settings.rate, settings.answer_hop / settings.rate
        columns = Columns(*map(Number, settings.list_columns()), missing=settings.missing)
        self.form = Form("classification", (), (), columns)

    def open_cutter(self, origin: InputOrigin) -> LogStream:
        """Return the cutter of a log's rows."""
        return LogStream(self.settings, origin)

    def can_follow(self, path: Path, origin: InputOrigin) -> bool:
        """Return whether a file is text, and does not have to be sorted first."""
        if not sheets.is_text(path):
            return False
        with path.open("rb") as file:
            head = file.read(HEAD_BYTES)
        encoding, mark = encoding_of(head)
        lines = head[mark:].decode(encoding, "replace").splitlines()[:-1]
        reading = replace(make_reading(self.settings, origin.reading or Reading()), encoding=None)
        try:
            table = read_table(path, reading, "\n".join(lines).encode())
            parser = RowParser(self.settings, Counter(), *_parse_options(origin))
            _, rows = parser.order_whole(parser.sensors.spread_rows(table))
        except DataFileInvalid:  # its lines are then named one by one
            return True
        max_late = MAX_LATE_ROWS * max(1, len(self.settings.sensors))
        if (np.abs(rows - np.sort(rows)) <= max_late).all():
            return True
        # A whole log of a forecast is sorted across the restarts of its clock, too.
        steps = np.diff(np.argsort(rows))
        return self.settings.is_forecast and bool((steps < 0).sum() <= MAX_RESTARTS)

    def write_example(self, x: Array, label: tuple[str, str]) -> bytes:
        """Return a window as CSV at the task's rate. Its times count from 0, so that a spreadsheet does not round them."""
        settings = self.settings
        label_column, label_value = label
        columns: dict[str, list[Any]] = {}
        if settings.time_column is not None:
            unit = find_named_unit(settings.time_column) or settings.time_unit or "s"
            times = (row / settings.rate / SECONDS[unit] for row in range(len(x)))
            columns[settings.time_column] = [float(f"{time:.12g}") for time in times]
        columns |= {channel: [*values] for channel, values in zip(settings.channels, x.T, strict=True)}
        columns[label_column] = [label_value] * len(x)
        names = self._list_header(label_column)
        order = names or number_columns(max(map(int, columns)))
        gaps = [None] * len(x)
        return format_header(names) + format_rows(zip(*(columns.get(name, gaps) for name in order), strict=True))

    def tag_example(self, label_column: str, /) -> str:
        """Return the tag of a typed CSV file, so that no row of a window is taken for a total."""
        return make_tag(format_header(self._list_header(label_column)))

    def _list_header(self, label_column: str) -> list[str] | None:
        """Return the names in the header of a window's file, or None if the task's logs have no header."""
        clock = () if self.settings.time_column is None else (self.settings.time_column,)
        names = [*dict.fromkeys([*clock, *self.settings.channels, label_column])]
        is_numbered = make_reading(self.settings, Reading()).header is False and all(map(str.isdigit, names))
        return None if is_numbered else names


def _list_losses(settings: Windows) -> set[str]:
    """Return the irregularities that cost windows. A row without a forecast's series may be that of a faster channel."""
    losses = {*LOSSES, *map(INCOMPLETE.format, settings.channels)}
    if len(settings.channels) == 1:
        losses.add(WITHOUT_READING.format(*settings.channels))
    return losses


def _explain_wait(where: str, settings: Windows) -> str:
    """Say why the first rows of a log get no forecast."""
    window = settings.describe_samples(settings.length)
    return (
        f"{where}: the first forecast needs a whole window of {window}, and then each row gets one. "
        "A log that begins with earlier readings is answered at once"
    )


def _parse_options(origin: InputOrigin) -> tuple[float | None, str | None]:
    """Return the rate and the time column that the user has given."""
    return parse_rate(origin.options.get("rate")), origin.options.get("time_column")


make_follower = LogFollower
