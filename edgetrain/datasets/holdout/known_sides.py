"""The sides (training, validation or test) that examples had in a task's earlier data sets (ADR 61).

An import keeps each known example on its side. Otherwise a published version would be measured on examples that it has
trained on. Examples are identified by their keys, which are 64-bit hashes of their content. `importing/side_history.py`
collects and stores these sides, and `sides.py` applies them.

*Copies* are examples with the same key, or images whose fingerprints (thumbnails) show the same photograph. The test
*share* is the fraction of all examples that are in the test set. A source (`sources.py`) is entered and found like an
example, by its key as `uint64`. It has the lowest side of its examples, and is trained if any of them is.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.tasks.example_identity import Keys, draw_by_content, hash_contents

if TYPE_CHECKING:
    from edgetrain.inputs.images.copies import CopyIndex

#: The order matters: of copies with different sides, the lowest counts, so no copy of a training example is tested.
TRAINING, VALIDATION, TEST, UNKNOWN = range(4)
#: An example's latest side, whether a model has ever trained on it, and its source, which may be the example itself.
ENTRY: Final = np.dtype([("key", "<u8"), ("side", "u1"), ("trained", "?"), ("source", "<u8")])
#: If the test set already has this fraction of the wanted share, `with_share` moves no further examples into it.
ENOUGH: Final = 0.8


def make_entries(keys: Keys, sides: Array | int, trained: Array | bool, sources: Keys | None = None) -> Array:
    """Return an `ENTRY` for each key, followed by those of the examples' `sources`, which may repeat."""
    if sources is not None:
        entries = np.concatenate([make_entries(one, sides, trained) for one in (keys, sources)])
        entries["source"][: len(keys)] = sources
        return entries
    entries = np.empty(len(keys), ENTRY)
    entries["key"] = entries["source"] = keys
    entries["side"] = sides
    entries["trained"] = trained
    return entries


def bind_keys(keys: Keys, owners: Sequence[str]) -> Keys:
    """Return keys that only copies at the same client share. `owners` has a name for each key, or one for all."""
    # A key that is combined with its owner's hash differs from client to client. A single hash is broadcast.
    return keys ^ hash_contents(owner.encode() for owner in owners)


@dataclass(frozen=True)
class KnownSides:
    """An immutable look-up from examples to their earlier sides.

    Attributes:
        entries: an `ENTRY` for each example and each source, sorted by key.
        fingerprints: the thumbnails of the examples that are images, by key.
        columns: the encodings that the task's tables had, as JSON. With them, rows are recognised after a change of
            columns.
        owned: the same examples under their `bind_keys`, for imports in which no client may affect another.
    """

    entries: Array = field(default_factory=lambda: np.empty(0, ENTRY))
    fingerprints: Mapping[int, bytes] = field(default_factory=dict)
    columns: tuple[dict[str, Any], ...] = ()
    owned: Array = field(default_factory=lambda: np.empty(0, ENTRY))

    def __len__(self) -> int:
        return len(self.entries)

    def find(self, keys: Keys, fingerprints: Sequence[bytes] = (), owner: str | None = None) -> Array:
        """Return an `ENTRY` for each key. An example that is not known gets the side `UNKNOWN`.

        `fingerprints` has one for each key if the examples are images. An image then gets the lowest side of its known
        copies, and counts as trained if any of them was.

        With an `owner`, only that client's own earlier examples count, and only by their keys.
        """
        if owner is not None:
            return self._by_owner.find(bind_keys(keys, [owner]))
        entries = make_entries(keys, UNKNOWN, False)
        if len(self):
            # A binary search gives the one entry that could have each key. `minimum` keeps its position inside the
            # array.
            nearest = self.entries[np.minimum(np.searchsorted(self._keys, keys), len(self) - 1)]
            entries = np.where(nearest["key"] == keys, nearest, entries)
        for row, fingerprint in enumerate(fingerprints if self.fingerprints else ()):
            index, images = self._images
            if len(copies := images[index.find(fingerprint)]):
                entries[row] = keys[row], copies["side"].min(), copies["trained"].any(), copies["source"][0]
        return entries

    def merge(self, later: Self) -> Self:
        """Return these sides with those of a later data set, whose entries may be unsorted and repeat keys."""
        entries = _merge_entries(self.entries, later.entries)
        owned = _merge_entries(self.owned, later.owned)
        # The latest encoding comes first, and an earlier one that equals a later one is dropped.
        columns = (*later.columns, *(one for one in self.columns if one not in later.columns))
        return type(self)(entries, {**self.fingerprints, **later.fingerprints}, columns, owned)

    def with_share(self, had: float, wanted: float) -> Self:
        """Return the sides after moving as few examples as possible, so that the test set gets another share.

        A source moves as a whole. A test set that shrinks loses its trained examples first. `owned` becomes
        empty: it is for imports in which no client may affect another, and `had` depends on all clients.

        Args:
            had: the fraction of the examples that were test examples.
            wanted: the fraction that the user asks for.
        """
        entries = self.entries.copy()
        # Each source gets a draw, a pseudo-random number from 0 to 1. The seed follows from `had`, so that successive
        # changes of the share do not reuse the same draws.
        draws = draw_by_content((key.tobytes() for key in entries["source"]), round(had * 1e9))
        if wanted < had:
            tested = np.flatnonzero(entries["side"] == TEST)
            # Draws are below 1, so adding the flag ranks all trained examples last.
            ranks = (draws + self.find(entries["source"])["trained"])[tested]
            first_moved = np.append(np.sort(ranks), np.inf)[round(len(tested) * wanted / had)]
            entries["side"][tested[ranks >= first_moved]] = TRAINING
        elif had < ENOUGH * wanted:
            # A share of 1 - had is not tested yet, and this fraction of it makes up the missing wanted - had.
            entries["side"][draws < (wanted - had) / (1 - had)] = TEST
        return replace(self, entries=entries, owned=self.owned[:0])

    def excludes_overlap(self, *, by_owner: bool) -> bool:
        """Return whether an import that keeps these sides is certain to test on no trained example.

        Without any entries, nothing is certain. `by_owner` is for an import that looks examples up by their owner.
        """
        entries = self.owned if by_owner else self.entries
        return len(entries) > 0 and not entries["trained"][entries["side"] == TEST].any()

    @cached_property
    def _by_owner(self) -> "KnownSides":
        return KnownSides(self.owned)

    # A field of a structured array is strided, so it is copied once for all binary searches.
    @cached_property
    def _keys(self) -> Keys:
        return np.ascontiguousarray(self.entries["key"])

    @cached_property
    def _images(self) -> tuple["CopyIndex", Array]:
        """An index of the known fingerprints, and their entries in the same order."""
        # That module imports Pillow, which only images need.
        from edgetrain.inputs.images.copies import CopyIndex

        return CopyIndex(self.fingerprints.values()), self.find(np.fromiter(self.fingerprints, np.uint64))


def _merge_entries(earlier: Array, later: Array) -> Array:
    """Return one entry for each key, sorted. It has the later side, and is `trained` if any entry of that key was."""
    # `np.unique` takes each key's first entry, which this order makes the lowest of its later sides.
    entries = np.concatenate([later[np.argsort(later["side"], kind="stable")], earlier])
    _, firsts, groups = np.unique(entries["key"], return_index=True, return_inverse=True)
    merged: Array = entries[firsts]
    merged["trained"][groups[entries["trained"]]] = True
    return merged


NOTHING_KNOWN: Final = KnownSides()
