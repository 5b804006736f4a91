"""Follow a log while it is being written, as a device does, and save a window as a log of its own.

A device finds this module through `make_follower`, and `inputs/following.py` defines the interfaces `Follower` and
`Cutter`. `LogStream` gets a few rows at a time, and returns the windows that they complete. Unlike the reader of a
whole file, it skips an invalid row and continues.

- A *log* is a table of readings over time, and a *channel* is a column of readings.
- A *window* is one example: `length` consecutive samples at `rate` samples a second. The *hop* is the number of samples
  from one window to the next. `Windows` has these settings, and a `Cut` has windows with their times.
- A *forecast* is a task that predicts a later reading, and answers after every sample.
- A *long table* has several *series*, such as those of different machines, and a column that names each row's series.
  Each series has its own `LogReader`. The series of an ordinary log is called None.
- A reader counts *irregularities*, such as gaps in time, under the texts that describe them to the user. A *stray* is a
  single row with a wrong time, which only the next row reveals.

The resulting `ExampleBatch` has three kinds of messages: `faults` for invalid rows, `gaps` for each irregularity that
costs windows, and `notes` for the rest.
"""

import io
import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.decoding import detect_encoding
from edgetrain.common.text.durations import SECONDS
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.examples import ExampleBatch, InputOrigin
from edgetrain.inputs.following import Follower
from edgetrain.inputs.logs.cutter import EMPTY, GAPS, INCOMPLETE, Cut
from edgetrain.inputs.logs.date_order import DateEvidence
from edgetrain.inputs.logs.dips import DIPS
from edgetrain.inputs.logs.forecast_cutter import WITHOUT_READING
from edgetrain.inputs.logs.ordering import RESTARTS
from edgetrain.inputs.logs.reader import LogReader, make_reading, read_clock_options
from edgetrain.inputs.logs.rows import WITHOUT_TIME, RowParser
from edgetrain.inputs.logs.series import split_series
from edgetrain.inputs.logs.series_readers import SeriesReaders
from edgetrain.inputs.logs.series_search import select_largest_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.strays import LONE, STRAYS
from edgetrain.inputs.logs.units import find_named_unit
from edgetrain.inputs.tables import sheets
from edgetrain.inputs.tables.columns import Columns, Number
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.file_bytes import read_beginning
from edgetrain.inputs.tables.headers import number_columns
from edgetrain.inputs.tables.reading import Reading, read_table
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.typed_csv import format_header, format_rows, make_tag
from edgetrain.notes import Note

#: The irregularities that cost windows: a gap in time, a clock that jumps back, a stray, an isolated row at either end,
#: a running total that dips, a row without a time, and one without readings. `_list_losses` adds missing channels.
LOSSES: Final = (GAPS, RESTARTS, STRAYS, LONE, DIPS, WITHOUT_TIME, EMPTY)
#: How many bytes at the beginning of a file are read to decide whether its rows are in order.
HEAD_BYTES: Final = 1 << 14
#: A log is followed if no row of its beginning is more than this many rows from its place in the order of time.
MAX_LATE_ROWS: Final = 10
#: A forecast's log is also followed if its clock jumps back at most this often in its beginning. A log with the newest
#: day first has more jumps.
MAX_RESTARTS: Final = 2
#: The most series of one stream whose latest rows are kept.
MAX_SERIES: Final = 10_000
#: Each series in a piece costs as much as some dozen rows, so a piece should have this many rows of each.
SERIES_ROWS: Final = 256
#: The most rows that are wanted in a piece, and the most numbers in their windows. Both bound the memory.
MAX_WANTED_ROWS: Final = 2**17
MAX_WANTED_NUMBERS: Final = 2**24


class LogStream:
    """The `Cutter` of a log, or of the series of a long table. A bad row is skipped, like a reading that was lost."""

    def __init__(self, settings: Windows, origin: InputOrigin) -> None:
        self._where = origin.where
        self._options = read_clock_options(origin)
        self._readers = SeriesReaders(settings, *self._options)
        self._evidence = DateEvidence.from_settings(settings)
        self._has_answered = False
        self.wanted_rows = 0
        #: The irregularities that have occurred in any series, and the remarks on the order of dates.
        self._reported = set[str]()
        self._losses = _list_losses(settings)
        #: For some series, the end of the window that was answered before the next row could confirm its time.
        self._previewed: dict[str | None, float] = {}
        # The note that explains why a forecast's first rows get no answer. Only the first batch can have it.
        self._first_notes = (_explain_wait(origin.where, settings),) if settings.is_forecast else ()

    def continue_with(self, settings: Windows) -> None:
        """Cut the windows of another model from the next row on."""
        self._readers.continue_with(settings)
        self._evidence = self._evidence.continue_with(settings)
        self._losses.update(_list_losses(settings))

    def feed(self, table: Table) -> ExampleBatch:
        """Return the windows that further rows complete, or raise `DataFileInvalid` if a column is missing."""
        settings = self._readers.settings
        batches = []
        skipped = 0
        for series, log in split_series(table, settings.series_columns):
            if series not in self._readers and len(self._readers) >= MAX_SERIES:
                skipped += len(log)
                continue
            reader = self._readers.open(series)
            # `counts` is a copy, so the difference after feeding has what these rows have added.
            before = reader.counts
            outcomes = [*_try_rows(reader, log)]
            # The first reading after a short gap gets its forecast at once, although it may turn out to be a stray.
            preview = reader.preview()
            place = f"up to {log.unit} {log.lines[-1]}"
            batches.append(self._make_batch(series, [*outcomes, preview], reader.counts - before, place))
            if len(preview):
                self._previewed[series] = float(preview.ends[-1])
        max_rows = min(MAX_WANTED_ROWS, MAX_WANTED_NUMBERS * settings.answer_hop // math.prod(settings.shape))
        self.wanted_rows = min(SERIES_ROWS * len(batches), max_rows)
        if skipped:
            fault = (
                f"{self._where} has more than {MAX_SERIES:,} series, so all after {[*self._readers][-1]} are skipped: "
                "divide it into several inputs"
            )
            batches.append(self._refuse_rows(fault, skipped))
        self._evidence.add(table, RowParser(settings, Counter(), *self._options).find_clock_columns(table))
        return self._check_dates(self._join_batches(batches), len(table))

    def finish(self) -> ExampleBatch:
        """Return the last windows."""
        batches = []
        for series in self._readers.list_waiting():
            reader = self._readers.open(series)
            before = reader.counts
            cut = reader.finish()
            batches.append(self._make_batch(series, [cut], reader.counts - before, "at its end"))
        batch = self._join_batches(batches)
        return self._check_dates(batch, len(batch.x))

    def _check_dates(self, batch: ExampleBatch, rows: int) -> ExampleBatch:
        """Return a batch, or a fault for each of its `rows` while the dates contradict the order of day and month.

        The readers have taken the rows nevertheless, so the log continues if a later date proves the order right.
        """
        try:
            remarks = self._evidence.check()
        except DataFileInvalid as error:
            earlier = ". The answers so far may have wrong dates" if self._has_answered else ""
            return self._refuse_rows(f"{error}{earlier}", rows)
        self._has_answered |= bool(len(batch.x))
        notes = [f"{remark}: {cell}" for remark, cell in remarks if remark not in self._reported]
        self._reported.update(remark for remark, _ in remarks)
        return replace(batch, notes=(*batch.notes, *notes))

    def _refuse_rows(self, fault: str, rows: int) -> ExampleBatch:
        """Return a batch with the same fault for each of some rows."""
        nothing = np.empty((0, *self._readers.settings.shape), np.float32)
        return ExampleBatch(nothing, faults=(Note(fault, "lasting_fault"),) * rows)

    def _make_batch(self, series: str | None, outcomes: list[Cut | str], new: Counter[str], place: str) -> ExampleBatch:
        """Return the windows of one series with their times, and the messages about its rows.

        Args:
            series: The series' name, or None if the log has only one.
            outcomes: Windows, and a message for each invalid row.
            new: The irregularities since the last batch. One that costs windows is reported each time, and any other
                only when it first occurs.
            place: Where in the log that was, for the messages.
        """
        cut = Cut.join([one for one in outcomes if isinstance(one, Cut)])
        previewed = self._previewed.pop(series, None)
        # A window that was previewed has had its answer already.
        if len(cut) and cut.ends[0] == previewed:
            cut = Cut(cut.x[1:], cut.starts[1:], cut.ends[1:])
        where = f"{self._where}, {place}" if series is None else f"{self._where}, series {series}, {place}"
        notes = [f"{remark}: first in {where}" for remark in new if remark not in (*self._reported, *self._losses)]
        self._reported.update(new)
        return ExampleBatch(
            cut.x,
            self._readers.format_spans(series, cut),
            notes=tuple(notes),
            faults=tuple(one for one in outcomes if isinstance(one, str)),
            gaps=tuple(f"{remark}: {where}" for remark in new.elements() if remark in self._losses),
        )

    def _join_batches(self, batches: list[ExampleBatch]) -> ExampleBatch:
        """Return the batches of several series as one. If the very first has no forecast, it says why."""
        x = np.concatenate([np.empty((0, *self._readers.settings.shape), np.float32), *(one.x for one in batches)])
        first_notes = () if len(x) else self._first_notes
        self._first_notes = ()
        return ExampleBatch(
            x,
            tuple(span for one in batches for span in one.spans),
            notes=(*first_notes, *(note for one in batches for note in one.notes)),
            faults=tuple(fault for one in batches for fault in one.faults),
            gaps=tuple(gap for one in batches for gap in one.gaps),
        )


def _try_rows(reader: LogReader, table: Table, *, has_columns: bool = False) -> Iterator[Cut | str]:
    """Yield the windows of the valid rows, and a message for each invalid row.

    A reader takes all rows of a table or none, so a refused table is halved until the invalid rows stand alone.
    `has_columns` means that the header is already known to be valid.
    """
    try:
        yield reader.feed(table)
    except DataFileInvalid as error:
        if not has_columns:
            # Feeding no rows checks only the header. If that raises too, no row is at fault, and the error is passed
            # on.
            yield reader.feed(table.rows(slice(0)))
        if half := len(table) // 2:
            yield from _try_rows(reader, table.rows(slice(half)), has_columns=True)
            yield from _try_rows(reader, table.rows(slice(half, None)), has_columns=True)
        else:
            yield str(error)


class LogFollower(Follower):
    """The `Follower` of logs: it opens a `LogStream` for each log, and writes windows that the device keeps."""

    settings: Windows
    ending = ".csv"

    def __init__(self, settings: Windows) -> None:
        self.settings = settings
        self.rows_per_hop = settings.answer_hop
        self.window_seconds = settings.length / settings.rate
        self.hop_seconds = settings.answer_hop / settings.rate
        columns = Columns(*map(Number, settings.list_columns()), missing=settings.missing)
        # A device needs only the form's columns, to read the rows. Its kind is a placeholder, and it has no labels.
        self.form = Form("classification", (), (), columns)

    def open_cutter(self, origin: InputOrigin) -> LogStream:
        """Return the cutter of a log's rows."""
        return LogStream(self.settings, origin)

    def can_follow(self, path: Path, origin: InputOrigin) -> bool:
        """Return whether a file is text with rows nearly in the order of time. Other logs are read whole and sorted."""
        if not sheets.is_text(path):
            return False
        head = read_beginning(path, HEAD_BYTES)
        encoding = detect_encoding(io.BytesIO(head)) or "utf-8"
        # The head may end within a line, so its last one is dropped. The rest is encoded again as UTF-8, to which the
        # user's `encoding` no longer applies.
        lines = head.decode(encoding, "replace").splitlines()[:-1]
        reading = replace(make_reading(self.settings, origin.reading or Reading()), encoding=None)
        try:
            table = read_table(path, reading, "\n".join(lines).encode())
            table = select_largest_series(table, self.settings.series_columns)
            parser = RowParser(self.settings, Counter(), *read_clock_options(origin))
            _, rows = parser.order_whole(parser.sensors.spread_rows(table))
        except DataFileInvalid:  # following the file reports each invalid line separately
            return True
        # Sensors that have separate rows give one row each for every sample.
        max_late = MAX_LATE_ROWS * max(1, len(self.settings.sensors))
        # `rows` has the positions in the order of time, so this is how far each row would have to move.
        if (np.abs(rows - np.sort(rows)) <= max_late).all():
            return True
        # `argsort(rows)` is the sorted place of each row, in the order of the file. It falls where the clock has jumped
        # back. With few such jumps, a forecast's log is still followed, although the reader of a whole log would sort
        # its rows across them.
        steps = np.diff(np.argsort(rows))
        return self.settings.is_forecast and bool((steps < 0).sum() <= MAX_RESTARTS)

    def write_example(self, x: Array, label: tuple[str, str]) -> bytes:
        """Return the window `x` [length, channels] as CSV at the task's rate, for the owner to correct and train on.

        `label` has the name of the label's column, and the value that every row gets. The times count from 0, so that a
        spreadsheet does not round them.
        """
        settings = self.settings
        label_column, label_value = label
        columns: dict[str, list[Any]] = {}
        if settings.time_column is not None:
            # A unit in the column's name takes precedence over the task's. `SECONDS` has the length of each unit.
            unit = find_named_unit(settings.time_column) or settings.time_unit or "s"
            times = (row / settings.rate / SECONDS[unit] for row in range(len(x)))
            columns[settings.time_column] = [float(f"{time:.12g}") for time in times]
        columns |= {channel: [*values] for channel, values in zip(settings.channels, x.T, strict=True)}
        columns[label_column] = [label_value] * len(x)
        names = self._list_header(label_column)
        # Without a header, columns are called by their numbers, so all up to the highest are written, the unused ones
        # empty.
        order = names or number_columns(max(map(int, columns)))
        gaps = [None] * len(x)
        return format_header(names) + format_rows(zip(*(columns.get(name, gaps) for name in order), strict=True))

    def tag_example(self, label_column: str, /) -> str:
        """Return the text in a file's name that marks it as a *typed* CSV file, which Edgetrain itself has written.

        The reader takes every row of a typed file for data, and none for a title or a total (`typed_csv.py`).
        """
        return make_tag(format_header(self._list_header(label_column)))

    def _list_header(self, label_column: str) -> list[str] | None:
        """Return the names in the header of a window's file, or None if the task's logs have no header."""
        clock = () if self.settings.time_column is None else (self.settings.time_column,)
        names = [*dict.fromkeys([*clock, *self.settings.channels, label_column])]
        is_numbered = make_reading(self.settings, Reading()).header is False and all(map(str.isdigit, names))
        return None if is_numbered else names


def _list_losses(settings: Windows) -> set[str]:
    """Return the irregularities that cost windows.

    A row without the forecast's reading counts only if there is one channel. Otherwise it may belong to a faster one.
    """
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


# The name by which a device finds a kind's follower (`inputs/following.py`).
make_follower = LogFollower
