"""Bound the rows that one call of RunSchedules reads. Work that finds the allowance spent waits for the next call."""

from dataclasses import dataclass
from typing import Final

MAX_TICK_ROWS: Final = 30_000
#: A roll-out reads all devices, and is counted as if the fleet were large.
ROLLOUT_ROWS: Final = 10_000


@dataclass
class Allowance:
    """Counts the rows of devices and of earlier attempts that a call has read. Work that has begun is finished."""

    rows: int = 0

    @property
    def is_spent(self) -> bool:
        """Return whether further work that reads many rows has to wait."""
        return self.rows >= MAX_TICK_ROWS
