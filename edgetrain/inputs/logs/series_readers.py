"""Cut a log's series into windows while its rows arrive, with a separate `LogReader` for each series.

A *log* is a table of readings in time, and a *window* is one example: a fixed number of consecutive samples. A *long
table* has several *series*, such as those of different machines, and a column that names each row's series. A window
must not mix series, and a reader keeps the rows of its unfinished window, so each series needs its own reader.

`encode.py` uses this class for the input of a prediction, and `follow.py` for a log that is still growing.
"""

from collections import Counter
from collections.abc import Iterator
from copy import copy, deepcopy
from typing import Any, Self

from edgetrain.inputs.examples import Span, add_series
from edgetrain.inputs.logs.cutter import Cut
from edgetrain.inputs.logs.reader import LogReader
from edgetrain.inputs.logs.spec import Windows


class SeriesReaders:
    """The readers of a log's series, by their names. A log that does not name its series has one, under None.

    Args:
        settings: How the task cuts windows: their channels, rate and length.
        rate: The rows per second of a log without times.
        time_column: The column with the times, in place of the task's.
    """

    def __init__(self, settings: Windows, rate: float | None = None, time_column: str | None = None) -> None:
        self.settings = settings
        self._rate = rate
        self._time_column = time_column
        self._readers: dict[str | None, LogReader] = {}
        #: The series whose readers this object shares with no copy of it, and so may change in place.
        self._unshared: set[str | None] = set()

    def __deepcopy__(self, _memo: dict[int, Any]) -> Self:
        """Return a copy that shares each reader with the original until `open` is called for it.

        A device copies its state every few rows, and those rows belong to only a few series. So a reader is copied only
        when it is about to change (copy on write).
        """
        twin = copy(self)
        twin._readers = dict(self._readers)
        twin._unshared = set()
        # The original now shares its readers, too, and has to copy one before it changes it.
        self._unshared = set()
        return twin

    def __len__(self) -> int:
        return len(self._readers)

    def __iter__(self) -> Iterator[str | None]:
        return iter([*self._readers])

    def __contains__(self, series: str | None) -> bool:
        return series in self._readers

    def open(self, series: str | None) -> LogReader:
        """Return the reader of a series, which the caller may change. It is created, or copied if it is shared."""
        if series not in self._readers:
            self._readers[series] = LogReader(self.settings, self._rate, self._time_column)
        elif series not in self._unshared:
            # The settings are frozen, and the second argument says that they are their own copy.
            self._readers[series] = deepcopy(self._readers[series], {id(self.settings): self.settings})
        self._unshared.add(series)
        return self._readers[series]

    def list_waiting(self) -> list[str | None]:
        """Return the series whose readers hold rows back."""
        return [series for series, reader in self._readers.items() if reader.is_waiting]

    def continue_with(self, settings: Windows) -> None:
        """Cut further rows of all series with other settings."""
        self.settings = settings
        for series in self:
            self.open(series).continue_with(settings)

    def format_spans(self, series: str | None, cut: Cut) -> tuple[Span, ...]:
        """Return a `Span` for each window in `cut`: its times as the log writes them, and the name of its series."""
        return add_series(self._readers[series].format_spans(cut), series)

    def count_irregularities(self) -> Counter[str]:
        """Return how often each irregularity, such as a gap or a late row, has occurred so far in all series."""
        return sum((reader.counts for reader in self._readers.values()), Counter[str]())
