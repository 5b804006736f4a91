"""Find the columns that divide a long table into several series, such as one for each shop (ADR 81).

A *long table* has the readings of several time series in the same columns, and further columns that say to which series
a row belongs. A *step* is the time from one row to the next. Rows keep a *pace* if most steps are about equal. A
group's *period* lasts from its first time to its last, and the *mixture* is all groups' rows in the order of time.

A candidate column divides the rows into groups. It names series in one of two cases:

- Many rows share a time, and the column, alone or with others, leaves each group one row at a time.
- The groups overlap in time, and each keeps a pace of its own.

An overlap alone proves nothing, because the groups of a weekday, a state or the weather overlap too. But their rows
share no times, and keep a pace only together.
"""

import math
import re
from collections.abc import Collection
from dataclasses import dataclass
from itertools import combinations
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import SECONDS
from edgetrain.common.text.names import plain
from edgetrain.inputs.logs.series import combine_numbers, number_values, split_series
from edgetrain.inputs.tables.table import Table

#: The names of columns that usually say whose a row is.
ID_NAME: Final = re.compile(
    r"(.*[ ._-])?(id|key|nr|nbr|no|series|entity|sensor|device|meter|station|store|shop|item|product|sku|ticker|symbol"
    r"|site|machine|engine|user|subject)(s|[ ._-]?(id|name|code))?"
)
#: A name with one of these words, such as `packet_id`, is that of a counter or a date, and does not count as an id.
COUNTER_NAME: Final = re.compile(r"packet|seq|sample|frame|msg|message|row|record|hour|day|week|month")
#: A log has several series if more than this share of its readings are at the time of another.
MAX_SIMULTANEOUS: Final = 0.2
#: Within its series, this share of the rows may still repeat a time, as when summer time ends or exports overlap.
MAX_REPEATED: Final = 0.05
#: A column is a candidate only if most rows are in groups of at least this size.
MIN_ROWS: Final = 8
#: The most columns that name a series together, and the most candidates among which they are searched.
MAX_COLUMNS: Final = 3
MAX_CANDIDATES: Final = 8
#: The most rows, of the latest times, in which the combinations of columns are tried.
MAX_TRIED_ROWS: Final = 200_000
#: A step keeps a pace if it differs from the median by at most this fraction.
#: Rows are regular if this share of steps does.
PACE_TOLERANCE: Final = 0.15
REGULAR: Final = 0.7
#: The share of steps by which series are more regular than their mixture.
MORE_REGULAR: Final = 0.15
#: The share of rows that are within the period of another series, at least.
MIN_OVERLAP: Final = 0.25
#: In the order of time, the group must change at least this often for each row outside the largest group.
MIN_TURNS: Final = 0.3


@dataclass(frozen=True)
class _Candidate:
    """A column that may name the series.

    `codes` has the group of each row with a time, counted from 0. `is_id` says that the column is named like an id, and
    `has_words` that most of its cells are text, and not numbers.
    """

    name: str
    codes: Array
    is_id: bool
    has_words: bool


def find_series_columns(
    table: Table, times: Array, taken: Collection[int | None], *, has_exact_times: bool
) -> tuple[str, ...]:
    """Return the names of the columns that name a table's series. The result is empty if it is one series.

    Args:
        table: The table.
        times: Each row's time, or NaN. Any unit will do, but daily and weekly returns are recognised only in seconds.
        taken: The positions of the columns with other roles.
        has_exact_times: False if the times may be rounded. A counter could then distinguish the rows of one second, so
            a column of numbers counts only if it is named like an id.
    """
    rows = np.flatnonzero(~np.isnan(times))
    candidates = _list_candidates(table, rows, taken, has_exact_times=has_exact_times)
    if not candidates:
        return ()
    times = times[rows]
    # The two cases of the module's docstring are tried in turn. In the second, only the best candidate is taken.
    found: tuple[_Candidate, ...] = ()
    if len(np.unique(times)) < (1 - MAX_SIMULTANEOUS) * len(times):
        found = _separate_simultaneous(candidates, times)
    found = found or tuple(one for one in candidates if _has_own_times(one, times))[:1]
    return tuple(sorted((one.name for one in found), key=table.names.index))


def select_largest_series(table: Table, columns: Collection[str]) -> Table:
    """Return the largest group of rows that have the same values in these columns."""
    return max((log for _, log in split_series(table, columns)), key=len)


def _list_candidates(
    table: Table, rows: Array, taken: Collection[int | None], *, has_exact_times: bool
) -> list[_Candidate]:
    """Return the columns whose values repeat in these rows: first those named like an id, then those with words."""
    found = []
    for place, name in enumerate(table.names):
        # The result names the columns, so one without a unique name cannot be in it.
        if not name or place in taken or table.names.count(name) > 1:
            continue
        is_id = bool(ID_NAME.fullmatch(plain(name))) and not COUNTER_NAME.search(plain(name))
        numbers = table.numbers(place)
        has_words = bool(numbers.words.mean() > 1 / 2) if len(rows) else False
        # Fractions, and gaps, rule out a column of numbers that is not named like an id.
        if not (is_id or has_words) and (not has_exact_times or (numbers.values % 1 != 0).any()):
            continue
        codes = np.unique(number_values(table, place)[rows], return_inverse=True)[1]
        sizes = np.bincount(codes)
        # There have to be at least two series of a usual size, which together have most of the rows.
        if (sizes >= MIN_ROWS).sum() > 1 and sizes[sizes >= MIN_ROWS].sum() > len(rows) / 2:
            found.append(_Candidate(name, codes, is_id, has_words))
    return sorted(found, key=lambda one: (not one.is_id, not one.has_words))[:MAX_CANDIDATES]


def _separate_simultaneous(candidates: list[_Candidate], times: Array) -> tuple[_Candidate, ...]:
    """Return the fewest columns that leave each series one row at a time; none if no columns do."""
    tried = np.flatnonzero(times >= np.sort(times)[-MAX_TRIED_ROWS:][0])
    # A tick is the rank of a row's time, so a step of 1 means that a series has a row at the very next time.
    ticks = np.unique(times[tried], return_inverse=True)[1]
    # There have to be at least as many series as a time has rows on average.
    needed = (1 - MAX_REPEATED) * len(tried) / (ticks.max() + 1)
    for size in range(1, MAX_COLUMNS + 1):
        for chosen in combinations(candidates, size):
            if math.prod(int(one.codes.max()) + 1 for one in chosen) < needed:
                continue
            # `combine_numbers` gives each combination of the chosen columns' values a group of its own.
            steps = _measure_own_steps(combine_numbers([one.codes[tried] for one in chosen]), ticks)
            # Reject groups that have at most two rows on average, or that still repeat too many times.
            if len(steps) <= len(tried) / 2 or (steps == 0).mean() > MAX_REPEATED:
                continue
            # A measurement with many values tells rows apart, too, but its groups skip most times.
            if (steps == 1).mean() > 1 / 2 or all(one.is_id for one in chosen):
                return chosen
    return ()


def _has_own_times(column: _Candidate, times: Array) -> bool:
    """Return whether a column's groups are series whose rows have different times."""
    codes = column.codes
    own_steps = _measure_own_steps(codes, times)
    # First come three conditions for all columns: the groups rarely repeat a time (unless the column is named like an
    # id), they overlap in time, and they take turns. Then their pace decides.
    if (own_steps == 0).mean() > MAX_SIMULTANEOUS and not column.is_id:
        return False
    if _measure_overlap(codes, times) < MIN_OVERLAP:
        return False
    order = np.argsort(times, kind="stable")
    if np.count_nonzero(np.diff(codes[order])) < MIN_TURNS * (len(codes) - np.bincount(codes).max()):
        return False
    group_regularity = _measure_regularity(own_steps)
    mixed_regularity = _measure_regularity(np.diff(times[order]))
    if column.is_id:
        # The name is trusted, unless only the mixture of the groups keeps a pace.
        return group_regularity >= REGULAR or mixed_regularity < REGULAR
    usual = np.median(own_steps)
    # A weekday, a shift or an hour also returns at a steady pace: once a day, or once a week.
    if any(abs(usual / (days * SECONDS["d"]) - 1) < PACE_TOLERANCE for days in (1, 7)):
        return False
    # If the value changes only once for each further group, the file has the groups one after the other.
    is_sorted_by_column = np.count_nonzero(np.diff(codes)) == codes.max()
    if is_sorted_by_column and mixed_regularity < REGULAR:
        return True
    return column.has_words and group_regularity >= max(REGULAR, mixed_regularity + MORE_REGULAR)


def _measure_own_steps(codes: Array, times: Array) -> Array:
    """Return the time from each row to the next of its group. A group's last row has none."""
    order = np.lexsort((times, codes))
    return np.asarray(np.diff(times[order])[np.diff(codes[order]) == 0])


def _measure_regularity(steps: Array) -> float:
    """Return the share of steps that keep the usual pace."""
    # The lower median is a step that really occurs, and not the mean of two different ones.
    usual = np.quantile(steps, 1 / 2, method="lower")
    return float((np.abs(steps - usual) < PACE_TOLERANCE * usual).mean())


def _measure_overlap(codes: Array, times: Array) -> float:
    """Return the share of rows that are within the period of a group other than their own."""
    firsts = np.full(codes.max() + 1, np.inf)
    lasts = np.full(codes.max() + 1, -np.inf)
    np.minimum.at(firsts, codes, times)
    np.maximum.at(lasts, codes, times)
    # The periods that contain each row's time: those that have begun, less those that have ended. Its own is always
    # one.
    running = np.searchsorted(np.sort(firsts), times, side="right") - np.searchsorted(np.sort(lasts), times)
    return float((running > 1).mean())
