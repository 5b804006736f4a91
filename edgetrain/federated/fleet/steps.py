"""Find a stuck sensor or a changed unit by a number's steps from one example to the next (ADR 84).

Weekends and seasons move a number's level, but hardly the size of its steps.
A new unit multiplies that size, and a stuck sensor has none.

Each day is reduced to one *size*, the geometric mean of its moves, which is 0 if the number stood still. A
`StepHistory` keeps the sizes of the *usual* days, and those of the current streak of *odd* days, whose size is far from
the usual one. A streak that is too long for a weekend is a fault.

A *step* is the difference between two consecutive values of a number, such as a column. It is a *repeat* if it is 0,
and otherwise a *move*. `Steps` has the counts of both, and the geometric mean of the moves as its `size`. `total` is
the number of values. A day is *unseen* if no usual day had a similar size.
"""

import math
from statistics import median
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import Fault, StepHistory, Steps

#: The fewest moves from which a day's size is measured.
MIN_MOVES: Final = 10
#: A number stands still if it moves at most once, and if this share of its values are known to be repeats.
MIN_REPEATED_SHARE: Final = 0.9
#: The number of the latest usual days that a history keeps.
MAX_USUAL_DAYS: Final = 14
#: The days that are needed to call steps too small.
#: Too large ones need a week, because the first days may be a weekend.
MIN_USUAL_DAYS: Final = 2
WEEK_DAYS: Final = 7
#: A day is like a usual one if their sizes differ by less than this factor.
LIKE_FACTOR: Final = 2
#: If a larger share of a number's usual days were odd, it is irregular by nature, as rain is. An odd day then counts
#: only if it is unseen, too. The share is just above that of weekends, which are two days of seven.
MAX_ODD_SHARE: Final = 0.3


def add_steps(first: Steps | None, second: Steps | None) -> Steps | None:
    """Return the steps of two stretches of a number's values together."""
    if first is None or second is None:
        return first or second
    moves = first.moves + second.moves
    size = 0.0
    if moves:
        # The geometric mean of both sizes, weighted by their moves.
        size = math.prod(one.size ** (one.moves / moves) for one in (first, second))
    return Steps(repeats=first.repeats + second.repeats, moves=moves, size=size)


def hide_few_steps(steps: Steps | None, total: int, min_group: int) -> Steps | None:
    """Return the steps of `total` values without any count below `min_group`, also not by subtraction.

    A small count could reveal single examples. The size is rounded, and the result is empty if the number has neither
    moved often enough nor stood still.
    """
    if steps is None:
        return None
    # Each count becomes 0 or `total`, and so shows only whether the number has moved or stood still.
    if steps.moves >= min_group:
        return Steps(moves=total, size=_round_size(steps.size))
    if total >= min_group and _is_still(steps, total):
        return Steps(repeats=total)
    return Steps()


def extend_history(history: StepHistory, steps: Steps, total: int) -> StepHistory:
    """Add a day of `total` values. Odd days become usual ones when they end, unless they were a fault."""
    size = _round_size(steps.size) if steps.moves >= MIN_MOVES else 0
    # A day with a few moves has no reliable size, and is not still either. It ends a harmless streak, and is stored
    # with the size 0.
    is_measured = size > 0 or _is_still(steps, total)
    if is_measured and _is_suspect(size, history.usual):
        return StepHistory(usual=history.usual, odd=(*history.odd, size)[-WEEK_DAYS:])
    # A few flickers of a faulty sensor do not end its fault.
    if not is_measured and _is_faulty(history):
        return history
    harmless = () if _is_faulty(history) else history.odd
    return StepHistory(usual=(*history.usual, *harmless, size)[-MAX_USUAL_DAYS:])


def find_step_fault(name: str, history: StepHistory) -> Fault | None:
    """Return the fault of the column or summary `name`, if its steps have been odd for longer than a rest explains."""
    if not _is_faulty(history):
        return None
    if history.odd[-1] == 0:
        return Fault(kind="stuck", name=name)
    factor = _compute_usual_size(history.odd) / _compute_usual_size(history.usual)
    return Fault(kind="rescaled", name=name, factor=_round_size(factor))


def _is_faulty(history: StepHistory) -> bool:
    """Return whether the odd days are a whole week, or include more than a weekend of days like no usual one."""
    unseen_days = sum(_is_unseen(size, history.usual) for size in history.odd)
    return unseen_days >= limits.FAULT_DAYS or len(history.odd) >= WEEK_DAYS


def _is_suspect(size: float, usual: tuple[float, ...]) -> bool:
    """Return whether a day is odd, and the usual days are enough and even enough to tell."""
    if sum(one > 0 for one in usual) < MIN_USUAL_DAYS or not _is_odd(size, usual):
        return False
    if size > _compute_usual_size(usual) and len(usual) < WEEK_DAYS:
        return False
    return _is_unseen(size, usual) or sum(_is_odd(one, usual) for one in usual) <= MAX_ODD_SHARE * len(usual)


def _is_odd(size: float, usual: tuple[float, ...]) -> bool:
    """Return whether a day's size differs from the usual days' median by `FAULT_STEP_FACTOR` or more."""
    usual_size = _compute_usual_size(usual)
    return not usual_size / limits.FAULT_STEP_FACTOR < size < usual_size * limits.FAULT_STEP_FACTOR


def _is_unseen(size: float, usual: tuple[float, ...]) -> bool:
    """Return whether no usual day had a similar size, as an earlier weekend might."""
    return not any(one / LIKE_FACTOR <= size <= one * LIKE_FACTOR for one in usual)


def _compute_usual_size(sizes: tuple[float, ...]) -> float:
    """Return the median size of the days on which the number moved. There has to be one."""
    return median(size for size in sizes if size > 0)


def _is_still(steps: Steps, total: int) -> bool:
    return steps.moves <= 1 and steps.repeats >= MIN_REPEATED_SHARE * total


def _round_size(size: float) -> float:
    """Round to two significant digits."""
    return float(f"{size:.2g}")
