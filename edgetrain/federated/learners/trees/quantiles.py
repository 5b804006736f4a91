"""Find the thresholds at which trees may split each feature, without seeing any value.

Clients can only send sums, so the server cannot sort their values. Instead, they count their values in the cells of a
*grid*. The first grid covers all of float32, and the server divides its crowded cells in each counting round. The
*candidates* for thresholds lie between occupied cells, and so approach the feature's quantiles.

A row of a grid or of candidates is sorted, and ends with at least one `MAX_FLOAT`. Cell i has the values above edge i -
1, up to edge i.

Clients see the grid and the candidates, so neither may locate a few examples: `min_group` is the fewest examples on
which the server may base a threshold. For one feature, `edges` is its row of the grid, `counts` has the clients' total
in each cell, and `running` is the cumulative sum of these. `low`, `high` and `below` describe only the occupied cells:
their lower and upper edges, and the number of values up to each upper edge.
"""

from collections.abc import Sequence
from functools import cache, lru_cache
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.federated.learners.base import Step
from edgetrain.federated.learners.trees.arithmetic import subtract_previous, to_float32
from edgetrain.federated.learners.trees.features import Feature
from edgetrain.federated.learners.trees.forest import MAX_FLOAT
from edgetrain.federated.small_groups import select_cuts

#: The bounds on the cells of one feature's grid. The learner chooses their number from the room in an update.
MIN_CELLS = 32
MAX_CELLS = 1024
#: A row of the grid is this many times as long as a row of candidates.
CELLS_PER_CANDIDATE = 4
#: Clients count in each of the first rounds, which refine the grid. Afterwards they count in every `COUNT_EVERY`-th
#: round, for the sake of clients that were missing until then.
FIRST_COUNTS = 4
COUNT_EVERY = 4
#: When a cell is divided, it gets at most this many edges for each `min_group` of its examples. The cell's own lower
#: and upper edge count among them.
EDGES_PER_GROUP: Final = 5
MIN_NORMAL: Final = float(np.finfo(np.float32).tiny)
#: The lower edge of a grid's first cell.
MIN_EDGE: Final = np.array([-MAX_FLOAT], np.float32)


def is_counting(round_number: int) -> bool:
    """Return whether clients count their values in this round."""
    return round_number <= FIRST_COUNTS or round_number % COUNT_EVERY == 0


def make_first_grid(features: Sequence[Feature], cells: int) -> Float32:
    """Return [features, cells]. Half of the edges cover all of float32, and the others are around the mean."""
    rows = [_make_first_row(one.mean, one.deviation, cells) for one in features]
    return np.array(rows, np.float32).reshape(-1, cells)


@lru_cache(maxsize=1024)
def _make_first_row(mean: float, deviation: float, cells: int) -> Float32:
    # `places` is evenly spaced between -1 and 1. `wide` spreads it over all float32 numbers in their order, and `near`
    # stretches it to distances from the mean, in deviations.
    places = np.arange(1 - cells // 4, cells // 4) / (cells // 4)
    wide = _from_ranks((places * to_ranks(np.array([MAX_FLOAT], np.float32))).astype(np.int64))
    near = places / (1 - np.abs(places))
    return _make_row(np.append(wide, mean + deviation * near), cells)


def count_cells(values: Float32, places: Sequence[int], grid: Float32) -> Int64:
    """Return how many values of the features at `places` are in each cell. Missing ones are in none.

    `values` is [examples, all features], with NaN for a missing one. `grid` and the result are [places, cells].
    """
    columns = np.ascontiguousarray(values.T[[*places]])
    columns.sort()
    below = np.zeros((len(grid), 1 + grid.shape[1]), np.int64)
    for row, column, edges in zip(below, columns, grid, strict=True):
        row[1:] = column.searchsorted(edges, "right")
    return below[:, 1:] - below[:, :-1]


def refine(edges: Float32, candidates: Float32, counts: Int64, step: Step) -> tuple[Float32, Float32]:
    """Return a feature's next grid and candidates. The earlier candidates stand in for the clients that are missing.

    Clients see both. So at least `step.min_group` examples lie between two candidates and beyond the outer ones,
    and no cell with fewer is divided.
    """
    running = np.maximum(counts, 0).astype(np.float64).cumsum()
    if running[-1] < step.min_group:
        return edges, candidates
    low, high, below = _merge_sparse_cells(edges, running, step.min_group)
    old = candidates[candidates < MAX_FLOAT]
    new = _find_candidates(low, high, below, running[edges.searchsorted(old)], step.min_group)
    thresholds = _sort_distinct(np.concatenate([old, new]))
    # A row holds one threshold fewer than its length, because it must end with `MAX_FLOAT`.
    if len(thresholds) >= len(candidates):
        # There are too many thresholds, so evenly spaced ones are kept. A threshold's rank blends its quantile in this
        # round with its position among the earlier candidates, which have the weight `memory`.
        memory = 0.5 if step.round <= FIRST_COUNTS else 0.8
        ranks = (1 - memory) * np.append(0, below / below[-1])[high.searchsorted(thresholds, "right")]
        ranks += memory * old.searchsorted(thresholds, "right") / max(len(old), 1)
        thresholds = thresholds[_select_evenly(ranks, len(candidates) - 1)]
    finer = _divide_cells(low, high, below, len(edges) - len(thresholds) - 1, step.min_group)
    return _make_row(np.concatenate([thresholds, finer]), len(edges)), _make_row(thresholds, len(candidates))


def find_range(edges: Float32, counts: Int64, min_group: int) -> tuple[float, float] | None:
    """Return two edges with at least `min_group` examples beyond each; None if the grid has no such pair."""
    running = np.maximum(counts, 0).astype(np.float64).cumsum()
    if running[-1] < 2 * min_group:
        return None
    low, high, below = _merge_sparse_cells(edges, running, min_group)
    first = high[below.searchsorted(min_group)]
    last = low[min(int(below.searchsorted(below[-1] - min_group, "right")), len(low) - 1)]
    return (float(first), float(last)) if first < last else None


def _merge_sparse_cells(edges: Float32, running: Float64, min_group: int) -> tuple[Float32, Float32, Float64]:
    """Coarsen the grid until it cannot locate a single example, and return its occupied cells.

    The whole grid is halved again and again, but no part with fewer than `min_group` examples. The result has the
    cells' lower bounds, their upper bounds, and their running counts.
    """
    below = np.concatenate([[0.0], running])
    begins, ends = _list_parts(len(edges))
    # An edge stays if the part that it divides has enough examples, and the last one always does.
    is_kept = below.take(ends) - below.take(begins) >= min_group
    is_kept[-1] = True
    edges = edges[is_kept]
    running = running[is_kept]
    occupied = subtract_previous(running).nonzero()[0]
    return np.concatenate([MIN_EDGE, edges])[occupied], edges[occupied], running[occupied]


@cache
def _list_parts(cells: int) -> tuple[Array, Array]:
    """Return where the part begins and ends that each edge divides, if a grid is halved again and again."""
    # The edge at position m divides the cells from m - h to m + h, with h the lowest set bit of m.
    middles = np.arange(1, cells + 1)
    half_widths = middles & -middles
    return middles - half_widths, np.minimum(middles + half_widths, cells)


def _find_candidates(low: Float32, high: Float32, below: Float64, below_old: Float64, min_group: int) -> Float32:
    """Return new candidates between occupied cells.

    `below` and `below_old` are the running counts at these cells and at the earlier candidates. Sparse places come
    first, so that no candidate close to a gap between two clusters rules out the one in that gap.
    """
    # The cuts between neighbouring cells, ordered by the distance that the two cells span, the widest first.
    order = np.argsort(low[:-1].astype(np.float64) - high[1:], kind="stable")
    # After the first rounds, most cells are too close to an earlier candidate. Leaving them out here is much faster.
    borders = np.concatenate([[0], below_old, below[-1:]])
    counts = below[order]
    following = borders.searchsorted(counts)
    order = order[np.minimum(counts - borders[following - 1], borders[following] - counts) >= min_group]
    # `select_cuts` keeps, in this order, the cuts that leave `min_group` examples between any two. A candidate lies
    # midway between its cell and the next occupied one.
    cells = order[select_cuts(below[order].tolist(), float(below[-1]), min_group, below_old.tolist())]
    return to_float32((high[cells].astype(np.float64) + low[cells + 1]) / 2)


def _divide_cells(low: Float32, high: Float32, below: Float64, room: int, min_group: int) -> Float32:
    """Return at most `room` edges that divide the crowded cells, evenly in the order of float32."""
    counts = subtract_previous(below)
    parts = counts / below[-1] * room
    if min_group > 1:
        parts = np.minimum(parts, EDGES_PER_GROUP * (counts // min_group))
    parts = parts.astype(np.int64)
    cell, within = enumerate_repeats(parts)
    first, last = to_ranks(np.array([low, high]))
    return _from_ranks(last[cell] - (last - first)[cell] * within // np.maximum(parts - 1, 1)[cell])


def enumerate_repeats(counts: Array) -> tuple[Array, Array]:
    """Return each position as often as its count says, and the numbers of its repeats from 0.

    For the counts [2, 0, 3], these are [0, 0, 2, 2, 2] and [0, 1, 0, 1, 2].
    """
    owners = np.arange(len(counts)).repeat(counts)
    return owners, np.arange(len(owners)) - (counts.cumsum() - counts).take(owners)


def _select_evenly(ranks: Array, count: int) -> Array:
    """Return at most `count` positions with evenly spaced ranks.

    A frequent value gets both of its borders, and no more.
    """
    steps = subtract_previous(ranks)
    # No step may be more than twice the mean spacing. Each cap lowers that mean, so it is repeated a few times.
    for _ in range(8):
        steps = np.minimum(steps, steps.cumsum()[-1] * 2 / count)
    # Each position gets a stretch as long as its steps to both neighbours. Evenly spaced points then select the
    # positions into whose stretches they fall.
    spaced = (steps + np.append(steps[1:], steps.max())).cumsum()
    return _sort_distinct(spaced.searchsorted((np.arange(count) + 0.5) / count * spaced[-1]))


def _make_row(edges: Array, size: int) -> Float32:
    """Sort and pad edges. None is subnormal, because some runtimes read those as 0."""
    rounded = to_float32(edges)
    is_tiny = np.abs(edges) < MIN_NORMAL
    if np.count_nonzero(is_tiny):
        rounded[is_tiny] = np.where(edges[is_tiny] < 0, -MIN_NORMAL, 0.0)
    distinct = _sort_distinct(rounded)
    row = np.full(size, MAX_FLOAT, np.float32)
    row[: len(distinct)] = distinct
    return row


def _sort_distinct(x: Array) -> Array:
    """Return `np.unique(x)` for numbers without NaN, without that function's overhead."""
    ordered = np.sort(x)
    return np.concatenate([ordered[:1], ordered[1:][ordered[1:] != ordered[:-1]]])


def to_ranks(x: Float32) -> Int64:
    """Return each number's position among all float32 numbers, from 0 at zero. Their bits are in that order."""
    size = np.abs(x).view(np.int32)
    return np.where(x < 0, -size, size).astype(np.int64)


def _from_ranks(ranks: Int64) -> Float32:
    """Return the float32 numbers at these positions. This is the inverse of `to_ranks`."""
    size = np.abs(ranks).astype(np.int32).view(np.float32)
    return np.where(ranks < 0, -size, size)
