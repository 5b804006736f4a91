"""The cells of the tables: figures over several seeds, and their distance from a published one."""

from collections.abc import Sequence
from statistics import mean, stdev
from typing import Final

MISSING: Final = "not run"
#: The header of a column with the standard deviations of the column before it.
DEVIATION: Final = "SD"


def over_seeds(percents: Sequence[float], wanted: int) -> tuple[str, str]:
    """Return the cells of the mean and the standard deviation.

    The first says if some of the `wanted` seeds are missing.
    """
    if not percents:
        return MISSING, ""
    deviation = f"{stdev(percents):.1f}" if len(percents) > 1 else ""
    lacking = f" ({len(percents)} of {wanted} seeds)" if len(percents) < wanted else ""
    return f"{mean(percents):.1f}{lacking}", deviation


def difference(own: float, published: float, digits: int = 1) -> str:
    """Return the difference in points between the two figures as they are printed."""
    return f"{round(own, digits) - round(published, digits):+z.{digits}f}"


def first_round(accuracy: Sequence[float], target: float) -> int | None:
    """Return the first round, counted from 1, with at least this accuracy."""
    return next((number for number, value in enumerate(accuracy, 1) if value >= target), None)
