"""Find the readings at which a running total dips, as when a meter writes a zero (ADR 81).

When a total falls, only later readings show whether it was reset. So low readings are skipped until one confirms the
reset: the total rises from its new level, or stays there. Each reading is judged only by those before it, so files and
streams skip the same readings.
"""

import math
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.notes import Note

#: At most this many low readings in a row are skipped. With one more, the total counts as reset, even if it has not
#: risen again.
MAX_DIP_READINGS: Final = 3

DIPS: Final = Note(
    "Skipped rows in which the running total falls, which give no forecast (a glitch, or the start of a reset)", "dips"
)


class DipFinder:
    """Follows the readings of one running total. A reading is low if it is below this `share` of the last good one.

    With the default of 1, every fall is low. A smaller share finds only deep falls.
    """

    def __init__(self, share: float = 1) -> None:
        self._share = share
        #: The last good reading. Nothing is below the initial value, so the first reading is always good.
        self._level = -math.inf
        #: The low readings since the last good one.
        self._low: list[float] = []

    def mark(self, readings: Array) -> Array:
        """Add further readings [n], with NaN for missing ones, and return [n] flags that are true for the dips."""
        is_dip = np.zeros(len(readings), np.bool_)
        for row, reading in enumerate(readings.tolist()):
            if math.isnan(reading):
                continue
            # A reset is confirmed by a rise from the last low reading, or by enough low readings in a row.
            is_reset = bool(self._low) and (reading > self._low[-1] or len(self._low) == MAX_DIP_READINGS)
            if reading < self._share * self._level and not is_reset:
                self._low.append(reading)
                is_dip[row] = True
            else:
                self._level = reading
                self._low = []
        return is_dip
