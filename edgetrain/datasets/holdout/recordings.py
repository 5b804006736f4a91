"""Divide files that may each give several examples, such as sounds, by their sources (ADR 61).

A file is a source, together with the others that its name shows to be of one recording or speaker (`file_sources.py`).
A file with most examples of its class is *cut*: its end is tested, and its stretches of time are the sources.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.class_layout import Sorted
from edgetrain.datasets.holdout.file_sources import Files, FileSources, find_file_sources
from edgetrain.datasets.holdout.known_sides import TEST
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import STRETCHES, Sources
from edgetrain.datasets.holdout.stretches import cut_equal_stretches, find_dominant, mark_last_of_classes, split_rows
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.splits import Split
from edgetrain.notes import Note
from edgetrain.tasks.example_identity import Mask, draw_by_content, hash_contents, hash_rows

#: A file with fewer examples is never cut.
MIN_TO_CUT: Final = 8


class Recordings:
    """All files of a reading. Methods take `rows`, which are positions among them.

    `measures` has each file's digest and its number of examples. `has_owners` is false for made-up clients.
    """

    def __init__(
        self,
        files: Sequence[Sorted],
        classes: Array,
        measures: Sequence[tuple[bytes, int]],
        hold_out: HoldOut,
        *,
        has_owners: bool,
    ) -> None:
        self.files = files
        self.classes = classes
        self.is_test = np.array([file.split is Split.TEST for file in files])
        self.is_cut = np.zeros(len(files), np.bool_)
        self._digests = [digest for digest, _ in measures]
        self._keys = hash_contents(self._digests)
        self._counts = np.array([count for _, count in measures])
        self._clients = np.array([file.client if has_owners else "" for file in files])
        self._hold_out = hold_out
        self._is_apart = isinstance(hold_out, ImportHoldOut) and hold_out.is_apart
        self._sources: FileSources | None = None
        self._is_redrawn = False

    @property
    def has_sources(self) -> bool:
        """Whether `find_sources` has found any."""
        return self._sources is not None

    @property
    def is_drawn(self) -> bool:
        """Whether Edgetrain chooses test files."""
        return bool(self._hold_out.share) and (self._is_redrawn or not self.is_test.any())

    def find_sources(self) -> None:
        """Look for sources. There are none if each file is one example, and its name links it to no other."""
        named = [file.named for file in self.files]
        found = find_file_sources(Files(named, self._clients, self.classes, self._keys, self.is_test), self._hold_out)
        if not found.is_linked.any() and self._counts.max() <= 1:
            return
        self._sources = found
        self._is_redrawn = not self._is_apart and found.lacks_new_sources(self.is_test, ~self.is_test)
        if self.is_drawn and not self._hold_out.last:
            for rows in split_rows(self._clients) if self._is_apart else [np.arange(len(named))]:
                examples = np.repeat(rows, self._counts[rows])
                self.is_cut[examples[find_dominant(examples, self.classes[examples])]] = True
            self.is_cut &= (self._counts >= MIN_TO_CUT) & ~found.is_linked & ~self.is_test

    def choose_test(self, sides: Sides, client: str, rows: Array, earlier: Array) -> Mask:
        """Return which of a client's files are tested, or their ends, given their sides in `earlier` imports."""
        # No end is tested that has trained before.
        tested = earlier >= TEST
        whole = ~self.is_cut[rows]
        if whole.any():
            tested[whole] = self._choose_whole(sides, client, rows[whole], earlier[whole])
        return np.asarray(tested | self.is_test[rows])

    def _choose_whole(self, sides: Sides, client: str, rows: Array, earlier: Array) -> Mask:
        hold_out = self._hold_out
        sources = self._sources
        digests = [self._digests[row] for row in rows.tolist()]
        if not isinstance(hold_out, ImportHoldOut):
            tested = hold_out.mark_by_content(client, len(rows), digests)
            if sources is None:
                return tested
            # A file that is a source by itself keeps its own draw.
            linked = sources.choose_test(sides, hold_out, client, rows, earlier, None)
            return np.where(sources.is_linked[rows], linked, tested)
        # Single files go by their own draws, as at an owner. With `is_apart`, only the client's own links count.
        if sources is None or not sources.is_linked[rows if self._is_apart else slice(None)].any():
            return sides.choose(hold_out, client, self._keys[rows], draw_by_content(digests, hold_out.seed), earlier)
        return sources.choose_test(sides, hold_out, client, rows, earlier, self.classes[rows])

    def select_side(
        self, row: int, x: Array, overlap: int, *, is_tested: bool, held_out: bool
    ) -> tuple[Array, Sources]:
        """Return those of a file's examples `x` that belong to a part, and their sources.

        Args:
            row: the file.
            x: all its examples, in the order of time.
            overlap: how many examples just before one share a part of the file with it.
            is_tested: what `choose_test` has said about the file.
            held_out: whether the part is for the test.
        """
        if self._sources is None or not self.is_cut[row]:
            return x, np.full(len(x), 0 if self._sources is None else self._sources.keys[row])
        hold_out = self._hold_out
        total = self._counts[row] if self._is_apart else self._counts.sum()
        share = hold_out.choose_share(int(total)) if isinstance(hold_out, ImportHoldOut) else hold_out.share
        classes = np.zeros(len(x))
        later = mark_last_of_classes(classes, share if is_tested else 0)
        # The file's own key tells its silence from that of another.
        keys = hash_rows(x) ^ self._keys[row] ^ np.arange(len(x), dtype=np.uint64)
        sources = cut_equal_stretches(keys, classes, later)
        kept = later if held_out else np.arange(len(x)) < max(1, int(len(x) - later.sum() - overlap * later.any()))
        return x[kept], sources[kept]

    def describe(self, noun: str) -> list[Note]:
        """Return the line that says which sources were found, if any were. `noun` is what the files are called."""
        if self._sources is None:
            return []
        together = f"The {noun} of one recording or speaker" if self._sources.is_linked.any() else "Windows of one file"
        kind = "recordings or speakers" if self._sources.is_linked.any() else "files"
        if self.is_cut.any():
            kind += f", and {STRETCHES}"
            together = "Files with most of a class are tested on their ends. Other windows of one recording"
        has_test = bool(self.is_test.any())
        return [self._sources.describe(together, kind, self._hold_out, has_test=has_test, is_redrawn=self._is_redrawn)]
