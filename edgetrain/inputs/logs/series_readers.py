"""Cut the series of a long table while its rows arrive, with one reader for each."""

from collections import Counter
from collections.abc import Iterator
from copy import copy, deepcopy
from typing import Any, Self

from edgetrain.inputs.examples import Span, add_series
from edgetrain.inputs.logs.cutter import Cut
from edgetrain.inputs.logs.reader import LogReader
from edgetrain.inputs.logs.spec import Windows


class SeriesReaders:
    """The readers of a log's series, by their names. A log that does not name its series has one, under None."""

    def __init__(self, settings: Windows, rate: float | None = None, time_column: str | None = None) -> None:
        self.settings = settings
        self._rate = rate
        self._time_column = time_column
        self._readers: dict[str | None, LogReader] = {}
        #: The series whose readers no copy of this object has.
        self._unshared: set[str | None] = set()

    def __deepcopy__(self, _memo: dict[int, Any]) -> Self:
        """Return a copy that shares each reader with the original until `open` is called for it.

        A device copies its state every few rows, and these concern only a few of its series.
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
        """Return the reader of a series, which is new for its first rows."""
        if series not in self._readers:
            self._readers[series] = LogReader(self.settings, self._rate, self._time_column)
        elif series not in self._unshared:
            self._readers[series] = deepcopy(self._readers[series])
        self._unshared.add(series)
        return self._readers[series]

    def continue_with(self, settings: Windows) -> None:
        """Cut further rows of all series with other settings."""
        self.settings = settings
        for series in self:
            self.open(series).continue_with(settings)

    def format_spans(self, series: str | None, cut: Cut) -> tuple[Span, ...]:
        """Return the times of each window as its series writes them, and the name of that."""
        return add_series(self._readers[series].format_spans(cut), series)

    def count_irregularities(self) -> Counter[str]:
        """Return how often each irregularity has occurred so far, in all series."""
        return sum((reader.counts for reader in self._readers.values()), Counter[str]())
