"""Find a stuck sensor or a changed unit by a number's steps from one example to the next (ADR 84).

Weekends and seasons move a number's level, but hardly the size of its steps. A new unit multiplies that size, and a stuck sensor has none.
"""

import math
from statistics import median
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import Fault, StepHistory, Steps

#: Fewer moves in a day tell nothing about their size.
MIN_MOVES: Final = 10
#: A number stands still if it moves at most once, and if this share of its values are known to be repeats.
MIN_REPEATED_SHARE: Final = 0.9
MAX_USUAL_DAYS: Final = 14
#: The days that are needed to call steps too small. Too large ones need a week, because the first days may be a weekend.
MIN_USUAL_DAYS: Final = 2
WEEK_DAYS: Final = 7
#: A number that was odd on a larger share of its usual days, such as rain, is not judged. Weekends are two days of seven.
MAX_ODD_SHARE: Final = 0.3


def add_steps(first: Steps | None, second: Steps | None) -> Steps | None:
    """Return the steps of two stretches of a number's values together."""
    if first is None or second is None:
        return first or second
    moves = first.moves + second.moves
    size = 0.0
    if moves:
        size = math.prod(one.size ** (one.moves / moves) for one in (first, second))
    return Steps(repeats=first.repeats + second.repeats, moves=moves, size=size)


def hide_few_steps(steps: Steps | None, total: int, min_group: int) -> Steps | None:
    """Return the steps of `total` values so that they show no group below `min_group`, also not by subtraction from the total."""
    if steps is None:
        return None
    if steps.moves >= min_group:
        return Steps(moves=total, size=_round_size(steps.size))
    if total >= min_group and _is_still(steps, total):
        return Steps(repeats=total)
    return Steps()


def extend_history(history: StepHistory, steps: Steps, total: int) -> StepHistory:
    """Add a day of `total` values. Odd days become usual ones when they end, unless they were a fault."""
    size = _round_size(steps.size) if steps.moves >= MIN_MOVES else 0
    needed = _count_needed_days(history.usual)
    is_measured = size > 0 or _is_still(steps, total)
    if needed is not None and is_measured and _is_odd(size, history.usual):
        is_judged = size < _compute_usual_size(history.usual) or len(history.usual) >= WEEK_DAYS
        if is_judged:
            return StepHistory(usual=history.usual, odd=(*history.odd, size)[-needed:])
    harmless = () if len(history.odd) == needed else history.odd
    return StepHistory(usual=(*history.usual, *harmless, size)[-MAX_USUAL_DAYS:])


def find_step_fault(name: str, history: StepHistory) -> Fault | None:
    """Return the fault of the column or summary `name`, if its steps have been odd for longer than a weekend explains."""
    if len(history.odd) != _count_needed_days(history.usual):
        return None
    if history.odd[-1] == 0:
        return Fault(kind="stuck", name=name)
    factor = _compute_usual_size(history.odd) / _compute_usual_size(history.usual)
    return Fault(kind="rescaled", name=name, factor=_round_size(factor))


def _count_needed_days(usual: tuple[float, ...]) -> int | None:
    """Return how many odd days in a row are a fault, or None if the usual days are too few or too uneven to tell."""
    if sum(size > 0 for size in usual) < MIN_USUAL_DAYS:
        return None
    odd_days = sum(_is_odd(size, usual) for size in usual)
    if odd_days == 0:
        return limits.FAULT_DAYS
    return limits.FAULT_DAYS_WITH_RESTS if odd_days <= MAX_ODD_SHARE * len(usual) else None


def _is_odd(size: float, usual: tuple[float, ...]) -> bool:
    usual_size = _compute_usual_size(usual)
    return not usual_size / limits.FAULT_STEP_FACTOR < size < usual_size * limits.FAULT_STEP_FACTOR


def _compute_usual_size(sizes: tuple[float, ...]) -> float:
    return median(size for size in sizes if size > 0)


def _is_still(steps: Steps, total: int) -> bool:
    return steps.moves <= 1 and steps.repeats >= MIN_REPEATED_SHARE * total


def _round_size(size: float) -> float:
    return float(f"{size:.2g}")
