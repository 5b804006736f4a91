"""Find the series and the time zones of the logs from which a task is generated.

A *long table* has several series in the same columns, such as the sales of many shops, and a further column that names
each row's series. `edgetrain/inputs/logs/series_search.py` has the rules that recognise that column.

`propose.py` calls `survey_series` and `survey_zones` while it writes a new task, and `opening.py` calls
`find_further_series` for a forecast. To *survey* is to read the first logs in order to choose a setting. A *log* is a
table of readings over time, and its *clock* is the column or columns with the times. A *place* is a column's position.
`Windows` has the task's settings for logs.
"""

from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from itertools import islice

import numpy as np

from edgetrain.common.text.durations import DAY
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.clock_finder import find_log_clock
from edgetrain.datasets.logs.files import Logs
from edgetrain.datasets.logs.survey import read_first_logs
from edgetrain.datasets.logs.unread_times import list_unread_times
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.rows import RowParser
from edgetrain.inputs.logs.series import list_present, split_series
from edgetrain.inputs.logs.series_search import find_series_columns, select_largest_series
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.logs.zones import list_zones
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
    """Set `series_columns` and `series_per_client` of `logs` from the first log, and return notes for the user.

    The series columns begin with the client column, if the log has it. Logs that join several sensors are not searched
    for further ones.
    """
    options = logs.options
    for _, table in islice(logs.read(options.reading, Remarks()), 1):
        clients = list_present(table, filter(None, [options.client_column]))
        # `ignored` and `kept` are the columns of `--ignore-column` and `--keep-column`.
        taken = [*filter(None, [options.label_column]), *options.ignored, *options.kept]
        found: tuple[str, ...] = ()
        if not logs.sensors.names:
            found = find_further_series(table, clients, taken, time_column, is_forecast=is_forecast)
        logs.series_columns = (*clients, *found)
        if found:
            logs.series_per_client = sum(1 for _ in split_series(select_largest_series(table, clients), found))
            return [_explain_series(found, logs.series_per_client, has_clients=bool(clients))]
    return []


def survey_zones(logs: Logs, settings: Windows) -> tuple[str, ...]:
    """Return the time zones of the first logs, for the setting `Windows.zones`.

    The task uses them in one of two ways (`edgetrain/inputs/logs/zones.py`). If neither applies, the result is empty.

    - A forecast that learns the hour of the day gives a note for later rows in another zone.
    - A forecast whose steps are days or months recognises a midnight that was converted to another zone. With the zone
      +01:00, it reads a later row at 23:00 UTC as 00:00 of the next day.
    """
    # `settings.steps` is "days" or "months" for a forecast that counts in these, and otherwise None.
    if not settings.needs_dates:
        return ()
    zones = set[str]()
    parser = RowParser(settings, Counter())
    for log in read_first_logs(logs):
        # A remainder means that a row is not at midnight. The second use assumes that all rows are. Otherwise a row at
        # 23:00 UTC may really be from that hour, and would be moved to the wrong day. Without zones, no row is moved.
        if settings.steps and (np.nan_to_num(parser.read_local_times(log)) % DAY).any():
            return ()
        if (clock := find_log_clock(log, given=settings.time_column)) is not None:
            zones |= list_zones(*clock.join(log))
    # `LOCAL` stands for times without a zone. With `steps`, the zones say where the days begin, which `LOCAL` cannot.
    return tuple(sorted(zones - {LOCAL} if settings.steps else zones))


def _explain_series(columns: tuple[str, ...], count: int, *, has_clients: bool) -> str:
    """Return the note that these columns divide the rows into `count` series, with the options that change that."""
    remedies = [] if has_clients else [f"{option('client_column', columns[0])} makes each {columns[0]} a client"]
    remedies.append(f"{option('ignore_column', columns[0])} if they are one series")
    return (
        f"The rows are several series, one for each {listed(columns)} ({counted(count, 'value')}), "
        "because these overlap in time. "
        f"No window spans two, and each answer names its own ({'; '.join(remedies)})."
    )
