"""Find the quartiles of the sites' numbers from their ranks at round numbers, the *probes*.

A site knows each number only within bounds (`clients/site/groups.py`). For a probe, it counts the numbers that may be
below it, and those that are certainly not above it. The totals bound every quartile. A quartile is exact if its bounds
meet at a number that `min_group` rows have. Otherwise it would be one person's value, and only bounds are shown.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Final, Self

from edgetrain.common.array_types import Int64
from edgetrain.contracts.sites.descriptions import MAX_EDGES, Bounds, Quartile
from edgetrain.datasets.tables.tally_questions import choose_round_step

SHARES: Final = (0.25, 0.5, 0.75)
#: The first probes reach this many deviations from the mean. No quartile is further than the root of 3 (Cantelli).
REACH: Final = 2
#: Bounds that are more probes apart than this are the sites' own, and further probes would hardly narrow them.
MAX_STEPS_APART: Final = 3


@dataclass
class Ranks:
    """What is known of the ranks of a column's numbers, in all rows or in one group.

    Attributes:
        values: The most values that there may be.
        placed: The number of those whose bounds the sites know. The others may be anywhere.
        below: For each probe, the numbers that may be below it.
        within: For each probe, the numbers that are certainly not above it.
        step: The distance of the last probes.
    """

    values: int
    placed: int = 0
    below: dict[float, int] = field(default_factory=dict)
    within: dict[float, int] = field(default_factory=dict)
    step: Fraction = Fraction(0)

    @classmethod
    def from_codes(cls, counts: Mapping[str, Bounds], values: int) -> Self:
        """Return the ranks that follow from the counts of a column's codes."""
        ranks = cls(values)
        for code, count in sorted((float(word), bounds.low) for word, bounds in counts.items()):
            ranks.below[code] = ranks.placed
            ranks.placed += count
            ranks.within[code] = ranks.placed
        return ranks

    def choose_first_probes(self, mean: float, deviation: float) -> tuple[float, ...]:
        """Return round numbers that cover all three quartiles."""
        if not deviation:
            return (mean,)
        self.step = choose_round_step(2 * REACH * deviation / (MAX_EDGES - 3))
        return tuple(self._list_multiples(mean - REACH * deviation, mean + REACH * deviation))

    def choose_finer_probes(self, min_group: int) -> tuple[float, ...]:
        """Return probes between the bounds of the quartiles that may yet become exact or narrower."""
        bounds = [self._bound_share(share) for share in SHARES if self._find_quartile(share, min_group).value is None]
        # The margins are for bounds that have to be widened until they hold enough rows.
        spans = [
            (low - float(self.step), high + float(self.step))
            for low, high in bounds
            if 0 < high - low < (MAX_STEPS_APART + 0.5) * self.step and self._count_between(low, high) >= min_group
        ]
        if not spans:
            return ()
        self.step = choose_round_step(sum(high - low for low, high in spans) / (MAX_EDGES - 3 * len(spans)))
        return tuple(sorted({probe for span in spans for probe in self._list_multiples(*span)} - self.below.keys()))

    def add(self, probes: tuple[float, ...], counts: Int64) -> None:
        """Add the sites' answer for some probes."""
        self.placed = int(counts[0])
        for known, found in zip((self.below, self.within), counts[1:].reshape(2, -1).tolist(), strict=True):
            known.update(zip(probes, found, strict=True))

    def find_quartiles(self, min_group: int) -> tuple[Quartile, ...] | None:
        """Return the three quartiles, or None if no number has a place."""
        return tuple(self._find_quartile(share, min_group) for share in SHARES) if self.placed else None

    def _list_multiples(self, low: float, high: float) -> list[float]:
        first = math.floor(Fraction(low) / self.step)
        return [float(multiple * self.step) for multiple in range(first, math.ceil(Fraction(high) / self.step) + 1)]

    def _bound_ranks(self, first: int, last: int) -> tuple[float, float]:
        """Return the probes between which the placed numbers with these ranks lie. Ranks count from 0."""
        low = max((probe for probe, count in self.below.items() if count <= first), default=-math.inf)
        return low, min((probe for probe, count in self.within.items() if count > last), default=math.inf)

    def _bound_share(self, share: float) -> tuple[float, float]:
        # The values without a place may all be below the quartile, or all above it.
        rank = share * (self.values - 1)
        return self._bound_ranks(math.floor(rank) - (self.values - self.placed), math.ceil(rank))

    def _count_between(self, low: float, high: float) -> int:
        return self.within.get(high, self.placed) - self.below.get(low, 0)

    def _find_quartile(self, share: float, min_group: int) -> Quartile:
        low, high = self._bound_share(share)
        rank = share * (self.values - 1)
        # The quartile may lie between two neighbours, each of which has to be known and frequent.
        neighbours = [(low, high)]
        if self.values == self.placed:
            neighbours = [self._bound_ranks(whole, whole) for whole in (math.floor(rank), math.ceil(rank))]
        if all(one == other and self._count_between(one, other) >= min_group for one, other in neighbours):
            value = low + (high - low) * (rank % 1)
            return Quartile(value=value, low=value, high=value)
        # The narrowest bounds with enough rows between them.
        lows = [-math.inf, *(probe for probe in self.below if probe <= low)]
        highs = sorted([math.inf, *(probe for probe in self.below if probe >= high)])
        least = min(min_group, self.placed)
        pairs = [(one, next((end for end in highs if self._count_between(one, end) >= least), None)) for one in lows]
        low, high = min(
            ((one, end) for one, end in pairs if end is not None),
            key=lambda pair: (pair[1] - pair[0], pair[1], -pair[0]),
        )
        return Quartile(value=None, low=low if low > -math.inf else None, high=high if high < math.inf else None)
