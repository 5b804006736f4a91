"""Cut the rows of a log without labels into windows: a whole table, or the pieces of a stream.

`LogReader` connects three stages. `RowParser` turns cells into seconds and values, `StrayFilter` drops rows with a
wrong time stamp, and a cutter makes the windows. All three add to one counter of *irregularities*, such as gaps and
late rows, whose keys are the remarks that the user reads.

A *log* is a table of readings in time, and its measured columns are *channels*. A *window* is one example: `length`
evenly spaced samples of all channels, at `rate` samples a second. A *forecast* predicts the first channel `ahead`
samples after its window. Rows pass between the stages as `seconds` [rows] and `values` [rows, channels]. The result is
a `Cut`: windows [n, length, channels], with the seconds at which each starts and ends.
"""

from collections import Counter
from collections.abc import Iterator
from copy import deepcopy
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import describe_duration
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.examples import InputOrigin, NoWindow, Span
from edgetrain.inputs.logs.cutter import INCOMPLETE, Cut, WindowCutter
from edgetrain.inputs.logs.forecast_cutter import ForecastCutter
from edgetrain.inputs.logs.places import Places
from edgetrain.inputs.logs.rows import RowParser
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.strays import StrayFilter
from edgetrain.inputs.logs.times import measure_steps
from edgetrain.inputs.logs.units import parse_rate
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.table import Table
from edgetrain.notes import Note

#: The windows that are cut at once have about this many numbers in all, which bounds the memory.
BATCH_NUMBERS: Final = 2**19


def make_reading(settings: Windows, given: Reading) -> Reading:
    """Return how to read the file of a log that wants predictions.

    `given` is what the user says about the file. The columns of a file without a header are called 1, 2 and so on. So
    if all channels have such names, no header is expected, unless the user says otherwise.
    """
    is_numbered = all(name.isdecimal() and int(name) for name in settings.channels)
    return replace(
        given,
        names=(*given.names, *settings.list_columns()),
        header=False if given.header is None and is_numbered else given.header,
        missing=(*given.missing, *settings.missing),
        # With `measured`, the table's reader leaves out no row because of the other rows, as it might a row of totals.
        measured=settings.channels,
        is_log=True,
    )


def read_clock_options(origin: InputOrigin) -> tuple[float | None, str | None]:
    """Return the user's options `rate`, in samples per second, and `time_column`. Each is None if it is not given."""
    return parse_rate(origin.options.get("rate")), origin.options.get("time_column")


def make_cutter(settings: Windows) -> WindowCutter | ForecastCutter:
    """Return the cutter of the windows that want predictions."""
    return ForecastCutter(settings) if settings.is_forecast else WindowCutter(settings)


class LogReader:
    """Reads one log. `rate` is for a log without times, and `time_column` replaces that of the task."""

    def __init__(self, settings: Windows, rate: float | None = None, time_column: str | None = None) -> None:
        self._settings = settings
        self._cutter = make_cutter(settings)
        self._parser = RowParser(settings, self._cutter.counts, rate, time_column)
        self._strays = StrayFilter(settings, self._cutter.counts)
        # The rows that give about `BATCH_NUMBERS` numbers: a window has length * channels, and one follows every hop.
        # `answer_hop` is that hop: the samples from one prediction to the next.
        self._batch_rows = settings.answer_hop * BATCH_NUMBERS // (settings.length * len(settings.channels))

    @property
    def counts(self) -> Counter[str]:
        """How often each irregularity has occurred so far."""
        # The unary plus makes a copy without the remarks whose count is 0.
        return +self._cutter.counts

    @property
    def places(self) -> Places:
        """The lines of the first few rows that each remark is about. Only `read` records them."""
        return self._parser.places

    @property
    def is_waiting(self) -> bool:
        """Whether `finish` may give further windows or remarks."""
        held = self._strays.waiting
        return not self._settings.is_forecast or self._parser.is_waiting or bool(held and len(held[0]))

    def continue_with(self, settings: Windows) -> None:
        """Cut further rows with other settings.

        Their windows begin anew, as after a gap, except for those of forecasts.
        """
        cutter = make_cutter(settings)
        cutter.counts.update(self._cutter.counts)
        if isinstance(cutter, ForecastCutter) and isinstance(self._cutter, ForecastCutter):
            cutter.adopt_readings(self._cutter)
        self._settings = settings
        self._cutter = cutter
        self._parser.continue_with(settings, cutter.counts)
        self._strays.continue_with(settings, cutter.counts)

    def feed(self, table: Table) -> Cut:
        """Return the windows that further rows complete.

        Raises:
            DataFileInvalid: a column is missing, or a cell is invalid.
                None of the rows was then taken, and the log can go on.
        """
        return Cut.join([Cut.collect(self._settings, ()), *self.feed_in_batches(table)])

    def preview(self) -> Cut:
        """Return a forecast's window for the row that `StrayFilter` holds back until the next row confirms its time.

        The next row may be an hour away, so a copy of the cutter answers at once. If the time is confirmed, `feed`
        returns the same window again.
        """
        waiting = self._strays.waiting
        if not self._settings.is_forecast or waiting is None or not len(waiting[0]):
            return Cut.collect(self._settings, ())
        return deepcopy(self._cutter).feed(*waiting)

    def feed_in_batches(self, table: Table) -> Iterator[Cut]:
        """Do the same as `feed`, in batches of bounded size."""
        yield from self._cut_in_batches(table, *self._strays.feed(*self._parser.parse_piece(table)))

    def _cut_in_batches(self, table: Table, seconds: Array, values: Array) -> Iterator[Cut]:
        for begin in range(0, len(seconds), size := self._batch_rows):
            yield self._cut(table, seconds[begin : begin + size], values[begin : begin + size])

    def finish(self) -> Cut:
        """Return the windows that the end of the log completes."""
        # Empty the three stages in their order: the parser, the filter of strays, and the cutter.
        rows = self._strays.feed(*self._parser.release(is_last=True), is_last=True)
        return Cut.join([self._cutter.feed(*rows), self._cutter.finish()])

    def read(self, table: Table) -> Iterator[Cut]:
        """Yield the windows of a whole log, in batches of bounded size.

        Raises as `feed` does, and also if it has no window.
        """
        settings = self._settings
        windows = 0
        # If each row has the readings of only one sensor, this gives each channel its own column.
        table = self._parser.spread_sensors(table)
        # `rows` are the positions of the usable rows, in the order of time. This already drops wrong time stamps, so
        # the rows bypass `StrayFilter`.
        seconds, rows = self._parser.order_whole(table)

        def cut_all() -> Iterator[Cut]:
            # The last batch is held back, so that the windows from `finish` are joined to it.
            held: list[Cut] = []
            for place, values in self._parser.read_values(table, rows):
                for cut in self._cut_in_batches(table, seconds[place], values):
                    yield from held
                    held = [cut]
            yield Cut.join([*held, self.finish()])

        for cut in filter(len, cut_all()):
            windows += len(cut)
            yield cut
        if not windows:
            lack = explain_no_window(table.where, settings, seconds, self.counts)
            raise NoWindow(". ".join([lack, *self.list_notes()]))

    def format_time(self, seconds: float) -> float | str:
        """Return the start or the end of a window as the log writes its times."""
        return self._parser.format_time(seconds)

    def format_spans(self, cut: Cut) -> tuple[Span, ...]:
        """Return the times of each window as the log writes them."""
        if not len(cut):
            return ()
        settings = self._settings
        dates = self._parser.dates
        # A span has a start, an end, and for a forecast the time that it is for. `dates` exists only for a forecast
        # from dates. With `steps`, its samples are whole days or months apart, and the cutter's seconds are positions
        # on an even axis, which only `dates` can turn back into dates. `format_times` counts steps from a window's last
        # sample.
        if dates is not None and settings.steps:
            columns = [dates.format_times(cut.ends, steps) for steps in (1 - settings.length, 0)]
        else:
            columns = [[*map(self.format_time, times)] for times in (cut.starts, cut.ends)]
        if dates is not None:
            columns.append(dates.format_times(cut.ends, settings.ahead))
        elif settings.is_forecast:
            columns.append([*map(self.format_time, cut.ends + settings.ahead / settings.rate)])
        return tuple(zip(*columns, strict=True))

    def list_notes(self) -> list[str]:
        """Return a sentence about each kind of irregularity so far."""
        return describe_irregularities(self.counts, self.places)

    def _cut(self, table: Table, seconds: Array, values: Array) -> Cut:
        try:
            return self._cutter.feed(seconds, values)
        except DataFileInvalid as error:
            # The cutter gets only numbers, so the name of the log is added here.
            raise DataFileInvalid(f"{table.where}: {error}") from None


def describe_irregularities(counts: Counter[str], places: Places) -> list[str]:
    """Return a sentence about each kind of irregularity in a log."""
    sentences = []
    for remark, count in sorted(counts.items()):
        where = places.describe(remark)
        if where:
            sentences.append(f"{remark}: {count:,} ({where})")
        else:  # without places, the counts of several logs can be added up
            sentences.append(Note(f"{remark}: {count:,}", "irregularity", subject=remark, amount=count))
    return sentences


def explain_no_window(where: str, settings: Windows, seconds: Array, counts: Counter[str], further: str = "") -> str:
    """Return the message for a log that gives no window.

    Args:
        where: What the message calls the log.
        settings: The task's settings.
        seconds: The times of its rows.
        counts: Its irregularities.
        further: Text for the end of the message. It is left out if the cause is one channel.
    """
    # The channel whose missing readings have cost the most windows. A slow channel has its own longest step.
    channel = max(settings.channels, key=lambda name: counts[INCOMPLETE.format(name)])
    if counts[INCOMPLETE.format(channel)]:
        step = settings.slow_channels.get(channel, settings.max_gap / settings.rate)
        return (
            f"{where} has no whole window, because {channel} has too few readings: "
            f"expected one at least every {step:.3g} s (`slow_channels` in the task's file allows longer)"
        )
    if settings.steps == "months" or settings.working_days:
        return (
            f"{where} has no whole window (rows: {len(seconds):,}): "
            f"expected {settings.describe_samples(settings.length)} in which no readings are more than "
            f"{settings.describe_samples(settings.max_gap)} apart{further}"
        )
    # The beginning of the log is enough to estimate the usual time between rows.
    steps = measure_steps(seconds[:BATCH_NUMBERS])
    pace = f", about {_describe_roughly(float(np.median(steps)))} apart" if len(steps) else ""
    return (
        f"{where} has no whole window (rows: {len(seconds):,}{pace}): "
        f"expected {describe_duration(settings.length / settings.rate)} in which no readings are more than "
        f"{_describe_roughly(settings.max_gap / settings.rate)} apart{further}"
    )


def _describe_roughly(seconds: float) -> str:
    """Describe a duration with three digits, or in whole seconds if these have more."""
    return describe_duration(round(seconds) if seconds >= 100 else float(f"{seconds:.3g}"))
