"""Find a table's *clock*: the column, or the columns together, that say when each row was recorded.

A table of examples needs its clock to choose the test set, and a log needs it to cut windows and forecasts. All have
the same candidates, such as a date, a date with a time of day, `year` with `month`, or a counter of seconds. A table
takes the first certain candidate. A log takes the finest, because that shows its rate (ADR 81).

`tables/row_times.py` calls `find_table_clock`, and the readers of logs call `find_log_clock`. The terms:

- A *log* is a table of readings over time, and its measured columns are *channels*.
- A *place* is a column's position, also called `at`. A *gap* is a cell without a value, which is NaN among numbers.
- A *short date* is a period such as `2021-Q1`, or a date in digits such as `20210101`.
- *A clock's name* is one that matches `NAME`, such as `time`, `timestamp` or `date`. Names are compared in their
  `plain` form, which ignores letter case and extra spaces.
- *Parts* are columns named `year`, `month`, `day`, `hour`, `minute` and `second` (`PARTS`).
- A `Notation` is the way in which a column's first value is written. `Notation.detect` returns None if that is neither
  a time nor a number.
- `is_in_order` means that nearly all steps between one client's rows go in the same direction. `is_clock` requires two
  of three signs: that order, a clock's name, and the size of Unix times. An even pace is also enough by itself.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import takewhile
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.inputs.logs.short_dates import (
    drop_zero_fraction,
    expand_short_date,
    expand_short_dates,
    find_month,
    starts_with_short_date,
)
from edgetrain.inputs.logs.spec import BETWEEN_COLUMNS
from edgetrain.inputs.logs.split_clocks import (
    PARTS,
    PERIODS,
    PLUS,
    drop_midnight,
    join_columns,
    list_clock_columns,
)
from edgetrain.inputs.logs.times import TEMPERATURE, Notation
from edgetrain.inputs.logs.units import find_named_unit
from edgetrain.inputs.tables.cells import FIRST_ROWS, clip_to_float32, distinct, is_gap, read_cell_text
from edgetrain.inputs.tables.clocks import NAME, are_compact_dates, are_unix_times, is_clock, is_in_order
from edgetrain.inputs.tables.dates import parse_moment
from edgetrain.inputs.tables.table import Table

#: Dates that do not say when a row was recorded.
BIRTHDAY: Final = re.compile(r"birth|\b(born|dob)\b")
YEAR_NAME: Final = re.compile(r"years?|yr|yyyy|jahr")
#: Names, in addition to `NAME` and `YEAR_NAME`, under which digits may be dates.
DATE_NAME: Final = re.compile(
    r"(.*[ ._-])?(date|datum|ds|period|day|month|monat|quarter|week|year[ ._-]?month|yyyymm(dd(hh(mm)?)?)?)"
)
#: In a log's columns with these names, values such as `18` and `18.00.00` (`SHORT_TIME`) are times of day, too.
HOUR_NAMES: Final = ("time", "hour", "hr", "hh")
SHORT_TIME: Final = re.compile(r"([01]?\d|2[0-4])(\.\d\d\.\d\d)?")
#: Digits are a date only if their year is from `MIN_YEAR` to `MAX_YEAR`. In a column that is named as a year, the range
#: begins at `MIN_NAMED_YEAR`.
MIN_YEAR: Final = 1600
MAX_YEAR: Final = 2100
MIN_NAMED_YEAR: Final = 1000
#: Numbers in a column that is named with such a unit, as `time_ms` is, are never dates.
SMALL_UNITS: Final = ("min", "s", "ms", "us", "ns")
#: To decide whether digits are dates, at most this many different values are parsed, and this share must be valid.
MAX_CHECKED_VALUES: Final = 200
MIN_VALID_SHARE: Final = 0.9
#: The fewest different values of a clock of years, and of digits without a date's name.
MIN_DIFFERENT: Final = 8
#: The number of first rows that are read to see whether a column's dates include a time of day.
DATED_ROWS: Final = 100


@dataclass(frozen=True)
class ClockColumns:
    """The columns that together have a table's times.

    Attributes:
        places: their positions, from the coarsest to the finest.
        names: their names. A column without a name has its number, counted from 1.
        has_short_dates: whether they have periods without a day, or dates in digits
            (`edgetrain.inputs.logs.short_dates`).
    """

    places: tuple[int, ...]
    names: tuple[str, ...]
    has_short_dates: bool = False

    @property
    def name(self) -> str:
        """The clock's name in a task, such as `Date+Time`."""
        return PLUS.join(self.names)

    def join(self, table: Table) -> tuple[Table, int]:
        """Return the table with the clock in one column, and that column's position. Short dates become ISO 8601."""
        place = self.places[0]
        if len(self.places) > 1:
            # `join_columns` appends the joined column after the others.
            place = len(table.names)
            table = join_columns(table, self.name, self.places)
        return expand_short_dates(table, place, reads_digits=self.has_short_dates), place


def find_log_clock(log: Table, taken: Collection[str] = (), given: str | None = None) -> ClockColumns | None:
    """Return the clock of a log, if it has one.

    Args:
        log: The log.
        taken: The names of the columns that have other roles.
        given: The value of `--time-column`, which replaces the search.

    Raises:
        DataFileInvalid: the log lacks the `given` column.
    """
    search = _Search(log, taken, is_log=True)
    if given is not None:
        names = list_clock_columns(log, given) or [given]
        return search.describe(*(log.place(name, f"one for {option('time_column')}") for name in names))

    def rank(clock: ClockColumns) -> tuple[bool, bool, int]:
        """Prefer times that change, then a clock's name or notation, then the most different values."""
        top, place = clock.join(search.top)
        # `Notation()` is the default, so any other notation is a sign of a clock by itself.
        is_recognised = bool(NAME.fullmatch(plain(clock.name))) or Notation.detect(top, place) != Notation()
        different = len(distinct(top.columns[place])[0])
        return different > 1, is_recognised, different

    return max(filter(search.can_read, search.list_candidates()), key=rank, default=None) or search.find_unnamed()


def find_table_clock(table: Table, taken: Collection[str], clients: Array | None = None) -> ClockColumns | None:
    """Return the clock of a table of examples, if it has one.

    Args:
        table: The table.
        taken: The names of the columns that have other roles.
        clients: The number of each row's client, if the table has several clients.
    """
    return next(_Search(table, taken, is_log=False, clients=clients).list_candidates(), None)


class _Search:
    """Lists the possible clocks of a table. A log is known to have times, so weaker signs count in it."""

    def __init__(self, table: Table, taken: Collection[str], *, is_log: bool, clients: Array | None = None) -> None:
        #: The first rows, on which most decisions are made.
        self.top = table.rows(slice(FIRST_ROWS))
        # A table may be sorted by anything, so only all of its rows show the order of a column.
        self._table = self.top if is_log else table
        self._is_log = is_log
        self._clients = clients
        self._has_months = "month" in map(plain, table.names)
        others = {*map(plain, taken)}
        #: The places of the columns without a name. In `taken`, such a column has its number, counted from 1.
        self._unnamed = [at for at, name in enumerate(table.names) if not name and str(at + 1) not in others]
        #: The plain names of the columns without another role, by their places.
        #: A log's columns without a name are left out, and only `find_unnamed` considers them.
        self._names = {
            at: name for at, name in enumerate(map(plain, table.names)) if name not in others and (name or not is_log)
        }
        # For each column whose cells can be read as times, how they are written: "date", "time", "minutes" or "number".
        self._forms = {at: found.form for at in self._names if (found := Notation.detect(self.top, at))}

    def list_candidates(self) -> Iterator[ClockColumns]:
        """Yield the possible clocks, the most certain one first.

        A change of this order would move examples of tables into the test set.
        """
        # The order is: dates, columns of parts with numeric months, clocks without dates, parts with named months, a
        # year with a period, and short dates.
        dates = self._sort_dates([at for at, form in self._forms.items() if form == "date"])
        yield from self._add_times_of_day(dates)
        yield from self._join_parts(takes_names=False)
        short = self._sort_dates([at for at in self._names if self._has_short_dates(at)])
        for place in self._names:
            # A log's digits such as 20210101 would also pass as a counter. They are yielded last, as dates.
            if self._counts_time(place) and not (self._is_log and place in short):
                yield self.describe(place)
        yield from self._join_parts(takes_names=True)
        yield from self._pair_years()
        yield from self._add_times_of_day(short)

    def find_unnamed(self) -> ClockColumns | None:
        """Return the first column without a name that has dates, as pandas writes an index."""
        for place in self._unnamed:
            notation = Notation.detect(expand_short_dates(self.top, place, reads_digits=False), place)
            if notation is not None and notation.form == "date":
                return self.describe(place)
        return None

    def describe(self, *places: int) -> ClockColumns:
        """Return the `ClockColumns` for these places, after finding out whether they have short dates."""
        names = tuple(self.top.names[at] or str(at + 1) for at in places)
        if len(places) > 1:
            joined = join_columns(self.top, PLUS.join(names), places)
            return ClockColumns(places, names, starts_with_short_date(joined, len(self.top.names), reads_digits=False))
        is_short = starts_with_short_date(self.top, places[0], reads_digits=False)
        return ClockColumns(places, names, is_short or self._has_dates_in_digits(places[0], is_named=True))

    def can_read(self, clock: ClockColumns) -> bool:
        """Return whether a task can name a clock's columns, and its first time is valid."""
        # A task joins the names with plus signs, so a name that has one could not be separated again.
        if len(clock.names) > 1 and any(map(BETWEEN_COLUMNS.search, clock.names)):
            return False
        return Notation.detect(*clock.join(self.top)) is not None

    def _sort_dates(self, places: list[int]) -> list[int]:
        """Return columns of dates without those of birthdays. Those with a clock's name come first."""
        recorded = [at for at in places if not BIRTHDAY.search(self._names[at])]
        return sorted(recorded, key=lambda at: not NAME.fullmatch(self._names[at]))

    def _add_times_of_day(self, dates: list[int]) -> Iterator[ClockColumns]:
        """Yield a clock for each column of dates. Before it, yield that column joined with one of times of day.

        Only the first column with times of day is used. A log's dates that already include a time are not joined.
        """
        times = [at for at in self._names if self._has_times_of_day(at)][:1] if dates else []
        for place in dates:
            if times and not (self._is_log and self._has_own_times(place)):
                yield self.describe(place, *times)
            yield self.describe(place)

    def _has_times_of_day(self, place: int) -> bool:
        """Return whether a column has times of day.

        In a table it also needs a clock's name, because a duration may be written in the same way.
        """
        name = self._names[place]
        if self._forms.get(place) == "time":
            return self._is_log or bool(NAME.fullmatch(name))
        if not self._is_log or name not in HOUR_NAMES:
            return False
        texts = self._list_values(place)
        return bool(texts) and all(map(SHORT_TIME.fullmatch, texts))

    def _has_own_times(self, place: int) -> bool:
        """Return whether dates have a time of day other than the midnight that programs add."""
        texts = map(read_cell_text, self.top.columns[place][:DATED_ROWS])
        return any(":" in drop_midnight(expand_short_date(text) or text) for text in texts)

    def _join_parts(self, *, takes_names: bool) -> Iterator[ClockColumns]:
        """Yield the clock in columns named year, month, day and so on, up to the first that is missing.

        With `takes_names`, the months are expected as names, and otherwise as numbers.
        """
        places = {name: at for at, name in self._names.items()}

        def has_values(name: str) -> bool:
            if name not in places:
                return False
            if name == "month" and takes_names:
                return any(map(find_month, self._list_values(places[name])))
            return not np.isnan(self._table.numbers(places[name]).values).all()

        if len(parts := [places[name] for name in takewhile(has_values, PARTS)]) > 1:
            yield self.describe(*parts)

    def _pair_years(self) -> Iterator[ClockColumns]:
        """Yield the clocks in which a column of years is followed by one of quarters, months or weeks."""
        years = [at for at, name in self._names.items() if YEAR_NAME.fullmatch(name)][:1]
        if not years:
            return
        for place, name in self._names.items():
            if name in (*PERIODS, "period") and self.can_read(clock := self.describe(*years, place)):
                yield clock

    def _has_short_dates(self, place: int) -> bool:
        """Return whether a column has periods, or digits that are valid dates and are named or ordered like dates."""
        # The first value is neither a number nor a usual date, so it can only be a period such as `2021-Q1`.
        if place not in self._forms:
            return starts_with_short_date(self.top, place, reads_digits=False)
        name = self._names[place]
        is_named = any(pattern.fullmatch(name) for pattern in (NAME, YEAR_NAME, DATE_NAME))
        if self._forms[place] != "number" or not self._has_dates_in_digits(place, is_named=is_named):
            return False
        values = self._table.numbers(place).values
        # Numbers above `MAX_YEAR` have further digits after the year, as 202101 and 20210101 do.
        if np.nanmax(values) > MAX_YEAR:
            return is_named or is_in_order(values, self._clients)
        # These are plain years. In a table, they are usually a property, such as the year in which a car was built, so
        # there they count only if the rows are in their order.
        return len(self._list_values(place)) >= MIN_DIFFERENT and (self._is_log or is_in_order(values, self._clients))

    def _has_dates_in_digits(self, place: int, *, is_named: bool) -> bool:
        """Return whether nearly all of a column's numbers are valid dates.

        Unless the column `is_named` like a date, the digits have to include a day, as `20210101` does.
        """
        if not starts_with_short_date(self.top, place, reads_digits=True):
            return False
        name = self.top.names[place]
        is_named_year = bool(YEAR_NAME.fullmatch(plain(name)))
        if find_named_unit(name) in SMALL_UNITS:
            return False
        texts = self._list_values(place)
        if not is_named and (len(texts[0]) < len("20210101") or len(texts) < MIN_DIFFERENT):
            return False
        is_year = len(texts[0]) == len("2021")
        # Four digits under another name may be any count, so they must also be consecutive, as years are.
        if is_year and not is_named_year and not _has_neighbours(self.top.numbers(place).values):
            return False
        # Evenly spaced values, at most `MAX_CHECKED_VALUES`.
        checked = texts[:: len(texts) // MAX_CHECKED_VALUES + 1]
        first_year = MIN_NAMED_YEAR if is_named_year else MIN_YEAR
        return sum(_is_valid_date(text, first_year) for text in checked) >= MIN_VALID_SHARE * len(checked)

    def _counts_time(self, place: int) -> bool:
        """Return whether a column is a clock without dates, and neither a measurement nor a count of the rows."""
        name = self._names[place]
        is_named = bool(NAME.fullmatch(name))
        if not self._is_log:
            return is_named and _are_times_of_table(name, self._table.numbers(place).values, self._clients)
        if self._forms.get(place) != "number":
            return self._forms.get(place) in ("time", "minutes")
        # Next to a column of months, one such as `day` is only a part of a date, and starts again and again.
        if name in PARTS and self._has_months:
            return False
        return _are_times_of_log(self.top.names[place], self.top.numbers(place).values, is_named=is_named)

    def _list_values(self, place: int) -> list[str]:
        """Return the different texts in the first rows of a column, without gaps."""
        cells = distinct(self.top.columns[place])[0]
        return [drop_zero_fraction(read_cell_text(cell)) for cell in cells if not is_gap(cell, self.top.missing)]


def _has_neighbours(values: Array) -> bool:
    """Return whether most of the different numbers are 1 apart, as years are and milliseconds seldom."""
    steps = np.diff(np.unique(values[~np.isnan(values)]))
    return bool(2 * np.count_nonzero(steps == 1) > len(steps))


def _is_valid_date(digits: str, first_year: int) -> bool:
    """Return whether digits such as `20210101` are a date that exists, in the years from `first_year` to `MAX_YEAR`."""
    moment = parse_moment(expand_short_date(digits), day_first=False)
    return moment is not None and first_year <= moment.year <= MAX_YEAR


def _are_times_of_log(name: str, values: Array, *, is_named: bool) -> bool:
    """Return whether a log's numbers are times. A clock's name is enough, unless they count the rows."""
    has_unit = find_named_unit(name) is not None
    rows = np.flatnonzero(~np.isnan(values))  # `--missing 0` makes a gap of a counter's first value
    # Numbers that rise by 1 with each row, and have no unit in their name, may only count the rows. They are times if
    # they are Unix times, or if they have a clock's name and do not begin at 0 or 1 as row numbers do.
    if len(rows) and np.array_equal(np.diff(clip_to_float32(values[rows])), np.diff(rows)) and not has_unit:
        return are_unix_times(values) or (is_named and values[rows[0]] - rows[0] > 1)
    # `TEMPERATURE` is the name `t`, which may also be a channel's, and so needs a further sign.
    if is_named and plain(name) != TEMPERATURE:
        return True
    return is_clock(name, values) or (has_unit and is_in_order(values))


def _are_times_of_table(name: str, values: Array, clients: Array | None) -> bool:
    """Return whether a table's numbers with a clock's name are times.

    The name is not enough, because `time` may be a duration.
    """
    if np.isnan(values).all():
        return False
    if is_clock(name, values, clients) or are_compact_dates(values[~np.isnan(values)]):
        return True
    order = np.argsort(values)  # times in shuffled rows show their even pace only after sorting
    # Sorted numbers are always in order, so the name is withheld: they must have an even pace, or be Unix times.
    return is_clock("", values[order], None if clients is None else clients[order])
