"""Draw the common test set of an import: a random sample of examples that do not fit in memory together."""

import heapq
from bisect import bisect_right
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.contracts.assessment import MAX_TIMELINE_ANSWERS
from edgetrain.datasets.sources import Rows

#: Number of examples to read at a time.
AT_ONCE: Final = 256


class HeldOutSample:
    """A uniform random sample of at most `most` of the added examples.

    Each example gets a random number from the seed and its client's name,
    and those with the smallest numbers are kept (bottom-k sampling).
    So the sample does not depend on the order of the clients, and at most `most` examples are in memory.

    If they `are_forecasts`, the sample keeps their order, and the first client's part ends with consecutive examples,
    which reports plot.

    An example's *draw* is its random number, and its *number* is its position among all added examples.
    """

    def __init__(self, most: int, seed: int, *, are_forecasts: bool = False) -> None:
        self._are_forecasts = are_forecasts
        self._most = most
        self._seed = seed
        #: A heap of the kept examples, whose first one is dropped next: minus its draw, minus its number,
        #: and its row in `_kept`.
        self._heap: list[tuple[float, int, int]] = []
        self._added = 0
        #: The number of added examples after each client.
        self._ends: list[int] = []
        self._names: list[str] = []
        self._kept: list[Array | None] = []

    def __len__(self) -> int:
        return len(self._heap)

    def add(
        self, client: str, x: Rows, y: Array, sample_weight: Array | None = None, sources: Array | None = None
    ) -> None:
        """Add one client's examples: `x` [n, ...], `y` [n, ...]. Reads only the selected rows of `x`.

        Either all clients have weights, or none, and likewise sources.
        """
        given = (x, y, sample_weight, sources)
        # `_kept` has room for the whole sample. The operating system allocates it only when it is written.
        if not self._kept:
            self._kept = [None if one is None else np.empty((self._most, *one.shape[1:]), one.dtype) for one in given]
        draws = np.random.default_rng([self._seed, int.from_bytes(client.encode())]).random(len(y))
        if self._are_forecasts and not self._added:
            draws = _favour_latest(draws)
        # The new rows that are kept -> their places in `_kept`. `heapq` has its smallest entry first, so draws are
        # negated, and the largest draw is the one that is replaced.
        places: dict[int, int] = {}
        for row in np.argsort(draws, kind="stable")[: self._most].tolist():
            rank = -float(draws[row]), -(self._added + row)
            if len(self._heap) < self._most:
                places[row] = len(self._heap)
                heapq.heappush(self._heap, (*rank, places[row]))
            elif rank > self._heap[0][:2]:
                places[row] = self._heap[0][2]
                heapq.heapreplace(self._heap, (*rank, places[row]))
            else:
                break  # the client's remaining draws are larger still
        self._added += len(y)
        self._ends.append(self._added)
        self._names.append(client)
        new = sorted(places)
        for begin in range(0, len(new), AT_ONCE):
            rows = np.array(new[begin : begin + AT_ONCE])
            free = [places[row] for row in rows.tolist()]
            for kept, array in zip(self._kept, given, strict=True):
                if kept is not None and array is not None:
                    kept[free] = array[rows]

    def remove(self, rows: Array) -> None:
        """Remove the examples that a mask marks among the rows of `arrays`. None may be added afterwards."""
        if rows.any():
            self._kept = [None if array is None else array[~rows] for array in self.arrays()]
            places = np.cumsum(~rows) - 1
            self._heap = [(draw, number, int(places[row])) for draw, number, row in self._heap if not rows[row]]

    def list_clients(self) -> tuple[int, ...]:
        """Return the client of each row of `arrays`, numbered in the order in which they were added."""
        # The heap has each example's number negated. Its client is the first whose examples end after it.
        return tuple(bisect_right(self._ends, -number) for _, number, _ in self._sort_kept())

    def list_owners(self) -> tuple[str, ...]:
        """Return the name of each row's client, or an empty tuple if all clients were added with an empty name."""
        return tuple(self._names[number] for number in self.list_clients()) if any(self._names) else ()

    def arrays(self) -> tuple[Any, ...]:
        """Return the sample's arrays, in the order of `add`. It is in random order unless it has forecasts."""
        if not self._kept:
            raise ValueError("the sample has no examples")
        arrays = tuple(None if array is None else array[: len(self)] for array in self._kept)
        ranked = self._sort_kept()
        order = np.array([place for _, _, place in ranked], np.int64)
        for array in arrays:
            if array is not None:
                _reorder(array, order)
        # The rows have moved, so the heap gets their new places. A sorted list is a valid heap.
        self._heap = sorted((draw, number, place) for place, (draw, number, _) in enumerate(ranked))
        return arrays

    def _sort_kept(self) -> list[tuple[float, int, int]]:
        """Return the heap's entries in the order of the sample's rows."""
        if self._are_forecasts:
            return sorted(self._heap, key=lambda entry: -entry[1])
        return sorted(self._heap, reverse=True)


def _favour_latest(draws: Array) -> Array:
    """Move a client's smallest draws to its last examples. It keeps its share of the sample.

    The very last example gets the smallest draw, the one before it the next, and so on for `MAX_TIMELINE_ANSWERS`
    examples. So those of them that the sample keeps are consecutive.
    """
    smallest = np.argsort(draws)[:MAX_TIMELINE_ANSWERS]
    return np.concatenate([np.delete(draws, smallest), draws[smallest[::-1]]])


def _reorder(array: Array, order: npt.NDArray[np.int64]) -> None:
    """Move row `order[i]` to position i in place, because a copy might not fit in memory.

    The rows move along the cycles of the permutation.
    """
    # `left` has each position's source. A position that is done becomes its own source.
    left = order.copy()
    for first in range(len(order)):
        place = first
        row = array[first].copy()
        while (source := int(left[place])) != first:
            array[place] = array[source]
            left[place] = place
            place = source
        array[place] = row
        left[place] = place
