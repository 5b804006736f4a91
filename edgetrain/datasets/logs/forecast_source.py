"""Import logs for a forecast: a window's label is a later reading of the same log.

A client's files are joined into one series if their dates continue each other. A *long table* has several series, such
as one for each shop, and each is cut separately. The test set is each client's latest period, because a forecast is
used on times after those that it has learned from.

`logs/source.py` chooses `ForecastSource` if the task is a forecast. The base class `LogSource` (`window_source.py`)
makes each client's training and test *part*. This class replaces how it cuts the logs and chooses the test set.

A *log* is a table of readings over time, with one column for each *channel*. Channel 0 is forecast, and may be a
*running total*, such as a meter's. A *window* is a stretch of readings, and one example. In `self._settings`, `rate` is
the steps per second, a window is cut every `hop` steps, and its label is `ahead` steps after its end. A *remark* is the
text of a note about skipped or irregular rows. `options.owner` is set if a site or a device reads its own logs.
`has_owners` is unrelated: it is false if `--clients` divides the windows among made-up clients.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.spool import JoinedRows, Spool
from edgetrain.common.text.names import listed
from edgetrain.common.text.remarks import Remarks
from edgetrain.contracts import DataIndex
from edgetrain.datasets.holdout.sources import name_sources
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.datasets.logs.forecasts import Series, cut_examples, join_series, split_by_time
from edgetrain.datasets.logs.series_survey import Changes, works_on_days_off
from edgetrain.datasets.logs.window_source import WITHOUT_WINDOW, LogSource, WindowBatch
from edgetrain.datasets.sources import ClientPart, checked_examples
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.dips import DIPS
from edgetrain.inputs.logs.forecast_dates import DAYS_OFF
from edgetrain.inputs.logs.places import Places
from edgetrain.inputs.logs.reader import explain_no_window
from edgetrain.inputs.logs.rows import RowParser
from edgetrain.notes import has_code

#: The fraction of a client's windows that is in the test set by default.
TEST_SHARE: Final = 0.2
#: The remark for a client whose logs `_join_logs` cannot join.
SEPARATE: Final = "Clients whose logs cover the same period, and count as a series each"


class _Log(NamedTuple):
    """One series of readings, and where it comes from.

    Attributes:
        series: Its times and values.
        where: What error messages call it.
        name: What remarks call it: the name of its table, or of its client.
        origin: The file or folder of its client.
        file: The file that it was read from, or None for a DataFrame.
        is_dated: Whether its times are dates, which can be compared with those of other logs.
    """

    series: Series
    where: str
    name: str
    origin: str
    file: Path | None
    is_dated: bool
    #: The rows at which a running total dips, or an empty text.
    dips: str


class ForecastSource(LogSource):
    """Logs without labels. A client's files with dates continue each other, so that there may be one for each day."""

    tests_latest = True
    #: Formats a time in seconds as a date. It is None unless all logs have dates.
    _write_time: Callable[[float], str] | None = None

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts. Unless an owner reads its own logs, add a note with the dates of the test set."""
        #: The first and the last end of each client's test windows, in seconds.
        self._test_ends: list[float] = []
        yield from super().__iter__()
        if self._test_ends and self._write_time is not None and self._tables.options.owner is None:
            first = self._write_time(min(self._test_ends))
            last = self._write_time(max(self._test_ends))
            self.notes = [*self.notes, f"The test set has the windows that end from {first} to {last}"]

    def choose_default_test(self, earlier: DataIndex | None) -> None:
        """Do nothing. The base class may hold out whole clients, but a forecast tests each one's latest period."""

    def _cut_logs(self, remarks: Remarks) -> Iterator[WindowBatch]:
        """Yield the windows of all logs, with the times by which the test set is chosen.

        Logs without dates are placed in time one after the other, unless they are the series of a long table.
        """
        settings = self._settings
        # The windows wait in a spool, so that they need not all be in memory.
        spool = Spool()
        # `cut` counts each client's windows so far. `lack` explains the first log without a window, and becomes the
        # error if no log has one.
        cut = Counter[str]()
        lack = ""
        self.origins = {"train": [], "test": []}
        # Both are keyed by a remark and a log's name. `concerned` has the series or rows that the remark is about, and
        # `totals` its count. They become remarks after the loop, so that a long table is named only once in each.
        concerned = defaultdict[tuple[str, str], list[str]](list)
        totals = Counter[tuple[str, str]]()
        for (client, person, series), logs in self._read_logs(remarks).items():
            for log in _join_logs(client, logs, remarks):
                counts = Counter[str]()
                before = cut[client]
                # The number of windows is estimated before any is cut, so that too large a log is refused early.
                # Made-up clients share all windows, so their total counts.
                rows = min(len(log.series.seconds), int(np.abs(np.diff(log.series.seconds)).sum() * settings.rate))
                self._check_size(client, rows // settings.hop + (before if self.has_owners else cut.total()))
                for windows, labels, ends in cut_examples(settings, log.series, counts):
                    x, y = checked_examples(self._task, f"client {client}", windows, labels)
                    times = ends
                    # Such a log's own times cannot be compared with another's, so its windows are timed one hop apart,
                    # after the client's earlier windows.
                    if not log.is_dated and series is None:
                        times = (cut[client] + np.arange(len(x))) * settings.hop / settings.rate
                    cut[client] += len(x)
                    lines = self._list_forecast_rows(log, f"{person} {series}", ends)
                    yield WindowBatch(client, person, log.file, spool.put(x), y, times=times, lines=lines)
                if cut[client] == before:
                    concerned[WITHOUT_WINDOW, log.name].append(series or "")
                    lack = lack or self._explain_lack(log, counts)
                elif self._tables.options.owner:
                    self.origins["train"].append((log.origin, cut[client] - before))
                # The unary plus drops the counts of 0.
                for remark, count in (+counts).items():
                    totals[remark, log.name] += count
                    dips = log.dips if has_code(remark, "dips") else ""
                    concerned[remark, log.name].append(dips or series or "")
        for (remark, name), parts in concerned.items():
            where = ", ".join(filter(None, [name, listed([*filter(None, parts)])]))
            if has_code(remark, "without_window"):
                remarks.name(remark, where)
            else:
                remarks.add(remark, where, totals[remark, name])
        if lack and not cut.total():
            raise DataFileInvalid(lack)

    def _list_forecast_rows(self, log: _Log, series: str, ends: Array) -> Array:
        """Return for an owner an array for each window, with a number for each row of the period that it forecasts."""
        if self._tables.options.owner is None:
            return np.empty(0, object)
        period = max(self._settings.ahead, self._settings.hop) / self._settings.rate
        spans = np.searchsorted(np.maximum.accumulate(log.series.seconds), ends[:, None] + [0, period], "right")
        first = name_sources([series])[0] // 2
        return np.fromiter((first + np.arange(begin, end) for begin, end in spans), object, len(spans))

    def _explain_lack(self, log: _Log, counts: Counter[str]) -> str:
        """Return the error message for a log that gives no window with a label."""
        horizon = self._settings.describe_samples(self._settings.ahead)
        further = f", and a reading {horizon} later; or a task with a shorter window"
        return explain_no_window(log.where, self._settings, log.series.seconds, counts, further)

    def _read_logs(self, remarks: Remarks) -> dict[tuple[str, int, str | None], list[_Log]]:
        """Read all logs into memory, and return them by (client, person, series).

        The person is 0 if the logs name none, and the series is None unless the table is a long one.
        """
        tables = self._tables
        logs = defaultdict[tuple[str, int, str | None], list[_Log]](list)
        first_files: dict[str, str] = {}
        are_dated = True
        # `owner` is the client that the file belongs to. A column of clients may give its rows to other ones. `part` is
        # the name of a series, and `log` has its rows.
        for owner, table in self._read_tables(remarks):
            counts = Counter[str]()
            places = Places()
            for client, person, part, log in self._split_series(owner, table):
                parser = RowParser(self._settings, counts, self._rate, self._time_column)
                days_off_before = counts[DAYS_OFF]
                # `rows` are the positions of the usable rows in the order of time, and `seconds` are their times.
                seconds, rows = parser.order_whole(log)
                places.add_series(parser.places, part)
                self._note_unused(log, parser, ())
                if len(rows):
                    values = np.concatenate([piece for _, piece in parser.read_values(log, rows)])
                    series = Series(parser.convert_to_utc(seconds), values)
                    name = table.name if client == owner else client
                    where = ", ".join(filter(None, [log.where, client if client != owner else "", part]))
                    self._check_series(where, values[:, 0], counts[DAYS_OFF] - days_off_before)
                    # `places` collects the irregular rows of the whole table for the remarks, and this those of one
                    # series.
                    series_places = Places()
                    series_places.add_series(parser.places, part)
                    are_dated &= parser.is_dated
                    self._write_time = parser.describe_moment if are_dated else None
                    origin = tables.find_origin(table)
                    logs[client, person, part].append(
                        _Log(
                            series,
                            log.where,
                            name,
                            origin,
                            tables.last_file,
                            parser.is_dated,
                            series_places.describe(DIPS),
                        )
                    )
            self._add_remarks(table, counts, places, first_files, remarks)
        return logs

    def _check_series(self, where: str, readings: Array, on_days_off: int) -> None:
        """Refuse a series that contradicts what a generated task has taken from other series.

        Its rows that do not fit would be left out of the test, too, so no score would show the harm.

        Args:
            where: What the message calls the series.
            readings: Its readings to forecast, in the order of time.
            on_days_off: The number of its further readings, which are not on working days.
        """
        settings = self._settings
        origin = self._task.task_origin
        if origin is None or origin.kind != "clients":  # the settings are the user's choice
            return
        if settings.is_total and Changes.from_readings(readings).contradict_total(settings.length):
            raise DataFileInvalid(
                f"{where}: {settings.channels[0]} often falls, but the task was generated from running totals: "
                "remove is_total from the task's file, or leave out this series"
            )
        if settings.working_days and works_on_days_off(settings.calendar, len(readings), on_days_off):
            raise DataFileInvalid(
                f"{where} has {on_days_off:,} readings on other days than {', '.join(settings.working_days)}: add "
                "their weekdays to working_days in the task's file, or leave out these rows. If their times were "
                "converted to another zone, write them as in the other logs"
            )

    def _choose_sides(
        self,
        client: str,  # noqa: ARG002 (only the times decide)
        batches: list[WindowBatch],
        x: JoinedRows,
        persons: Array | None,  # noqa: ARG002
        remarks: Remarks,  # noqa: ARG002
    ) -> tuple[Array, Array, Array | None]:
        """Return two masks over a client's windows: those that train, and the latest ones, which test.

        A window is in neither if its label reaches into the test period. Nor does it train if a running total is reset
        between its end and its label.
        """
        # `choose_hold_out` sets `together` only if the user has not chosen a share.
        is_default = isinstance(self._hold_out, ImportHoldOut) and self._hold_out.together
        share = TEST_SHARE if is_default else self._hold_out.share
        ends = np.concatenate([one.times for one in batches])
        trained, tested = split_by_time(self._settings, ends, share)
        if tested.any():
            self._test_ends += [float(ends[tested].min()), float(ends[tested].max())]
        if self._settings.is_total:
            labels = np.concatenate([one.y for one in batches])[:, 0]
            # A label below the window's last reading of the total, which is channel 0, means a reset in between.
            trained &= labels >= np.array([window[-1, 0] for window in x])
        return trained, tested, None


def _join_logs(client: str, logs: list[_Log], remarks: Remarks) -> Iterator[_Log]:
    """Yield a client's logs, joined into one if all have dates and continue each other.

    Logs that disagree about the same period, as two meters do, cannot be joined. Those of each folder are then joined
    separately if possible, and otherwise stay as they are.
    """
    folders = defaultdict[Path | None, list[_Log]](list)
    for log in logs:
        folders[log.file and log.file.parent].append(log)
    if len(logs) == 1 or not all(log.is_dated for log in logs):
        yield from logs
    elif (series := join_series([log.series for log in logs])) is not None:
        yield logs[0]._replace(series=series, name=client, dips="", where=f"the series that includes {logs[0].where}")
    elif len(folders) > 1:
        for folder_logs in folders.values():
            yield from _join_logs(client, folder_logs, remarks)
    else:
        remarks.name(SEPARATE, client)
        yield from logs
