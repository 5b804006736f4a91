"""Tell a column's wrong units and codes for gaps from the ways in which real clients differ (ADR 75)."""

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import median
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option

#: Fewer values say nothing about a client.
FEWEST: Final = 10
#: The ratio of two medians that counts as tenfold: those of samples in centimetres and millimetres differ by about 10.
TENFOLD: Final = 8
#: Units differ at least by this ratio, and by this many standard deviations of the logarithms of clients' medians.
MIN_RATIO: Final = 1.8
DEVIATIONS: Final = 3.0
#: A few clients do not show that deviation. It is expected to be this part of a client's own interquartile range...
EXPECTED_PART: Final = 0.7
#: ...or OWN_LEVEL, if the clients also lie apart in this share of the other columns.
APART_SHARE: Final = 0.3
OWN_LEVEL: Final = 1.1
#: The degrees Celsius by which clients' temperatures may differ after a conversion from Fahrenheit.
MAX_DEGREES: Final = 5
#: Numbers that often stand for a gap. They have to lie this many interquartile ranges beyond the quartiles.
GAP_CODES: Final = frozenset({0, -1, -9, *(sign * (10**digits - 1) for sign in (-1, 1) for digits in range(2, 7))})
FENCE: Final = 2.0
#: The share of a client's rows from which zeros count as a code.
ZERO_SHARE: Final = 0.2
#: A client is unusual as a whole if it is the most extreme of at least FEWEST in this many columns, and in half of all.
MIN_EXTREMES: Final = 4


class Quartiles(NamedTuple):
    """The quartiles of a client's values."""

    lower: float
    middle: float
    upper: float


def find_quartiles(ordered: Array) -> Quartiles:
    """Return the quartiles of sorted values."""
    return Quartiles(*[ordered.item(len(ordered) * part // 4) for part in (1, 2, 3)])


@dataclass
class ClientNumbers:
    """A summary of each client's values of a column."""

    #: Of the values without GAP_CODES at their ends: the quartiles and the range.
    quartiles: dict[str, Quartiles] = field(default_factory=dict)
    ranges: dict[str, tuple[float, float]] = field(default_factory=dict)
    #: The logarithms of the quartiles of their absolute values, without zeros.
    scales: dict[str, Quartiles] = field(default_factory=dict)
    #: A client's only value, or a code at one end -> the share of each client's rows that have it.
    repeated: dict[float, dict[str, float]] = field(default_factory=dict)
    clients: int = 0
    #: The clients at which no value is that of a quarter of the rows or so: the column is no flag, count or property of the client.
    measured: int = 0

    def add(self, client: str, values: Array) -> None:
        """Add a client's values. With many small clients the number of NumPy's calls decides the time."""
        if len(values) < FEWEST:
            return
        self.clients += 1
        ordered = values.copy()
        ordered.sort()
        ends = {ordered.item(0), ordered.item(-1)}
        self.measured += len({*ends, *find_quartiles(ordered)}) > len(Quartiles._fields) + 1
        for end in sorted(ends if len(ends) == 1 else ends & GAP_CODES):
            others = ordered[ordered != end]
            self.repeated.setdefault(end, {})[client] = (len(ordered) - len(others)) / len(values)
            ordered = others if end in GAP_CODES else ordered
        if len(ordered):
            self.ranges[client] = ordered.item(0), ordered.item(-1)
        if (count := np.count_nonzero(ordered)) >= FEWEST:
            self.quartiles[client] = find_quartiles(ordered)
            np.abs(ordered, out=ordered).sort()
            self.scales[client] = Quartiles(*map(math.log, find_quartiles(ordered[-count:])))

    @property
    def are_apart(self) -> bool:
        """Return whether the middle halves of two clients' values have nothing in common."""
        own = self.quartiles.values()
        return bool(own) and min(one.upper for one in own) < max(one.lower for one in own)

    def find_extreme_clients(self) -> set[str]:
        """Return the clients with the lowest and the highest median, if their middle halves exclude the usual median."""
        ranked = sorted(self.quartiles.items(), key=lambda entry: entry[1].middle)
        if len(ranked) < FEWEST:
            return set()
        usual = ranked[len(ranked) // 2][1].middle
        return {name for name, own in (ranked[0], ranked[-1]) if not own.lower <= usual <= own.upper}

    def note_gap_code(self, column: str) -> list[str]:
        """Return a sentence if some clients repeat a value that is unlikely as a measurement."""
        for value, shares in self.repeated.items():
            always = [client for client, share in shares.items() if share == 1]
            is_rare = 2 * len(shares) <= self.clients
            needed = len(always) if value in GAP_CODES else self.clients - len(always)
            is_stuck = is_rare and len(always) == len(shares) and self.measured >= needed
            is_likely = value != 0 or bool(always) or (is_rare and max(shares.values()) >= ZERO_SHARE)
            if is_stuck or (is_likely and self._is_outlying_code(value)):
                partly = [f"{client} ({100 * share:.3g} %)" for client, share in shares.items() if share < 1]
                found: list[str] = []
                if always:
                    found.append(f"varies at other clients, but is always {value:g} at {listed(always)}")
                if partly:
                    found.append(f"is {value:g}, far from its other values, in rows of {listed(partly)}")
                return [
                    f"The column {column} {', and '.join(found)}: if that stands for a value that was not measured, "
                    f"empty these cells, or name it with {option('missing')} if it means that in every column"
                ]
        return []

    def _is_outlying_code(self, value: float) -> bool:
        """Return whether a value is a usual code for gaps, and well separated from all other values."""
        if value not in GAP_CODES or not self.quartiles:
            return False
        lower, _, upper = map(median, zip(*self.quartiles.values(), strict=True))
        lows, highs = zip(*self.ranges.values(), strict=True)
        low, high, width = min(lows), max(highs), upper - lower
        if value < 0 <= low and value != -1:
            return True
        gap = max(low - value, value - high)
        if not self.measured:
            return bool(value != 0 and gap > FENCE * max(high - low, 1))
        needed = max(width / 2, high / 4 if value > 0 else 0)  # an age of 99 is no code
        return bool(gap > needed and max(lower - value, value - upper) > FENCE * width)

    def note_unit(self, column: str, unusual: Collection[str], *, have_own_levels: bool) -> list[str]:
        """Return a sentence if a step between the clients' scales is much larger than their other differences.

        A step that sets apart only `unusual` clients has to be about a hundredfold.
        """
        names = sorted(self.scales, key=lambda name: self.scales[name].middle)
        scales = [self.scales[name] for name in names]
        if len(scales) <= 1:
            return []
        step, at = max((scales[at].middle - scales[at - 1].middle, at) for at in range(1, len(scales)))
        is_measured = 2 * self.measured > self.clients
        if step < math.log(MIN_RATIO if is_measured else TENFOLD) or scales[at - 1].upper >= scales[at].lower:
            return []
        if step < 2 * math.log(TENFOLD) and any(set(side).issubset(unusual) for side in (names[:at], names[at:])):
            return []
        expected = EXPECTED_PART * median(one.upper - one.lower for one in scales)
        if have_own_levels or not is_measured:
            expected = max(expected, OWN_LEVEL)
        squares = sum(len(side) * float(np.var([one.middle for one in side])) for side in (scales[:at], scales[at:]))
        stands_out = step >= DEVIATIONS * math.sqrt((squares + expected**2) / (len(scales) - 1))
        if not stands_out and not self._fit_fahrenheit(names[:at], names[at:]):
            return []
        small, large = self._describe_level(names[:at]), self._describe_level(names[at:])
        if step < math.log(TENFOLD) and self._are_disjoint(names[:at], names[at:]):
            return [f"Clients share no value of {column}, so check its unit: it is typically {small}, and {large}"]
        return [
            f"The scale of {column} differs between clients, so check its unit: it is typically {small}, and {large}"
        ]

    def _fit_fahrenheit(self, small: Sequence[str], large: Sequence[str]) -> bool:
        """Return whether all quartiles agree once the larger values are converted from °F to °C."""
        celsius, fahrenheit = (np.median([self.quartiles[name] for name in side], 0) for side in (small, large))
        return bool(np.abs((fahrenheit - 32) / 1.8 - celsius).max() <= MAX_DEGREES)

    def _are_disjoint(self, small: Sequence[str], large: Sequence[str]) -> bool:
        return max(self.ranges[name][1] for name in small) < min(self.ranges[name][0] for name in large)

    def _describe_level(self, names: Sequence[str]) -> str:
        level = float(f"{math.exp(median(self.scales[name].middle for name in names)):.3g}")
        return f"{level:,.12g} at {listed(sorted(names))}"


def note_numbers(columns: Mapping[str, ClientNumbers]) -> dict[str, list[str]]:
    """Return at most one sentence for each column."""
    apart = {name for name, numbers in columns.items() if numbers.are_apart}
    needed = max(2, APART_SHARE * (len(columns) - 1))

    def note_unit(name: str, unusual: Collection[str] = ()) -> list[str]:
        return columns[name].note_unit(name, unusual, have_own_levels=len(apart) - (name in apart) >= needed)

    # Only columns without a suspicion count, so that several wrong units do not excuse each other.
    sound = [numbers for name, numbers in columns.items() if not note_unit(name)]
    extremes = Counter(client for numbers in sound for client in numbers.find_extreme_clients())
    unusual = [client for client, count in extremes.items() if count >= max(MIN_EXTREMES, len(sound) / 2)]
    return {name: numbers.note_gap_code(name) or note_unit(name, unusual) for name, numbers in columns.items()}
