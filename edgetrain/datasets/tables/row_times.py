"""Read the time of a table's rows, also in a column that is no input, and put the rows into its order.

An import that tests on each client's latest rows (`--test-last`) cannot rely on the order of the files. The "clock" is
the column, or the group of columns such as year, month and day, that has each row's time. Its values only have to sort
correctly, so they are not exact timestamps.

A *place* is the position of a column in its table. `plain` returns a name in the form in which names are compared.
`Remarks` collects the notes that the import shows to the user.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.clock_finder import ClockColumns, find_table_clock
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.date_order import DateEvidence
from edgetrain.inputs.logs.short_dates import expand_short_dates
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.cells import distinct
from edgetrain.inputs.tables.clocks import UNIX_TIMES, are_compact_dates, is_in_order
from edgetrain.inputs.tables.columns import Columns, Date
from edgetrain.inputs.tables.dates import DAY, HOUR, YEAR
from edgetrain.inputs.tables.table import Table

#: The names of columns that are parts of a time -> the factor of each. Every month counts as 31 days and every year as
#: twelve of those. So the smaller parts never reach into the next month or year, and the sum sorts as the time does.
CALENDAR: Final = {"year": 372 * DAY, "month": 31 * DAY, "day": DAY, "hour": HOUR, "minute": 60, "second": 1}
#: Dates are read as seconds since 2000. With this offset they count from about the year 0, and so are above `MIN_DATE`.
SECONDS_BEFORE_2000: Final = 2000 * YEAR
#: The Unix time of about 1990. Smaller numbers may be those of a clock that restarts, such as the seconds of a
#: recording.
MIN_DATE: Final = UNIX_TIMES[0]
#: Such a clock has restarted if sorting by it would part more than this share of neighbouring rows.
MAX_PARTED_SHARE: Final = 0.1
UTC: Final = "+00:00"


class RowClocks:
    """Reads the times of an import's tables. A client's first table with a time decides which columns have it."""

    def __init__(self, inputs: Columns | None, labels: Collection[str]) -> None:
        """Take the task's encoding of its inputs, if any, and the names of the label columns, which are no clock."""
        columns = inputs.columns if inputs else ()
        self._dates = {plain(column.name): column for column in columns if isinstance(column, Date)}
        self._labels = {*map(plain, labels)}
        # Client -> the names of the columns of its clock; empty until one of its tables has had one.
        self._names: dict[str, list[str]] = {}

    def find_places(self, client: str, table: Table, client_place: int | None) -> list[int]:
        """Return the positions of the columns that together have a table's time; none if it has no time.

        `client_place` is the position of the column that names each row's client, if the table has one. A table that
        lacks the columns of its client's clock gets its own.
        """
        names = [*map(plain, table.names)]
        chosen = self._names.get(client)
        if chosen and {*chosen} <= {*names}:
            return [*map(names.index, chosen)]
        taken = [*self._labels]
        clients = None
        if client_place is not None:
            taken.append(names[client_place])
            # A number for each row's client, so that the search judges the order of times within each client.
            clients = distinct(table.columns[client_place])[1]
        clock = find_table_clock(table, taken, clients)
        places = [] if clock is None else [*clock.places]
        self._names[client] = chosen or [names[place] for place in places]
        return places

    def check_input(self, table: Table, places: Sequence[int], remarks: Remarks) -> None:
        """Raise `DataFileInvalid` if the clock is an input whose dates contradict the task's order of day and month."""
        if places and (column := self._dates.get(plain(table.names[places[0]]))) is not None:
            _check_order(column.day_first, table, places, remarks)

    def read_times(self, table: Table, places: Sequence[int], remarks: Remarks) -> Array:
        """Return a number for each row that grows with its time, or NaN if that is unknown.

        `places` is the result of `find_places`. The columns go from the coarsest to the finest, such as a date and a
        time of day.
        """
        unknown = np.full(len(table), np.nan)
        if not places:
            return unknown
        try:
            if plain(table.names[places[0]]) not in self._dates:
                _check_order(None, table, places, remarks)
            joined, own_places = _expand_periods(table, places)
            first, *finer = (self._read_column(joined, place) for place in own_places)
        except DataFileInvalid as error:  # the column is no input, so the table can be used without it
            remarks.name("Times that cannot be read do not choose the test set", str(error))
            return unknown
        remarks.state(f"Rows are ordered by {', '.join(map(table.describe_column, places))}, and the latest are tested")
        if not finer:
            return first
        midnights = first - first % DAY  # a date may have the time of day, too
        return np.asarray(midnights + sum(finer))

    def suggest_forecast(self, labels: Array, remarks: Remarks) -> None:
        """Add a note that names `--ahead`, for a regression on a table with times.

        If the task has a date among its inputs, the note is added only if the labels change slowly. `labels` is [rows,
        ...], in the order of the table.
        """
        # Labels change slowly if the step from row to row is less than half of their distance from the mean.
        is_smooth = np.abs(np.diff(labels, axis=0)).sum() < np.abs(labels - labels.mean(0)).sum() / 2
        if is_smooth or not self._dates:
            remarks.state(
                "The model sees one row at a time. "
                f"For a forecast from earlier rows, use a new task name and, for example, {option('ahead', '1h')}"
            )

    def _read_column(self, table: Table, place: int) -> Array:
        """Return a number for each row: seconds for a date or a part in `CALENDAR`, and otherwise the cell's number."""
        name = plain(table.names[place])
        # Reading cells adds notes to a table. Encoding the inputs has done that already, so a copy takes them here.
        quiet = replace(table, notes=[])
        notation = Notation.detect(quiet, place)
        if notation is None or notation.form == "number":
            return np.asarray(quiet.numbers(place).values * CALENDAR.get(name, 1))
        # Times with a zone are compared in UTC, so that tables from different zones sort correctly.
        if notation.zone is not None:
            notation = replace(notation, zone=UTC)
        day_first = self._dates[name].day_first if name in self._dates else None
        # With `alone=False`, the column's other dates may show whether the day or the month comes first.
        return SECONDS_BEFORE_2000 + notation.read_seconds(quiet, place, day_first, alone=False)


def _check_order(day_first: bool | None, table: Table, places: Sequence[int], remarks: Remarks) -> None:
    """Add the remark of `DateEvidence.check` for a table's clock, or raise as that does."""
    evidence = DateEvidence(day_first)
    evidence.add(table, places)
    for remark, cell in evidence.check():
        remarks.name(remark, cell)


def _expand_periods(table: Table, places: Sequence[int]) -> tuple[Table, Sequence[int]]:
    """Return a table and the positions of its clock's columns, in a form that `RowClocks._read_column` can read.

    Short dates, which name a period without a day, are rewritten in ISO 8601. A single column of numbers stays as it
    is, and so do numbers that are all parts in `CALENDAR`. Other columns that begin with one of numbers are joined.
    """
    names = tuple(table.names[place] for place in places)
    first, *finer = places
    has_numbers = not np.isnan(table.numbers(first).values).all()
    if not has_numbers:
        return expand_short_dates(table, first, reads_digits=False), places
    are_parts = all(plain(name) in CALENDAR for name in names) and not any(
        np.isnan(table.numbers(place).values).all() for place in finer
    )
    if are_parts or not finer:
        return table, places
    joined, place = ClockColumns(tuple(places), names).join(table)
    return joined, [place]


def order_by_time(times: Array | None, remarks: Remarks) -> Array | None:
    """Return a client's rows from the oldest to the latest, or None if they keep their order."""
    if times is None or np.isnan(times).all():
        return None
    if np.isnan(times).any():
        remarks.state("Rows without a time count as the oldest")
    rows = np.arange(len(times))
    steps = np.diff(times)
    # A table counts as reversed if its time falls more than twice as often as it rises.
    is_newest_first = (steps < 0).sum() > 2 * (steps > 0).sum()
    if is_newest_first:  # also among rows with the same time
        rows = rows[::-1]
    order = rows[np.argsort(np.nan_to_num(times[rows], nan=-np.inf), kind="stable")]
    if _has_restarted(times, order):
        remarks.state("Rows keep the order of their files where the clock restarts")
        return None
    return order


def _has_restarted(times: Array, order: Array) -> bool:
    """Return whether the rows are recordings that each count their own time, and that this order would mix."""
    is_known = ~np.isnan(times)
    # Dates never restart, whether they are seconds or numbers such as 20241231. And times that do not mostly move in
    # one direction from row to row are a shuffled table, and not a series of recordings.
    if times[is_known].min() >= MIN_DATE or are_compact_dates(times[is_known]) or not is_in_order(times):
        return False
    # The rows' positions in the files, in sorted order. Rows that were neighbours and still are differ by 1.
    places = np.cumsum(is_known)[order[is_known[order]]]
    return bool(np.mean(np.abs(np.diff(places)) != 1) > MAX_PARTED_SHARE)
