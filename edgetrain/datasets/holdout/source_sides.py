"""Divide the sources of an import between training and test (ADR 61).

Sources are often few, so independent draws would give a test set of a very uncertain size, and without some classes.
Each class therefore gives its share of sources, those with the lowest draws. Readers yield one client after the other,
so a class's share is kept up as its sources arrive.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.known_sides import TEST, UNKNOWN
from edgetrain.datasets.holdout.sources import Sources, draw_sources
from edgetrain.datasets.holdout.train_test_split import MAX_OF_A_CLIENT, ImportHoldOut
from edgetrain.tasks.example_identity import Mask

#: The default test set gets this many sources, if they are at most a third of all. Fewer give a very wide interval.
FEW_SOURCES: Final = 6
#: A class with this many sources gives at least one to the test set.
MIN_OF_A_CLASS: Final = 3


class SourceSides:
    """The sides of the sources during one reading of the data."""

    def __init__(self) -> None:
        self._is_tested: dict[int, bool] = {}
        # By class: the number of sources so far, and of those that are tested.
        self._seen = Counter[int]()
        self._tested = Counter[int]()

    def choose(self, hold_out: ImportHoldOut, sources: Sources, earlier: Array, classes: Array | None) -> Mask:
        """Return for each example whether its source is tested.

        Args:
            hold_out: the settings of the test set.
            sources: each example's source.
            earlier: each example's side in earlier imports. The lowest of a source decides.
            classes: each example's class, if they have one.
        """
        keys, places = np.unique(sources, return_inverse=True)
        sides = np.full(len(keys), UNKNOWN)
        np.minimum.at(sides, places, earlier)
        tested = sides == TEST
        is_free = sides == UNKNOWN
        draws = draw_sources(keys, hold_out.seed)
        # A draw alone depends on no other client, and is the same at all that have the source.
        if hold_out.is_apart:
            share = max(hold_out.share, MAX_OF_A_CLIENT) if hold_out.together else hold_out.share
            return np.asarray(np.where(is_free, draws < share, tested)[places])
        decided = np.array([self._is_tested.get(key, -1) for key in keys.tolist()], np.int8)
        is_new = decided < 0
        tested = np.where(is_new, tested, (decided == 1) & (sides >= TEST))
        rarest = np.zeros(len(keys), np.int64) if classes is None else _find_rarest_classes(places, classes)
        share = _choose_share(hold_out, len(self._is_tested) + int(is_new.sum()))
        for label in np.unique(rarest[is_new]).tolist():
            members = np.flatnonzero(is_new & (rarest == label))
            free = members[is_free[members]]
            self._seen[label] += len(members)
            self._tested[label] += int(tested[members].sum())
            chosen = free[np.argsort(draws[free])[: self._count_missing(label, share)]]
            tested[chosen] = True
            self._tested[label] += len(chosen)
        self._is_tested.update(zip(keys.tolist(), tested.tolist(), strict=True))
        return np.asarray(tested[places])

    def _count_missing(self, label: int, share: float) -> int:
        """Return how many more sources of a class are to be tested. One always trains."""
        seen = self._seen[label]
        # The first test source comes as early as possible, so that even tiny data have a test set.
        least = seen >= MIN_OF_A_CLASS or not self._tested.total()
        return max(0, min(max(round(share * seen), least), seen - 1) - self._tested[label])


def choose_training_sources(shown: Iterable[tuple[int, int]]) -> list[int]:
    """Return a few sources that together have every class, but at most half of all.

    `shown` has a source and a class for each example and each of its classes. A class takes the source that shows it
    most often, and the rarest chooses first.
    """
    holders = defaultdict[int, Counter[int]](Counter)
    for source, label in sorted(shown):
        holders[label][source] += 1
    chosen = list[int]()
    for _, counts in sorted(holders.items(), key=lambda pair: (len(pair[1]), pair[0])):
        if counts.keys().isdisjoint(chosen):
            chosen.append(counts.most_common(1)[0][0])
    return chosen[: len(set[int]().union(*holders.values())) // 2]


def _choose_share(hold_out: ImportHoldOut, sources: int) -> float:
    """Return the share of this many sources that is tested."""
    if not hold_out.together:
        return hold_out.share
    wanted = max(min(FEW_SOURCES, sources / 3), min(hold_out.together, MAX_OF_A_CLIENT * sources))
    return max(hold_out.share, wanted / sources)


def _find_rarest_classes(places: Array, classes: Array) -> Array:
    """Return for each source the class among its examples that the fewest sources have.

    `places` has the number of each example's source.
    """
    width = int(classes.max()) + 1
    holders, held = np.divmod(np.unique(places * width + classes), width)
    order = np.lexsort((np.bincount(held)[held], holders))
    return np.asarray(held[order][np.unique(holders[order], return_index=True)[1]])
