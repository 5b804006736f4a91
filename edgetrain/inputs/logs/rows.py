"""Turn the cells of a log into seconds and values, for training, files and streams alike.

`RowParser` is used in one of two ways:

- For a whole log, `order_whole` sorts its rows and drops those with wrong times. `read_values` then reads the channels.
- For a stream, `parse_piece` takes a few rows at a time. If the times are numbers of unknown unit, the first rows wait
  until their steps show it.

The argument `alone` is True for a stream. Each cell is then read by itself, so that its value does not depend on the
other rows of its piece. In a whole log, the other cells of a column may show its decimal mark or the order of its
dates.

A *log* is a table of readings over time. Its *clock* is its column of times, and each input column is a *channel*.
`Notation` is how the clock is written: as numbers, dates or times of day. Dates become seconds since the year 2000. A
`place` is the position of a column. The *cutter* later divides the parsed rows into windows.

A *stray* is a single row whose time jumps while the next row continues the one before it (`strays.py`). A *dip* is a
low reading of a running total that is not a reset (`dips.py`). A *long table* has several *series*, such as one for
each shop, and columns that name each row's series. A forecast with `settings.steps` counts in days or months. Its times
become *positions*: seconds on an axis on which all such steps are equally long (`timetable.py`).
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Final, cast

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.phases import track
from edgetrain.common.text.durations import SECONDS, TimeUnit
from edgetrain.common.text.numbers import Mark
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.calendar import UNIX_START, read_local_times, read_seasons, sort_dated_rows
from edgetrain.inputs.logs.dips import DIPS, DipFinder
from edgetrain.inputs.logs.forecast_dates import ForecastDates, choose_calendar
from edgetrain.inputs.logs.ordering import MAX_DELAY
from edgetrain.inputs.logs.places import Places
from edgetrain.inputs.logs.sensors import OTHER_SENSOR, Sensors
from edgetrain.inputs.logs.series import list_present
from edgetrain.inputs.logs.series_search import MAX_SIMULTANEOUS, find_series_columns, select_largest_series
from edgetrain.inputs.logs.short_dates import expand_short_dates
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.split_clocks import join_clock, list_clock_columns
from edgetrain.inputs.logs.strays import LONE, STRAYS, drop_strays, find_lone_rows, find_misplaced
from edgetrain.inputs.logs.times import FIRST_STEPS, Notation, choose_unit, list_named_clocks, measure_steps
from edgetrain.inputs.logs.timetable import describe_position
from edgetrain.inputs.logs.units import find_named_unit
from edgetrain.inputs.logs.zones import UTC, describe_other_zone, name_zone
from edgetrain.inputs.tables.dates import START, parse_zone
from edgetrain.inputs.tables.marks import MarkRule
from edgetrain.inputs.tables.table import Table
from edgetrain.inputs.tables.values import for_gaps, read_numbers

#: A whole log is sorted if more than this share of its clock's changes go back. Fewer are restarts, or late rows.
UNSORTED: Final = 0.1
#: The largest magnitude of a value. Models square a window's values in float32, which must not overflow.
MAX_VALUE: Final = 1e18
#: The largest magnitude of a time. No counter of 64 bits reaches it.
MAX_TIME: Final = 1e20
#: A smaller time counts as 0, because the rate of such steps would be infinite.
MIN_TIME: Final = 1e-30
#: The values of a whole log that are in memory at once.
PIECE_CELLS: Final = 2**21

#: Remarks for the user, which are keys of `RowParser.counts`.
WITHOUT_TIME: Final = "Skipped rows without a time"
SORTED: Final = "Rows that were sorted by their time"


class RowParser:
    """Parses one log, at once or in pieces.

    Args:
        settings: The task's settings.
        counts: Receives the numbers of irregular rows, by remark.
        rate: The rows in a second, for a log without times.
        time_column: The name of the log's clock, in place of the task's.
    """

    def __init__(
        self, settings: Windows, counts: Counter[str], rate: float | None = None, time_column: str | None = None
    ) -> None:
        self.settings = settings
        self.counts = counts
        self._rate = rate
        self._time_column = time_column
        self._notation: Notation | None = None
        self._unit: TimeUnit | None = None
        #: For a log without a clock: the number of rows so far, by sensor. A row's time follows from that number.
        self._rows = Counter[str]()
        #: The times and values of the first rows, until they show the unit.
        self._waiting: list[tuple[Array, Array]] = []
        #: Whether the times of a whole log are dates or Unix times.
        self.is_dated = False
        #: The dates of a forecast whose steps follow a calendar.
        self.dates: ForecastDates | None = None
        #: Where the rows are that a whole log loses, so that remarks can name their lines.
        self.places = Places()

    def continue_with(self, settings: Windows, counts: Counter[str]) -> None:
        """Parse further rows for other settings.

        The log keeps its clock, or the rate at which its rows were counted. Rows that still wait for the unit are lost.
        """
        self._rate = (self._rate or self.settings.rate) if self._rows.total() else None
        if self.settings.steps and not settings.steps:  # the unit was that of the positions
            self._unit = None
        self.settings = settings
        self.counts = counts
        self._waiting = []

    @property
    def is_waiting(self) -> bool:
        """Whether rows wait for the unit of their times."""
        return bool(self._waiting)

    @property
    def sensors(self) -> Sensors:
        """The task's sensors."""
        return Sensors.from_settings(self.settings, self._time_column)

    def spread_sensors(self, table: Table) -> Table:
        """Return the table with a column for each channel, and count the rows of sensors that the task lacks."""
        spread = self.sensors.spread_rows(table)
        self.counts[OTHER_SENSOR] += len(table) - len(spread)
        return spread

    def order_whole(self, table: Table) -> tuple[Array, Array]:
        """Return the seconds of a whole log's usable rows in their order, and the position of each in the table.

        The table has to have a column for each channel (see `spread_sensors`). Each sensor's rows are ordered and
        checked separately, and then interleaved.

        Raises:
            DataFileInvalid: a column is missing, or a time is invalid.
        """
        # The result is not needed: this refuses a log that lacks a channel.
        self._find_channels(table)
        times = self.read_times(table, alone=False)
        # First, order each sensor's rows, find the unit of the times, and drop the strays. A log without sensors is one
        # group.
        by_sensor = [positions[order_rows(times[positions])] for positions in self.sensors.group_rows(table).values()]
        ordered = by_sensor or [order_rows(times)]
        # The first rows of the sensor with the most rows decide.
        self._choose_unit(times[max(ordered, key=len)[:PIECE_CELLS]])
        seconds = times * SECONDS[self.unit]
        kept = [drop_strays(self.settings, seconds, positions) for positions in ordered]
        rows = _interleave_sensors(times, kept) if by_sensor else kept[0]
        self.is_dated = bool(self.settings.steps) or (self._notation or Notation()).has_dates(times[rows])
        step = 1 / self.settings.rate
        # Dates say where a row belongs. So a forecast takes back the strays that are only misplaced in the file, and
        # sorts all rows.
        if self.settings.is_forecast and self.is_dated:
            misplaced = [
                find_misplaced(seconds, positions, all_positions, step)
                for positions, all_positions in zip(kept, ordered, strict=True)
            ]
            rows = sort_dated_rows(seconds, np.concatenate([rows, *misplaced]), step)
        # Record the dropped rows for the notes. `LONE` ones are at an end of the log, and their times may be right.
        if sum(map(len, ordered)) > len(rows):
            lone = np.concatenate([find_lone_rows(seconds, *pair) for pair in zip(kept, ordered, strict=True)])
            skipped = np.setdiff1d(np.concatenate(ordered), rows)
            for remark, positions in ((LONE, np.intersect1d(skipped, lone)), (STRAYS, np.setdiff1d(skipped, lone))):
                self.counts[remark] += len(positions)
                self.places.add_rows(remark, table, positions)
        if self.settings.is_forecast:
            readings = read_channel(table, self._find_channels(table)[0], self.settings.decimal, alone=False)
            self._require_one_series(table, times, readings, rows)
            if self.settings.is_total:  # the cutter skips and counts them
                self.places.add_rows(DIPS, table, np.sort(rows[DipFinder().mark(readings[rows])]))
        # Interleaving sensors changes the order anyway, so only a log without them gets this remark.
        if not by_sensor and (rows[1:] < rows[:-1]).any():
            self.counts[SORTED] += len(rows)
        return seconds[rows], rows

    def _require_one_series(self, table: Table, times: Array, readings: Array, rows: Array) -> None:
        """Refuse a forecast's log if many of its ordered rows have the same time and different readings."""
        rows = rows[~np.isnan(readings[rows])]
        clashes = np.flatnonzero((np.diff(times[rows]) == 0) & (np.diff(readings[rows]) != 0))
        if len(clashes) > MAX_SIMULTANEOUS * len(rows):
            first, second = table.lines[rows[clashes[0] :][:2]]
            raise DataFileInvalid(
                f"{table.where} has several values of {self.settings.channels[0]} for the same time, "
                f"as in {table.unit}s {first} and {second}: expected one series in a file, with exact times, or a "
                f"column that names each row's series, which {option('client_column')} can choose to train or evaluate"
            )

    def convert_to_utc(self, seconds: Array) -> Array:
        """Return the log's seconds without its time zone, so that they can be compared with those of another log."""
        if self.settings.steps:  # they are on the log's own clock
            return seconds
        return seconds - (parse_zone((self._notation or Notation()).zone) or 0)

    def describe_moment(self, seconds: float) -> str:
        """Return a readable date for seconds that `convert_to_utc` has returned."""
        if self.settings.steps:
            return describe_position(self.settings.calendar, seconds)
        notation = self._notation or Notation()
        # Such numbers are Unix times, whereas `START` is the year 2000.
        if notation.form == "number":
            seconds -= UNIX_START
        zone = UTC if notation.form == "number" else notation.zone
        moment = START + timedelta(seconds=round(seconds + (parse_zone(zone) or 0)))
        return f"{moment}{zone or ''}"

    def read_values(self, table: Table, rows: Array) -> Iterator[tuple[slice, Array]]:
        """Yield the values of these rows in pieces of bounded size, each with the slice of `rows` that it covers.

        Raises:
            DataFileInvalid: a cell is invalid.
        """
        size = PIECE_CELLS // len(self.settings.channels)
        if len(table) <= size:
            yield slice(None), self._read_values(table, alone=False)[rows]
            return
        for begin in track(f"Cutting {table.name}", range(0, len(rows), size), len(rows) // size + 1):
            place = slice(begin, begin + size)
            yield place, self._read_values(table.rows(rows[place]), alone=False)

    def parse_piece(self, table: Table) -> tuple[Array, Array]:
        """Return the seconds and the values of further rows.

        If it raises `DataFileInvalid`, none of the rows was taken.

        The shapes are [rows] and [rows, channels]. Rows without a time are dropped. While the unit is unknown, rows are
        held back, and a later call or `release` returns them.
        """
        table = self.spread_sensors(table)
        values = self._read_values(table, alone=True)
        times = self.read_times(table, alone=True)
        self._waiting.append((times[~np.isnan(times)], values[~np.isnan(times)]))
        return self.release(is_last=False)

    def release(self, *, is_last: bool) -> tuple[Array, Array]:
        """Return the rows that wait, if the unit of their times is known, or if no more will come."""
        # `nothing` gives the concatenation its shapes if no rows wait.
        nothing = np.empty(0), np.empty((0, self.settings.shape[1]))
        times, values = map(np.concatenate, zip(nothing, *self._waiting, strict=True))
        if self._unit is None:
            steady = times
            if self.settings.sensors:  # the step from one sensor's row to another's shows no rate
                # A row has NaN in the channels of other sensors. So this takes the times of the channel with the most
                # readings.
                steady = max(
                    (times[is_known] for is_known in ~np.isnan(values.T[: len(self.settings.channels)])), key=len
                )
            # Keep waiting until enough steps show the unit, unless the log ends or too many rows have piled up.
            if len(measure_steps(steady)) < FIRST_STEPS and not is_last and len(times) <= limits.MAX_ROWS_AT_ONCE:
                self._waiting = [(times, values)]
                return nothing
            self._choose_unit(steady)
        self._waiting = []
        return times * SECONDS[self.unit], values

    def _choose_unit(self, times: Array) -> None:
        """Unless the unit is known, choose it by comparing the median of the first steps with the task's rate."""
        if self._unit is None and len(steps := measure_steps(times)[:FIRST_STEPS]):
            self._unit = choose_unit(float(np.median(steps)), self.settings.rate, self.settings.time_unit)

    @property
    def unit(self) -> TimeUnit:
        """The unit of the log's times."""
        return self._unit or self.settings.time_unit or "s"

    def format_time(self, seconds: float) -> float | str:
        """Return seconds as the log writes its times. Without a time column, they count from its first row."""
        return (self._notation or Notation()).format(seconds, self.unit)

    def find_clock_columns(self, table: Table) -> list[int]:
        """Return the positions of the columns with the times; none if the rows are evenly spaced.

        Raises as `_find_clock` does.
        """
        if parts := list_clock_columns(table, self._clock_name):
            return [table.place(part, "a part of the clock") for part in parts]
        place = self._find_clock(table)
        return [] if place is None else [place]

    @property
    def _clock_name(self) -> str | None:
        """The name of the clock, which may stand for several columns."""
        return self._time_column or self.settings.time_column

    def _prepare_clock(self, table: Table) -> tuple[Table, int | None]:
        """Return the table with its clock in one column and without short dates, and that column's position.

        The position is None if the rows are evenly spaced.
        """
        table = join_clock(table, self._clock_name)
        if (place := self._find_clock(table)) is None:
            return table, None
        # `reads_digits` takes numbers such as `20210101` for dates. That stops once the clock is known to have plain
        # numbers, which `Notation()` stands for: such a clock, as in a saved window's seconds, may reach 2021 by
        # counting.
        reads_digits = self.settings.has_short_dates and self._notation != Notation()
        return expand_short_dates(table, place, reads_digits=reads_digits), place

    def _find_clock(self, table: Table) -> int | None:
        """Return the position of the times; None if the rows are evenly spaced.

        Raises:
            DataFileInvalid: neither the log nor the user says when the rows were measured, or both do.
        """
        # The user's `time_column` has to exist. If the task's is missing, a single column that is named like a clock
        # takes its place. Without one, `Table.place` raises the error, unless a given rate can replace the times.
        usual = self.settings.time_column
        place = None
        if self._time_column is not None:
            place = table.place(self._time_column, f"one for {option('time_column')}")
        elif usual is not None and (place := table.find(usual)) is None:
            named = list_named_clocks(table, self.settings.channels)
            if len(named) == 1:
                place = named[0]
            elif self.settings.needs_dates:
                place = table.place(usual, f"one with the dates, or {option('time_column')} with its name")
            elif self._rate is None:
                place = table.place(usual, f"one with the times, or {option('rate')} with the rows in a second")
        if place is not None and self._rate not in (None, self.settings.rate):
            raise DataFileInvalid(
                f"{table.where} has its times in {table.describe_column(place)}, and is resampled to the task's "
                f"{self.settings.rate:g} Hz: expected {option('rate')} only for logs without times"
            )
        return place

    def _find_channels(self, table: Table) -> list[int]:
        return [table.place(name, "all of the task's channels") for name in self.settings.channels]

    def _read_values(self, table: Table, *, alone: bool) -> Array:
        """Return the values [rows, channels] with NaN for missing ones. A task's calendar is the last channel."""
        places = self._find_channels(table)
        values = np.stack([read_channel(table, place, self.settings.decimal, alone=alone) for place in places], 1)
        # The loop raises for the first value that is too large, if there is one. `for_gaps` adds advice on missing
        # values.
        for row, channel in np.argwhere(np.abs(values) > MAX_VALUE)[:1]:
            raise DataFileInvalid(f"{table.cell(row, places[channel])}: expected at most {MAX_VALUE:g}{for_gaps()}")
        if self.settings.has_calendar:
            # The calendar's channel comes last. The settings have a calendar only with a time column, so there is a
            # clock.
            table, clock = self._prepare_clock(table)
            return np.column_stack([values, read_seasons(table, cast("int", clock), self.settings, alone=alone)])
        return values

    def read_times(self, table: Table, *, alone: bool) -> Array:
        """Return the next rows' times in the log's `unit`, with NaN for missing ones. Raises `DataFileInvalid`."""
        settings = self.settings
        table, place = self._prepare_clock(table)
        if place is None:
            self._unit = "s"
            return self._number_rows(table) / (self._rate or settings.rate)
        # The notation is detected once, and then holds for all pieces. It is None while no value has shown it.
        notation = self._notation or Notation.detect(table, place)
        if notation is None or notation.form == "number":
            times = read_clock_numbers(table, place, settings.decimal, alone=alone)
            self._unit = self._unit or find_named_unit(table.names[place])
        else:
            times = notation.read_seconds(table, place, settings.day_first, alone=alone)
            self._unit = "s"
        seconds = self._follow_calendar(table, place, notation, times, alone=alone)
        self._notation = notation
        self.counts[WITHOUT_TIME] += int(np.isnan(times).sum())
        # With `steps`, the zones only say where days begin, and another zone gets no remark.
        zones_of_hours = () if settings.steps else settings.zones
        if notation is not None and (remark := describe_other_zone(name_zone(notation), zones_of_hours)):
            self.counts[remark] += int((~np.isnan(times)).sum())
        return seconds

    def _follow_calendar(
        self, table: Table, place: int, notation: Notation | None, times: Array, *, alone: bool
    ) -> Array:
        """Remember a forecast's dates.

        Return the `times`, or for a task with `steps` their positions, which are in seconds.
        """
        settings = self.settings
        if notation is None or (calendar := choose_calendar(settings, notation)) is None:
            self.dates = None
            return times
        local = read_local_times(table, place, settings, alone=alone)
        readings = read_channel(table, self._find_channels(table)[0], settings.decimal, alone=alone)
        if self.dates is None or self.dates.calendar != calendar:
            self.dates = ForecastDates(calendar, notation)
        self._unit = "s"
        return self.dates.add(settings, times, local, readings, self.counts)

    def read_local_times(self, table: Table) -> Array:
        """Return the local time of each row of a whole log with dates, or raise `DataFileInvalid`."""
        table, place = self._prepare_clock(table)
        return read_local_times(table, cast("int", place), self.settings, alone=False)

    def _number_rows(self, table: Table) -> Array:
        """Return the position of each further row in the log, or among the rows of its sensor."""
        numbers = np.empty(len(table))
        for sensor, rows in (self.sensors.group_rows(table) or {"": np.arange(len(table))}).items():
            numbers[rows] = self._rows[sensor] + np.arange(len(rows))
            self._rows[sensor] += len(rows)
        return numbers


def choose_series_columns(
    settings: Windows,
    table: Table,
    rate: float | None = None,
    time_column: str | None = None,
    ignored: Sequence[str] = (),
) -> list[str]:
    """Return the columns that divide a long table into series.

    They are those of the task. A forecast also searches the other columns, except for the `ignored` ones. For `rate`
    and `time_column`, see `RowParser`.

    Raises:
        DataFileInvalid: the clock is missing, or a time is invalid.
    """
    known = list_present(table, settings.series_columns)
    if not settings.is_forecast or settings.sensors or not len(table):
        return known
    parser = RowParser(settings, Counter(), rate, time_column)
    clock = parser.find_clock_columns(table)
    taken = {*clock, *map(table.find, [*known, *settings.channels, *ignored])} - {None}
    # Without a clock or without further columns, there is nothing to search.
    if not clock or len(taken) == len(table.names):
        return known
    # The task's columns may not be all, so the search looks for further ones within the largest known series. The notes
    # of this extra reading are discarded.
    log = replace(select_largest_series(table, known), notes=[])
    return [*known, *find_series_columns(log, parser.read_times(log, alone=False), taken, has_exact_times=True)]


def _interleave_sensors(times: Array, by_sensor: Sequence[Array]) -> Array:
    """Return the rows of all sensors in the order of their times.

    Those after a sensor's nth restart of the clock stay together.
    """
    # For each row, the number of times that its sensor's clock has restarted before it. That is the first sorting key.
    restarts = []
    for sensor_rows in by_sensor:
        steps = np.diff(times[sensor_rows], prepend=times[sensor_rows[:1]])
        usual = np.median(steps[steps > 0]) if (steps > 0).any() else 0
        # A step back by more than `MAX_DELAY` usual steps is a restart. A smaller one is only a late row.
        restarts.append(np.cumsum(steps < -MAX_DELAY * usual))
    rows = np.concatenate(by_sensor)
    return np.asarray(rows[np.lexsort((times[rows], np.concatenate(restarts)))])


def read_channel(table: Table, place: int, decimal: Mark | None, *, alone: bool) -> Array:
    """Return a column's numbers, with NaN for missing ones.

    Unless cells are read `alone`, the others may show the decimal mark.
    """
    if not alone and not (numbers := table.numbers(place)).doubt and not numbers.words.any():
        return numbers.values
    # The rule decides each cell's decimal mark from the user's option, the file's separator and the task's `decimal`.
    rule = MarkRule(table.decimal, table.separator, decimal)
    return read_numbers(table, place, rule, for_gaps(), takes_flags=False).values


def read_clock_numbers(table: Table, place: int, decimal: Mark | None, *, alone: bool) -> Array:
    """Return a clock's numbers, as `read_channel` does. Raise `DataFileInvalid` if one is too large for a time."""
    times = read_channel(table, place, decimal, alone=alone)
    for row in np.flatnonzero(np.abs(times) > MAX_TIME)[:1]:
        raise DataFileInvalid(f"{table.cell(row, place)}: expected a time of at most {MAX_TIME:g}{for_gaps()}")
    return np.where(np.abs(times) < MIN_TIME, 0.0, times)


def order_rows(times: Array) -> Array:
    """Return the positions of a whole log's rows that have a time.

    They are reversed if the log begins with its newest row, and sorted if it has no order. Otherwise they keep the
    file's order, so that restarts of the clock stay visible.
    """
    rows = np.flatnonzero(~np.isnan(times))
    steps = np.diff(times[rows])
    back = np.count_nonzero(steps < 0)
    changes = np.count_nonzero(steps)
    if back <= UNSORTED * changes:
        return rows
    # Nearly all steps go back, so the log begins with its newest row.
    if back >= (1 - UNSORTED) * changes:
        return rows[::-1]
    return rows[np.argsort(times[rows], kind="stable")]
