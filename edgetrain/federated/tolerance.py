"""How many Byzantine clients, which may send any update, a robust rule tolerates.

With f of them among n, Krum needs n >= 2 f + 3, and Bulyan n >= 4 f + 3.
"""

from typing import Final

#: Updates that a rule needs for each Byzantine client, and the number that it needs on top of those.
UPDATES_PER_BYZANTINE_CLIENT: Final = {"krum": 2, "multi_krum": 2, "bulyan": 4}
EXTRA_UPDATES: Final = 3
#: Rules that need the distances between all updates.
DISTANCE_RULES: Final = frozenset({*UPDATES_PER_BYZANTINE_CLIENT, "geometric_median"})
#: A share of 0.29 of 100 updates is 29 of them, though 0.29 * 100 is slightly less in floating point.
ROUNDING_TOLERANCE: Final = 1e-9


def convert_share_to_count(share: float, updates: int) -> int:
    """Return how many updates the fraction `share` of `updates` is, rounded down."""
    return int(share * updates + ROUNDING_TOLERANCE)
