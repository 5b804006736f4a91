"""Summarise each client's values of one column of numbers, so that clients can be compared without their rows.

`Differences` fills a `ClientNumbers` for each column during an import. `unit_notes.py` and `gap_notes.py` then search
these summaries for wrong units, and for "gap codes": numbers such as -999 that stand for a missing value.
"""

import math
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array

#: A client with fewer values than this is left out, because they say too little about it.
MIN_VALUES: Final = 10
#: Numbers that often stand for a missing value: 0, -1, -9, and 99 to 999,999 with either sign.
GAP_CODES: Final = frozenset({0, -1, -9, *(sign * (10**digits - 1) for sign in (-1, 1) for digits in range(2, 7))})


class Quartiles(NamedTuple):
    """The quartiles of a client's values."""

    lower: float
    median: float
    upper: float


def find_quartiles(ordered: Array) -> Quartiles:
    """Return the quartiles of sorted values. Each is one of the values, without interpolation."""
    return Quartiles(*[ordered.item(len(ordered) * part // 4) for part in (1, 2, 3)])


@dataclass
class ClientNumbers:
    """The summary of one column, for all clients.

    A client's lowest and highest value are left out of its statistics if they are `GAP_CODES`.

    Attributes:
        clients: the number of clients with enough values.
        continuous_clients: the number of those at which the column looks like a measurement, and not like a flag,
            a count or a constant.
        quartiles: by client. Only clients with at least `MIN_VALUES` values other than 0 have these and the
            `log_quartiles`.
        ranges: the lowest and the highest value, by client.
        log_quartiles: the quartiles of the logarithms of the absolute values, without zeros, by client.
            Another unit multiplies all values by one factor, and so shifts these by a constant.
        suspect_values: value -> client -> the fraction of the client's rows that have this value. A value is suspect
            if it is a gap code that was left out, or if all of a client's rows have it.
    """

    clients: int = 0
    continuous_clients: int = 0
    quartiles: dict[str, Quartiles] = field(default_factory=dict)
    ranges: dict[str, tuple[float, float]] = field(default_factory=dict)
    log_quartiles: dict[str, Quartiles] = field(default_factory=dict)
    suspect_values: dict[float, dict[str, float]] = field(default_factory=dict)

    def add(self, client: str, values: Array) -> None:
        """Add one client's values [rows] of the column.

        With many small clients, the number of calls to NumPy decides the time, so this makes few of them.
        """
        if len(values) < MIN_VALUES:
            return
        self.clients += 1
        ordered = values.copy()
        ordered.sort()
        # In a measurement, the minimum, the quartiles and the maximum all differ. A flag, a count or a constant repeats
        # some of them.
        five_numbers = (ordered.item(0), *find_quartiles(ordered), ordered.item(-1))
        if len(set(five_numbers)) == len(five_numbers):
            self.continuous_clients += 1
        ordered = self._record_suspect_values(client, ordered)
        if len(ordered):
            self.ranges[client] = (ordered.item(0), ordered.item(-1))
        nonzero = np.count_nonzero(ordered)
        if nonzero >= MIN_VALUES:
            self.quartiles[client] = find_quartiles(ordered)
            # This overwrites the sorted copy. Zeros have no logarithm; they sort first, and are cut off below.
            magnitudes = np.abs(ordered, out=ordered)
            magnitudes.sort()
            self.log_quartiles[client] = Quartiles(*map(math.log, find_quartiles(magnitudes[-nonzero:])))

    def _record_suspect_values(self, client: str, ordered: Array) -> Array:
        """Record a client's only value, or the gap codes at the ends of its sorted values.

        Return the values without these codes.
        """
        rows = len(ordered)
        suspects = {ordered.item(0), ordered.item(-1)}
        # If the lowest and the highest value are equal, the column is constant, which is suspect whatever its value.
        if len(suspects) > 1:
            suspects = suspects & GAP_CODES
        for value in sorted(suspects):
            others = ordered[ordered != value]
            self.suspect_values.setdefault(value, {})[client] = (len(ordered) - len(others)) / rows
            if value in GAP_CODES:
                ordered = others
        return ordered
