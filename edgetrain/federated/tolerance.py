"""How many Byzantine clients a robust rule tolerates: with f of them among n, Krum needs n >= 2 f + 3, and Bulyan n >= 4 f + 3."""

from typing import Final

#: Updates that a rule needs for each Byzantine client, and the number that it needs on top of those.
UPDATES_FOR_A_LIAR: Final = {"krum": 2, "multi_krum": 2, "bulyan": 4}
UPDATES_BESIDE: Final = 3
#: Rules that need the distances between all updates.
COMPARING: Final = frozenset({*UPDATES_FOR_A_LIAR, "geometric_median"})
#: A share of 0.29 of 100 updates is 29 of them, though 0.29 * 100 is slightly less in floating point.
ROUNDING: Final = 1e-9


def number_of(share: float, updates: int) -> int:
    """Return how many updates the fraction `share` of `updates` is, rounded down."""
    return int(share * updates + ROUNDING)
