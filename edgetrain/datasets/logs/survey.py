"""Measure the clock of the logs from which a task is generated, and find their slow channels.

A task cuts all logs at one rate, so all of them are measured, and their order decides nothing. `clock_finder.py` finds
the column with the times. This module measures how far they advance from row to row, and guesses their unit if they are
plain numbers. Real clocks have jitter, rounded times and gaps, so the rate is that of the usual steps, and not the
number of rows divided by the duration.

A *step* is the time from one row to the next, and the *period* is the usual step. A *slow channel* has readings too
seldom to be interpolated, as a heart rate may have in the log of an accelerometer.

`propose.py` calls this module while it generates a task. A *log* is a table of readings over time, its *clock* is the
column or columns with the times, and each input column is a *channel*. The *rate* is in rows per second. A model takes
*windows* of consecutive rows, and a *forecast* predicts a later reading of one column. Its table may have several
*series*, such as one for each shop, of which each is a log. `Windows` has the settings of the generated task.

A `place` is a column's position in a `Table`. `table.numbers(place)` has the column's `values`, and marks its `gaps`,
which here are empty cells, and its `words`. `taken` names the columns that have another role than the clock's. `option`
spells an option as the user would type it, on the command line or in Python.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import islice
from statistics import median_low
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS, TimeUnit
from edgetrain.common.text.option_words import option, or_option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.clock_finder import ClockColumns, find_log_clock
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.unread_times import EXPECTED_TIMES, refuse_unread_times
from edgetrain.datasets.tables.client_cells import find_clientless
from edgetrain.datasets.tables.rows import group_rows
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.date_order import DateEvidence
from edgetrain.inputs.logs.ordering import MAX_COPIES, MAX_TICK, UNUSUAL
from edgetrain.inputs.logs.rows import RowParser, order_rows, read_clock_numbers
from edgetrain.inputs.logs.series import split_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.times import (
    USUAL_UNITS,
    Notation,
    choose_unit,
    list_named_clocks,
    measure_steps,
)
from edgetrain.inputs.logs.units import find_named_unit
from edgetrain.inputs.logs.zones import list_zones
from edgetrain.inputs.tables.clocks import UNIX_TIMES
from edgetrain.inputs.tables.dates import day_orders
from edgetrain.inputs.tables.table import Table

#: This many rows, drawn from a whole log, show its fastest sensor.
MAX_SEARCHED_ROWS: Final = 10_000
#: The rows of a log that show its rate.
MAX_MEASURED_ROWS: Final = 2_000_000
#: About this many rows of a log are examined to see whether its dates begin with the day.
MAX_ORDER_ROWS: Final = 1000
#: The share of the earliest times, and of the latest, that does not decide whether numbers are Unix times.
MAX_STRAY_SHARE: Final = 0.05
#: A slow channel's reading stays valid for this many of its usual steps.
VALID_STEPS: Final = 3
#: With this many long steps, one log shows that a channel is slow. Fewer may be those of a broken sensor.
MIN_SLOW_STEPS: Final = 8
#: A step of this many times the usual one is a gap.
LONG_STEP: Final = 5
#: A clock is regular if this share of its steps are within this fraction of the usual one.
#: Its other steps are lost rows.
REGULAR = 0.85
NEAR = 0.02
#: The fractions by which a forecast's steps may differ from their median and still count as usual. The first allows for
#: the lengths of months. The second is tried after it, for clocks with much jitter.
SERIES_TOLERANCES: Final = (0.1, 1 / 3)
#: A rate is rounded to a whole number, or to that of a whole number of seconds,
#: if that changes it by at most this fraction.
ROUNDING: Final = 0.005
#: Evenly spaced rows at a lower rate than the others are an *archive* if they make at least this many steps, and cover
#: this share of a log's time.
MIN_ARCHIVE_STEPS: Final = 100
MIN_ARCHIVE_SHARE: Final = 0.4


@dataclass(frozen=True)
class Clock:
    """The `column` with the times, if there is one, their `unit` if they are numbers, and the rows in a second."""

    column: str | None
    rate: float
    unit: TimeUnit | None = None
    #: Whether dates have the day before the month; None if that is unknown.
    day_first: bool | None = None
    #: Whether the times are dates or Unix times.
    is_dated: bool = False
    #: The clock's columns, which may be several.
    parts: tuple[str, ...] = ()
    #: Whether its dates are periods without a day, such as months, or consist only of digits.
    has_short_dates: bool = False
    #: Whether a forecast's rows keep no usual step, as when a sensor reports only its changes.
    is_irregular: bool = False
    #: A lower rate that a forecast's log keeps for much of its time,
    #: as when only hourly values of its older rows are kept.
    archive_rate: float | None = None
    #: The time zones of a forecast's dates.
    zones: frozenset[str] = frozenset()


def survey_clock(tables: Logs, window: float, rate: float | None, column: str | None) -> Clock:
    """Return the clock of labelled logs.

    Args:
        tables: The logs.
        window: The length of a window in seconds, or 0 if the user gives it in rows. It helps to guess the times' unit.
        rate: The value of `--rate`, which replaces the measured rate.
        column: The value of `--time-column`.

    Raises:
        DataFileInvalid: the logs do not show their clock; the message names the options that do.
    """
    taken = _list_taken_columns(tables)

    def split(table: Table) -> Iterator[Table]:
        for log in _split_table(tables, table, limits.MIN_WINDOW_SAMPLES):
            # Of several sensors, the one with the most rows sets the rate.
            by_sensor = tables.sensors.group_rows(log).values()
            yield log.rows(max(by_sensor, key=len)) if by_sensor else log

    def choose(log: Table) -> ClockColumns | None:
        return _choose_clock(log, column, taken, rate, is_needed=window > 0)

    def measure(log: Table, found: ClockColumns) -> Clock:
        return _measure_clock(_select_readings(log, [*found.names, *taken]), found, window, rate)

    if (measured := _measure_logs(tables, split, choose, measure)) is None:
        # Without a clock the rows are counted, by default as one in a second.
        return Clock(None, rate or 1)
    if not measured:
        raise DataFileInvalid(f"no log has {limits.MIN_WINDOW_SAMPLES} rows: expected at least one whole window")
    clocks = [clock for clock, _ in measured]
    return _combine_clocks(clocks, clocks, rate)


def survey_series_clock(
    tables: Logs, rate: float | None, column: str | None, *, horizon: float, counts_rows: bool
) -> Clock:
    """Return the clock of a forecast's logs, measured only at the rows that have a reading to forecast.

    Args:
        tables: The logs. Their label column is the one that is forecast.
        rate: The value of `--rate`, which replaces the measured rate.
        column: The value of `--time-column`.
        horizon: The seconds of `--ahead`, or 0 if it is given in rows.
        counts_rows: Whether the user gives the window and the horizon in rows, so that times need no unit.

    Raises:
        DataFileInvalid: the logs do not show their clock, or none has two readings.
    """
    label = tables.options.label_column or ""
    taken = _list_taken_columns(tables)

    def split(table: Table) -> Iterator[Table]:
        gaps = table.numbers(table.place(label, "the column to forecast")).gaps
        if not gaps.all():
            yield from _split_table(tables, table.rows(~gaps) if gaps.any() else table, 2)

    def choose(log: Table) -> ClockColumns | None:
        return _choose_clock(log, column, taken, rate, is_needed=not counts_rows)

    def measure(log: Table, found: ClockColumns) -> Clock:
        clock = _measure_clock(log, found, 0, rate, is_series=True)
        if column is None and not clock.is_dated:  # a time of day or a counter does not replace the dates
            refuse_unread_times(log, [*found.names, *taken], has_pace=True)
        # The times are plain numbers whose unit was only guessed: they are not Unix times, and neither `--rate` nor the
        # column's name gives it. A window or a horizon in seconds would then rest on that guess.
        if clock.unit and not (clock.is_dated or rate or counts_rows or find_named_unit(found.name)):
            raise DataFileInvalid(
                f"{log.cell(0, found.places[0])}, which has no unit: expected {option('rate')}, such as 1/15min, "
                f"or {option('ahead', '1row')}"
            )
        return clock

    if (measured := _measure_logs(tables, split, choose, measure)) is None:
        return Clock(None, rate or 1)
    if not measured:
        raise DataFileInvalid(f"no log has two readings of {label}: expected numbers in the column to forecast")
    clocks = [clock for clock, _ in measured]
    # A series that is too short for a window, or whose steps exceed the horizon, gives no example at any rate.
    long = [clock for clock, rows in measured if rows >= limits.MIN_WINDOW_SAMPLES] or clocks
    useful = [clock for clock in long if clock.is_irregular or clock.rate * horizon >= 1 - SERIES_TOLERANCES[0]]
    return _combine_clocks(clocks, useful or long, rate)


def _measure_logs(
    tables: Logs,
    split: Callable[[Table], Iterator[Table]],
    choose: Callable[[Table], ClockColumns | None],
    measure: Callable[[Table, ClockColumns], Clock],
) -> list[tuple[Clock, int]] | None:
    """Return the clock and the number of rows of each log that can be measured, or None if a table has no clock.

    `split` divides a table into its logs. These share their columns, so `choose` gets only the longest of them.

    Raises:
        DataFileInvalid: half of the rows or more are in logs that cannot be measured. If fewer are, the import refuses
            or skips these logs, and names them. Or the logs differ in their order of day and month.
    """
    measured = []
    # An order of day and month -> the first table that has it.
    orders: dict[bool | None, str] = {}
    first_error = None
    rows = 0
    for _, table in tables.read(tables.options.reading, Remarks()):
        if not (logs := list(split(table))):
            continue
        try:
            found = choose(max(logs, key=len).rows(slice(MAX_MEASURED_ROWS)))
        except DataFileInvalid as error:
            first_error = first_error or error
            rows += len(table)
            continue
        if found is None:
            return None
        for log in logs:
            rows += len(log)
            try:
                clock = measure(log.rows(slice(MAX_MEASURED_ROWS)), found)
            except DataFileInvalid as error:
                first_error = first_error or error
            else:
                measured.append((clock, len(log)))
                orders.setdefault(clock.day_first, table.where)
    if True in orders and False in orders:
        remedy = or_option("date_order", "day-first", "month-first")
        raise DataFileInvalid(
            f"dates in {orders[True]} seem to begin with the day, and dates in {orders[False]} with the month: "
            f"expected one order in all logs, or dates such as 2024-12-31{remedy}"
        )
    if first_error is not None and 2 * sum(count for _, count in measured) <= rows:
        raise first_error
    return measured


def describe_given_clock(logs: Logs, rate: float, column: str) -> Clock:
    """Return the clock that the user has named.

    Only the form of its times is taken from the first log, and nothing is measured.
    """
    for log in islice(read_logs(logs), 1):
        if (found := find_log_clock(log, given=column)) is not None:
            return Clock(column, rate, is_dated=True, parts=found.names, has_short_dates=found.has_short_dates)
    return Clock(column, rate, is_dated=True)


def _list_taken_columns(logs: Logs) -> list[str]:
    """Return the columns to which the options give another role than that of the clock."""
    options = logs.options
    return [*filter(None, (options.label_column, options.client_column, *options.ignored, *options.kept))]


def _choose_clock(
    log: Table, column: str | None, taken: Collection[str], rate: float | None, *, is_needed: bool
) -> ClockColumns | None:
    """Return the user's `column` or the likeliest clock. None means that the task counts rows, and uses no clock.

    Raises:
        DataFileInvalid: a column looks like time and cannot be read, or a clock `is_needed` and no `rate` replaces it.
    """
    found = find_log_clock(log, taken, column)
    # A column without a name is a DataFrame's index. If the user gives a rate and has not chosen that column, it is not
    # used as the clock.
    if found is not None and (rate is None or column is not None or log.names[found.places[0]]):
        return found
    refuse_unread_times(log, taken, has_pace=rate is not None)
    if is_needed and rate is None:
        raise DataFileInvalid(
            f"{log.where} has no column that is clearly its clock: expected {option('time_column')} with its name, or "
            f"{option('rate')} with the rows in a second"
        )
    return None


def _combine_clocks(clocks: list[Clock], deciding: list[Clock], rate: float | None) -> Clock:
    """Return the one of the `deciding` clocks that has the median rate, with what any clock shows about the dates.

    The user's `rate` replaces the measured one.
    """
    # The other fields break ties, so that the order of the logs does not.
    ordered = sorted(
        deciding,
        key=lambda one: (one.rate, one.is_irregular, one.archive_rate or 0, one.is_dated, one.column, one.unit or ""),
    )
    median = ordered[(len(ordered) - 1) // 2]
    return replace(
        median,
        rate=rate or median.rate,
        day_first=next((clock.day_first for clock in clocks if clock.day_first is not None), None),
        has_short_dates=any(clock.has_short_dates for clock in clocks),
        zones=frozenset(zone for clock in clocks for zone in clock.zones),
    )


def check_first_series(logs: Logs, settings: Windows) -> None:
    """Raise `DataFileInvalid` if the first log is not one series.

    The import would refuse it too, but only after the user has waited for the model to be built.
    """
    for log in islice(read_logs(logs), 1):
        RowParser(settings, Counter()).order_whole(log)


def find_slow_channels(logs: Logs, settings: Windows) -> dict[str, float]:
    """Return the channels that are too slow to be interpolated, in any of the logs.

    Each comes with the seconds for which one of its readings stays valid.
    """
    # Steps of up to `max_gap` samples are filled. A channel whose steps come within one sample of that is slow.
    longest = (settings.max_gap - 1) / settings.rate
    slow_steps = defaultdict[str, list[float]](list)
    certain = set[str]()
    count = 0
    for log in read_logs(logs):
        count += 1
        gaps = {name: log.numbers(log.place(name, "the columns of the first table")).gaps for name in settings.channels}
        # Only a channel that is empty in most rows can be slow.
        if not (sparse := [name for name in gaps if gaps[name].mean() > 1 / 2]):
            continue
        # `rows` are the positions of the usable rows in the order of time, and `seconds` their times.
        seconds, rows = RowParser(settings, Counter()).order_whole(log)
        for name in sparse:
            steps = measure_steps(seconds[~gaps[name][rows]])
            # A high quantile, and not the median, so that most of the channel's steps are at most this long.
            if len(steps) and (step := float(np.quantile(steps, REGULAR))) > longest:
                slow_steps[name].append(step)
                if len(steps) >= MIN_SLOW_STEPS:
                    certain.add(name)
    slow = [name for name in settings.channels if name in certain or 2 * len(slow_steps[name]) >= max(count, 1)]
    return {name: float(f"{VALID_STEPS * median_low(slow_steps[name]):.3g}") for name in slow}


def measure_period(times: Array) -> float:
    """Return the usual time from one row to the next, in spite of jitter, rounding, late rows and gaps.

    `times` are in the order of the rows, and the result has their unit.
    """
    # `steps` are positive: if several rows share a rounded time, the next change is divided among them. `changes` are
    # the raw differences, which may be 0 or negative.
    steps = measure_steps(times)
    changes = np.diff(times)
    usual = float(np.median(steps))
    is_near = np.abs(steps / usual - 1) < NEAR
    # A lost row at least doubles a step. A step that is off by less than a third is jitter.
    has_jitter = (abs(steps[~is_near] / usual - 1) < 1 / 3).any()
    if is_near.mean() >= REGULAR and not has_jitter:  # the other steps are lost rows
        return float(steps[is_near].mean())
    # Jitter, rounding and late rows cancel out in the mean of all changes, so only the gaps are left out of it.
    longest = LONG_STEP * np.quantile(np.abs(changes[changes != 0]), 0.9)
    return float(changes[np.abs(changes) <= longest].mean())


def _measure_series_period(times: Array) -> float:
    """Return the step that most readings keep, or else the result of `measure_period`."""
    return _find_usual_period(times) or measure_period(times)


def _find_usual_period(times: Array) -> float | None:
    """Return the step that most readings keep, exactly or with jitter, or None if there is no such step."""
    steps = measure_steps(times)
    # Each step's relative distance from the median. `lower` makes the median a step that really occurs.
    distances = np.abs(steps / np.quantile(steps, 1 / 2, method="lower") - 1)
    for tolerance in SERIES_TOLERANCES:
        if (is_usual := distances < tolerance).mean() > 1 / 2:
            return float(steps[is_usual].mean())
    return None


def _find_archive_rate(seconds: Array, period: float) -> float | None:
    """Return the rate of even rows that are further apart than the usual `period`, if they cover much of a log's time.

    A step counts only if the next one is as long, so that the nights between days of dense rows do not count.
    """
    steps = np.diff(seconds)
    # The steps that nearly equal their successor, and are clearly longer than the period. Below, `usual` is their
    # median, and `near` are those close to it.
    even = np.sort(steps[:-1][(np.abs(np.diff(steps)) < NEAR * steps[:-1]) & (steps[:-1] > UNUSUAL * period)])
    if len(even) < MIN_ARCHIVE_STEPS:
        return None
    usual = even[len(even) // 2]
    near = even[np.abs(even / usual - 1) < NEAR]
    return _round_rate(1 / float(near.mean())) if near.sum() > MIN_ARCHIVE_SHARE * np.abs(steps).sum() else None


def read_logs(logs: Logs, min_rows: int = limits.MIN_WINDOW_SAMPLES) -> Iterator[Table]:
    """Yield each series of each client that has at least `min_rows` rows. One table is in memory at a time."""
    for _, table in logs.read(logs.options.reading, Remarks()):
        yield from _split_table(logs, table, min_rows)


def _split_table(logs: Logs, table: Table, min_rows: int) -> Iterator[Table]:
    """Yield those series of one of the `logs`' tables that have at least `min_rows` rows."""
    by_client: Iterable[Table] = [table]
    # The first result is the position of the column of clients, or None.
    if (place := logs.places(table)[0]) is not None:
        # An import skips the rows without a client, too.
        gaps = find_clientless(table, place)
        by_client = table.split([rows for _, rows in group_rows(table, place) if not gaps[rows[0]]])
    columns = [name for name in logs.series_columns if name != logs.options.client_column]
    for log in by_client:
        yield from (series for _, series in split_series(log, columns) if len(series) >= min_rows)


def _select_readings(log: Table, taken: Collection[str]) -> Table:
    """Return the rows of the fastest sensor, if each of several writes rows of its own; otherwise all rows."""
    drawn = np.random.default_rng(0).choice(len(log), min(len(log), MAX_SEARCHED_ROWS), replace=False)
    sample = log.rows(np.sort(drawn))
    others = {*map(log.find, taken), *list_named_clocks(log, ())}
    # For each column that may be a channel, the share of these rows in which it has a number.
    shares = {at: np.isfinite(sample.numbers(at).values).mean() for at in range(len(log.names)) if at not in others}
    # If a column has numbers in nearly all rows, the sensors share their rows. Otherwise the fullest column is the
    # fastest sensor's.
    if not 0 < max(shares.values(), default=0) < REGULAR:
        return log
    return log.rows(~log.numbers(max(shares, key=shares.__getitem__)).gaps)


def _measure_clock(
    written: Table, found: ClockColumns, window: float, rate: float | None, *, is_series: bool = False
) -> Clock:
    """Return the rate and the form of one log's clock.

    Args:
        written: The log, as its file has it.
        found: The columns of its clock.
        window: The length of a window in seconds, or 0 if it is given in rows or the log is a forecast's.
        rate: The value of `--rate`. Here it only helps to guess the times' unit.
        is_series: Whether the log is a forecast's. Its rows with equal times then count as one.

    Raises:
        DataFileInvalid: the times cannot be read, come in bursts, or are rounded too much.
    """
    # First read the times. `log` has the clock in one column, and a `Notation` says whether that has numbers or text
    # such as dates. `times` are in seconds, unless they are plain numbers, whose `unit` is found below.
    log, place = found.join(written)
    if Notation.detect(log, place) is None and (words := log.numbers(place).words).any():
        raise DataFileInvalid(f"{log.cell(int(words.argmax()), place)}: expected numbers, or {EXPECTED_TIMES}")
    notation = Notation.detect(log, place) or Notation()
    name = found.name
    day_first = log.day_first
    unit = None
    if notation.form == "number":
        times = read_clock_numbers(log, place, None, alone=False)
    else:
        times = notation.read_seconds(log, place, day_first, alone=False)
        if day_first is None:
            some_dates = log.columns[place][:: max(1, len(log) // MAX_ORDER_ROWS)]
            # `day_orders` has the key None for dates that show no order, and True for those that begin with the day.
            if shown := day_orders(some_dates).keys() - {None}:
                day_first = True in shown
    times = times[order_rows(times)]
    # A device that has not yet set its clock writes a few Unix times of 0.
    strays = int(MAX_STRAY_SHARE * len(times))
    is_dated = notation.has_dates(np.sort(times)[strays : len(times) - strays])
    measure = _measure_series_period if is_series else measure_period
    if is_series:
        # Dates are sorted too. Other clocks may restart, so they lose only the times that repeat the previous row's.
        times = np.unique(times) if is_dated else times[np.diff(times, prepend=np.nan) != 0]
    # A tick is the step between two different times. It is longer than the period if the times are rounded.
    ticks = np.diff(np.unique(times))
    if len(ticks) and (period := measure(times)) > 0:
        if notation.form == "number":
            unit = find_named_unit(name) or _guess_unit(log, place, float(np.median(times)), period, window, rate)
        tick = np.median(ticks) * SECONDS[unit or "s"]
        period = period * SECONDS[unit or "s"]
        evidence = DateEvidence(None, period)
        evidence.add(log, [place])
        # This is called for its error. The import reports its remark.
        evidence.check()
        _refuse_bursts(log, found, ticks * SECONDS[unit or "s"], LONG_STEP * max(tick, period), window)
        # Rounded times are accepted if the tick is too short to hide a gap (`MAX_TICK`), lasts only a few rows, or is
        # at most a window. Up to `MAX_COPIES` equal rows with one time count as one row that was written again, and
        # `UNUSUAL` adds a margin.
        if tick <= max(MAX_TICK, UNUSUAL * MAX_COPIES * period, window):
            clock = Clock(name, _round_rate(1 / period), unit, day_first, is_dated, found.names, found.has_short_dates)
            if not is_series:
                return clock
            archive_rate = _find_archive_rate(times * SECONDS[unit or "s"], period)
            zones = frozenset(list_zones(log, place) if is_dated else ())
            is_irregular = _find_usual_period(times) is None
            return replace(clock, is_irregular=is_irregular, archive_rate=archive_rate, zones=zones)
    first_cell = written.cell(0, place) if len(found.places) == 1 else log.cell(0, place)
    raise DataFileInvalid(
        f"{first_cell}, and its {len(log):,} rows have too few different times to show the rate and the gaps: expected "
        f"times that are not rounded, as a spreadsheet may do; or {_advise_ignoring(found)} and {option('rate')}"
    )


def _advise_ignoring(clock: ClockColumns) -> str:
    return " and ".join(option("ignore_column", name) for name in clock.names)


def _refuse_bursts(log: Table, clock: ClockColumns, steps: Array, longest: float, window: float) -> None:
    """Refuse a clock that spends most of its time in short pauses, each longer than `longest` seconds.

    Such times show when batches of rows were received, and not when they were measured. `steps` are in seconds. Steps
    of a `window` or more are ordinary gaps, and do not count. With a `window` of 0, nothing is refused.
    """
    short = steps[steps < window]
    if short[short > longest].sum() > short.sum() / 2:
        columns = " and ".join(map(log.describe_column, clock.places))
        raise DataFileInvalid(
            f"{log.where}: the rows come in bursts, so {columns} may say when they were received: expected "
            f"{option('time_column')} with the sensor's own clock; or {_advise_ignoring(clock)} and {option('rate')}"
        )


def _guess_unit(log: Table, place: int, middle: float, period: float, window: float, rate: float | None) -> TimeUnit:
    """Return the unit of times that are plain numbers, whose median is `middle` and whose usual step is `period`.

    A given `rate` decides. Otherwise it is the unit in which they are Unix times, or else the one in which a window has
    an allowed number of rows.
    """
    if rate is not None:
        return choose_unit(period, rate, None)
    # The rows that a window would have, if the times were in each unit.
    lengths = {unit: round(window / period / SECONDS[unit]) for unit in USUAL_UNITS}
    fitting = [unit for unit in lengths if limits.MIN_WINDOW_SAMPLES <= lengths[unit] <= limits.MAX_WINDOW_SAMPLES]
    # The last of `USUAL_UNITS` is days, in which Unix times are not written.
    since_1970 = [unit for unit in USUAL_UNITS[:-1] if UNIX_TIMES[0] < middle * SECONDS[unit] < UNIX_TIMES[1]]
    if not window:  # no window is given in seconds, so its length cannot show the unit
        return since_1970[0] if since_1970 else "s"
    # A time since booting may look like one since 1970, but then its rows would be many windows apart.
    if units := [unit for unit in since_1970 if lengths[unit]] or fitting:
        return units[0]
    raise DataFileInvalid(
        f"{log.where}: {log.describe_column(place)} advances by {period:.3g} in a row, and has no unit: "
        f"expected {option('rate')}, or a {option('window')} of {limits.MIN_WINDOW_SAMPLES} to "
        f"{limits.MAX_WINDOW_SAMPLES:,} rows"
    )


def _round_rate(rate: float) -> float:
    """Return a measured rate without the small errors of measuring, as 50 for 49.98."""
    # The nearest whole number of rows in a second, or for slow logs of seconds between rows. If that is not close
    # enough, the rate keeps four digits.
    whole = float(round(rate)) if rate > 1 else 1 / round(1 / rate)
    return whole if abs(whole / rate - 1) <= ROUNDING else float(f"{rate:.4g}")
