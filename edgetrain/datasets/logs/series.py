"""Find the series and the time zones of the logs from which a task is generated.

A *long table* has several series in the same columns, such as the sales of many shops, and a further column that names
each row's series. `edgetrain/inputs/logs/series_search.py` has the rules that recognise that column.

`propose.py` calls `survey_series` and `survey_zones` while it writes a new task, and `opening.py` calls
`find_further_series` for a forecast. To *survey* is to read the logs in order to choose a setting. A *log* is a
table of readings over time, and its *clock* is the column or columns with the times. A *place* is a column's position.
`Windows` has the task's settings for logs.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import DAY
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.clock_finder import find_log_clock
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.survey import Clock, read_logs
from edgetrain.datasets.logs.unread_times import list_unread_times
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.rows import RowParser
from edgetrain.inputs.logs.series import combine_numbers, list_present, number_values
from edgetrain.inputs.logs.series_search import find_series_columns, select_largest_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.dates import LOCAL
from edgetrain.inputs.tables.table import Table


def find_further_series(
    table: Table, known: Collection[str], taken: Collection[str], time_column: str | None, *, is_forecast: bool
) -> tuple[str, ...]:
    """Return the columns that name a table's series, in addition to the `known` ones.

    Args:
        table: A log.
        known: Columns that are known to divide it, such as the client column. Only their largest group is searched.
        taken: The columns with other roles.
        time_column: The value of `--time-column`.
        is_forecast: Whether the log is a forecast's, whose times are taken to be exact. Any column of whole numbers may
            then name the series. In other logs the times may be rounded, and a counter of the rows within one second
            would look like a series' name. So there, a column of numbers counts only if it is named like an id.
    """
    # The search may add notes, which must not reach the caller's table.
    log = replace(select_largest_series(table, known), notes=[])
    if (clock := find_log_clock(log, [*known, *taken], time_column)) is None:
        return ()
    # A clock may have several columns, such as a date and an hour. `joined` has it in one column, at `place`. The
    # `notation` says whether it has plain numbers, or texts that must be converted to seconds.
    joined, place = clock.join(log)
    notation = Notation.detect(joined, place) or Notation()
    times = joined.numbers(place).values
    if notation.form != "number":
        try:
            # With `alone=False`, the column's other dates may show whether one such as 01/02/2024 has the day first.
            times = notation.read_seconds(joined, place, log.day_first, alone=False)
        except DataFileInvalid:  # the later survey of the clock reports this error, with its cell
            return ()
    # These are the places of the columns that cannot name a series.
    roles = {*clock.places, *map(log.find, [*known, *taken])}
    if is_forecast and time_column is None and not notation.has_dates(times):
        # The clock has no dates, but another column may have dates that could not be read. For example, the clock runs
        # from 00:00 to 23:00 on each day, and the column `Date` has an unknown format. All days then have the same
        # times, as several series would, and `Date` would seem to name these. So it is excluded here, and the later
        # survey of the clock refuses such dates.
        roles |= {*map(log.find, list_unread_times(log))}
    return find_series_columns(log, times, roles, has_exact_times=is_forecast)


def survey_series(logs: Logs, time_column: str | None, *, is_forecast: bool) -> list[str]:
    """Set `series_columns` and `series_per_client` of `logs`, and return notes for the user.

    The series columns begin with the client column, if the logs have it. Logs that join several sensors are not
    searched for further ones.
    """
    options = logs.options
    # `ignored` and `kept` are the columns of `--ignore-column` and `--keep-column`.
    taken = [*filter(None, [options.label_column]), *options.ignored, *options.kept]
    clients: list[str] = []
    found: tuple[str, ...] = ()
    # A column that is constant in the first table's series may divide another table. It gets a vote for each table that
    # it divides, and loses one for each in which it changes as a reading does.
    votes: dict[str, list[int]] = {}
    counts: list[int] = []
    for _, table in logs.read(options.reading, Remarks()):
        further: tuple[str, ...] = ()
        if not counts:  # the first table
            clients = list_present(table, filter(None, [options.client_column]))
            if logs.sensors.names:
                break
            found = find_further_series(table, clients, taken, time_column, is_forecast=is_forecast)
            roles = {*map(table.find, [*clients, *found, *taken])}
            free = [name for place, name in enumerate(table.names) if name and place not in roles]
            changing = _list_changing(table, [*clients, *found], free)
            votes = {name: [] for name in free if name not in changing}
            if not (found or votes):
                break
        elif changing := _list_changing(table, [*clients, *found], votes):
            known = list_present(table, [*clients, *found])
            dividing = find_further_series(table, known, taken, time_column, is_forecast=is_forecast)
            further = tuple(name for name in changing if name in dividing)
            for name in changing:
                votes[name].append(1 if name in further else -1)
        counts += _count_series(table, clients, [*found, *further])
    found = (*found, *(name for name, own in votes.items() if own and sum(own) >= 0))
    logs.series_columns = (*clients, *found)
    if not found:
        return []
    logs.series_per_client = sum(counts) / len(counts)
    return [_explain_series(found, max(counts), has_clients=bool(clients))]


def _number_groups(table: Table, columns: Iterable[str]) -> Array:
    """Return for each row a number from 0, which only rows share that agree in those columns that the table has."""
    places = [place for name in columns if (place := table.find(name)) is not None]
    return combine_numbers([np.zeros(len(table), np.intp), *(number_values(table, place) for place in places)])


def _list_changing(table: Table, known: Iterable[str], columns: Iterable[str]) -> list[str]:
    """Return those of the `columns` that change within a group of rows that agree in the `known` ones."""
    groups = _number_groups(table, known)
    # For each row, the first row of its group.
    firsts = np.unique(groups, return_index=True)[1][groups]
    changing = []
    for name in columns:
        if (place := table.find(name)) is not None:
            numbers = table.numbers(place)
            values = number_values(table, place) if numbers.words.any() else numbers.values
            if not np.array_equal(values, values[firsts], equal_nan=True):
                changing.append(name)
    return changing


def _count_series(table: Table, clients: Sequence[str], columns: Sequence[str]) -> list[int]:
    """Return how many series each client has in a table. Without a column of `clients`, it is one client's."""
    firsts = np.unique(_number_groups(table, [*clients, *columns]), return_index=True)[1]
    return [*np.bincount(_number_groups(table, clients)[firsts]).tolist()]


def survey_zones(logs: Logs, clock: Clock, settings: Windows) -> tuple[str, ...]:
    """Return those time zones of the logs' `clock` that belong into the setting `Windows.zones`.

    The task uses them in one of two ways (`edgetrain/inputs/logs/zones.py`). If neither applies, the result is empty.

    - A forecast that learns the hour of the day gives a note for later rows in another zone.
    - A forecast whose steps are days or months recognises a midnight that was converted to another zone. With the zone
      +01:00, it reads a later row at 23:00 UTC as 00:00 of the next day.
    """
    if not settings.needs_dates:
        return ()
    # `settings.steps` is "days" or "months" for a forecast that counts in these, and otherwise None.
    if not settings.steps:
        return tuple(sorted(clock.zones))
    # `LOCAL` stands for times without a zone. With `steps`, the zones say where the days begin, which `LOCAL` cannot.
    if not (zones := clock.zones - {LOCAL}):
        return ()
    parser = RowParser(settings, Counter())
    # A remainder means that a row is not at midnight. The second use assumes that all rows are. Otherwise a row at
    # 23:00 UTC may really be from that hour, and would be moved to the wrong day. Without zones, no row is moved.
    if any((np.nan_to_num(parser.read_local_times(log)) % DAY).any() for log in read_logs(logs)):
        return ()
    return tuple(sorted(zones))


def _explain_series(columns: tuple[str, ...], count: int, *, has_clients: bool) -> str:
    """Return the note that these columns divide the rows into `count` series, with the options that change that."""
    remedies = [] if has_clients else [f"{option('client_column', columns[0])} makes each {columns[0]} a client"]
    remedies.append(f"{option('ignore_column', columns[0])} if they are one series")
    return (
        f"The rows are several series, one for each {listed(columns)} ({counted(count, 'value')}), "
        "because these overlap in time. "
        f"No window spans two, and each answer names its own ({'; '.join(remedies)})."
    )
