"""The rule for small groups in a table of counts: hide the small ones, and those from which they could be computed.

A table has a row for each group of people, and a column for each category. The sums of its rows are public, and its
totals are described too. So a small count is hidden together with a large count of its row and of its column
(*complementary suppression*). The bounds of hidden counts are derived only from what is shown, and so add nothing.

Sites apply this to their own counts (`clients/site/tallying.py`), and the operator to a pooled total
(`datasets/tables/described_counts.py`).
"""

import numpy as np

from edgetrain.common.array_types import Int64
from edgetrain.inputs.equal_rows import Mask


def hide_counts(table: Int64, min_group: int) -> tuple[Int64, Int64]:
    """Return the lower and the upper bounds of a table's totals, and below them those of its rows but the last.

    The totals' bounds do not depend on how the people are divided into rows.

    Args:
        table: the counts, as [groups and then the rest, categories]. The rest is in the totals, and is not shown.
        min_group: the smallest count above zero that is shown.
    """
    low, high = _bound_totals(table, min_group)
    groups = table[:-1]
    if not groups.any():
        return np.concatenate([low, groups]), np.concatenate([high, groups])
    least, most = _bound_totals(groups, min_group)
    is_hidden = _choose_hidden(groups, least[0] != most[0], min_group)
    lows, highs = _bound(groups, is_hidden, (least[0], most[0]), min_group)
    return np.concatenate([low, lows]), np.concatenate([high, highs])


def _bound_totals(table: Int64, min_group: int) -> tuple[Int64, Int64]:
    """Return the bounds [1, categories] of a table's totals. The largest total hides the small ones."""
    totals = table.sum(0, keepdims=True)
    is_hidden = (totals > 0) & (totals < min_group)
    if is_hidden.any():
        is_hidden[0, totals.argmax()] = True
    # If only one category has any rows, the zeros of the others have to hide it.
    if is_hidden.sum() == 1:
        is_hidden[:] = True
    return _bound(totals, is_hidden, (np.zeros_like(totals[0]), np.full_like(totals[0], totals.sum())), min_group)


def _choose_hidden(table: Int64, has_hidden_total: Mask, min_group: int) -> Mask:
    """Return the counts to hide: the small ones, each with the three others of a rectangle.

    Some people could move around that rectangle without changing any sum. The rectangles share the largest row and
    column where they can, so that few counts are hidden.
    """
    # A category whose total is hidden is hidden in every group, even in those that have none of it.
    is_hidden = np.tile(has_hidden_total, (len(table), 1))
    totals = table.sum(0)
    is_small = (table < min_group) & ((table > 0) | (has_hidden_total & (totals < min_group)))
    rows = np.argsort(-table.sum(1), kind="stable")
    columns = np.argsort(-totals, kind="stable")
    for row, column in np.argwhere(is_small):
        # For each opposite corner: how many people could move, up to twice the size of a group.
        in_column = table[:, column, None] + min_group * has_hidden_total[column]
        in_others = np.minimum(table, table[row])
        room = np.minimum(in_others, in_column).clip(max=2 * min_group)
        room[:, column] = -1
        # With a hidden total, people can move within the row, and to the largest category.
        if has_hidden_total[column] and table[row, columns[0]] >= 2 * min_group:
            continue
        room[row] = -1
        best = np.unravel_index(room[np.ix_(rows, columns)].argmax(), room.shape)
        corner = int(rows[best[0]]), int(columns[best[1]])
        # Hiding more is of no use if only the small counts of this column limit the moves.
        if room.max() < 1 or in_others[corner] < min_group // 2:
            return np.tile(totals > 0, (len(table), 1)) | is_hidden
        is_hidden[np.ix_([row, corner[0]], [column, corner[1]])] = True
    return is_hidden


def _bound(table: Int64, is_hidden: Mask, totals: tuple[Int64, Int64], min_group: int) -> tuple[Int64, Int64]:
    """Return the bounds that follow from the shown counts, the sums of the rows, and the bounds of the `totals`.

    Each hidden count is also known to be below `min_group` or not, unless that would give a small one away.
    """
    is_small = table < min_group
    for low, high in (
        (np.where(is_small, 0, min_group), np.where(is_small, min_group - 1, table.sum())),
        (0, table.sum()),
    ):
        bounds = _tighten(np.where(is_hidden, low, table), np.where(is_hidden, high, table), table.sum(1), totals)
        if not ((bounds[0] == bounds[1]) & is_small & (table > 0)).any():
            break
    return bounds


def _tighten(low: Int64, high: Int64, sums: Int64, totals: tuple[Int64, Int64]) -> tuple[Int64, Int64]:
    """Narrow each count's bounds by those of the others in its row and its column, until nothing changes."""
    width = None
    while width != (width := (high - low).sum()):
        for axis, least, most in ((1, sums[:, None], sums[:, None]), (0, *totals)):
            high = np.minimum(high, most - (low.sum(axis, keepdims=True) - low))
            low = np.maximum(low, least - (high.sum(axis, keepdims=True) - high))
    return low, high
