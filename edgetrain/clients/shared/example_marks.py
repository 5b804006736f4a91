"""Recognise an owner's examples: over time by their *keys*, and between two readings of its files by their *places*.

A key is a hash of an example's input, of its file or of its source. A place is what an example is made of, however the
task encodes it: a row of a table, each row of a log's window, or a whole file.

All arrays have an entry for each training example, followed by those of the test examples. For *states*, see
`side_record.py`.
"""

import hashlib
from functools import cached_property
from pathlib import Path

import numpy as np

from edgetrain.clients.shared.side_record import UNSEEN, Chapter, find_lowest, look_up
from edgetrain.common.array_types import Array
from edgetrain.contracts import SOURCES
from edgetrain.contracts.sites.divisions import Division
from edgetrain.datasets.holdout.sources import name_sources
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.equal_rows import Keys, Mask, hash_rows
from edgetrain.models.runtime.own_data import Inputs, OwnData


class Marks:
    """The keys and places of the examples of one reading."""

    def __init__(self, examples: ClientExamples, division: Division) -> None:
        self.examples = examples
        self.is_test: Mask = np.arange(len(examples.x) + len(examples.test_x)) >= len(examples.x)
        self._files = _join(examples.files, examples.test_files)
        self._lines = _join(examples.lines, examples.test_lines)
        sources = _join(examples.sources, examples.test_y.get(SOURCES))
        self._sources = None if sources is None else sources.view(np.uint64)
        #: Whether each example is a file of its own or cut from one, as images and sounds are.
        self.are_files = self._files is not None and self._lines is None and not examples.is_from_arrays
        #: Whether examples have several rows, which they may share.
        self.are_windows = self._lines is not None and self._lines.dtype == object
        self._are_images = self.are_files and find_kind(division.spec).is_baseline
        # Whoever asks for the latest examples, or for a forecast, tests on the same people again.
        self._divides_sources = division.settings.test_last or (self.are_windows and examples.tests_latest)
        #: The column whose ids have one side each.
        self.id_column = None if self._divides_sources else examples.id_column
        self._encoding = division.encoding
        self._protects_people = division.is_private and division.settings.named_persons is not None

    @cached_property
    def _inputs(self) -> Keys:
        training = _identify_inputs(self.examples.x, is_test=False)
        return np.concatenate([training, _identify_inputs(self.examples.test_x, is_test=True)])

    @cached_property
    def keys(self) -> list[Keys]:
        """Return an array for each kind of key that the examples have."""
        files = _hash_files(self._files) if self.are_files and self._files is not None else None
        return [keys for keys in (self._inputs, files, self._sources) if keys is not None]

    @cached_property
    def _places(self) -> tuple[Keys, Array]:
        """Return the places of all examples in one array, and the example that each belongs to."""
        examples = np.arange(len(self.is_test))
        if self._files is None or self.examples.is_from_arrays:
            return self._inputs, examples
        names = {file: name_sources([ascii(file)]).view(np.uint64)[0] for file in set(self._files)}
        files = np.fromiter((names[file] for file in self._files), np.uint64, len(examples))
        if self._lines is None:
            return files, examples
        if not self.are_windows:
            return files + self._lines.astype(np.uint64), examples
        examples = examples.repeat([*map(len, self._lines)])
        return files[examples] + np.concatenate([*self._lines]).astype(np.uint64), examples

    @cached_property
    def _divided(self) -> Keys:
        """Return the keys that the reader has put on both sides, and that therefore identify no example.

        Such a key may be of silence, of a frequent combination of a few categories, or of a person of whom the owner
        tests the latest visits. Equal images, however, are copies, and equal rows may be of two ids.
        """
        is_strict = self._are_images or self.id_column is not None
        kinds = [keys for keys in self.keys if (self._divides_sources if keys is self._sources else not is_strict)]
        return np.concatenate([self._inputs[:0], *map(self._find_on_both_sides, kinds)])

    def _find_on_both_sides(self, keys: Keys) -> Keys:
        return np.intersect1d(keys[self.is_test], keys[~self.is_test])

    def recall(self, chapter: Chapter, present: "Marks") -> Array:
        """Return each example's lowest state in a chapter. `present` is the reading whose sides are being chosen."""
        kinds = self.keys
        divided = present._divided
        if present.has_ids_of(chapter.division) and self._sources is not None:
            # Two people may have equal rows. Other rows count too, because an export may have new pseudonyms.
            divided = self._find_on_both_sides(self._inputs)
            kinds = [self._sources] if self._protects_people else kinds
        found = []
        for keys in kinds:
            states = look_up(keys, chapter.keys, chapter.states)
            # Under another encoding, a file that is cut in two may have been cut elsewhere.
            if keys is self._sources or chapter.division.encoding == present._encoding:
                states = np.where(np.isin(keys, divided), UNSEEN, states)
            found.append(states)
        return np.asarray(np.min(found, axis=0))

    def has_ids_of(self, division: Division) -> bool:
        """Return whether the sources are the ids in the same column as under a division."""
        return division.id_column is not None and division.id_column == self.id_column

    def carry_over(self, other: "Marks", states: Array) -> Array:
        """Return for each example the lowest of the `states` of the examples of `other` that share a place with it."""
        if other is self and not self.are_windows:
            return states
        theirs, their_examples = other._places
        places, examples = self._places
        found = np.full(len(self.is_test), UNSEEN)
        np.minimum.at(found, examples, look_up(places, *find_lowest(theirs, states[their_examples])))
        return found

    def spread(self, states: Array) -> Array:
        """Return for each example the lowest state among the examples of its recording, and of its source."""
        recordings = _join(self.examples.persons, self.examples.test_persons) if self.are_files else None
        for keys in (recordings, None if self._divides_sources else self._sources):
            if keys is not None:
                states = look_up(keys, *find_lowest(keys, states))
        return states


def _join(training: Array | None, test: Array | None) -> Array | None:
    return training if training is None or test is None else np.concatenate([training, test])


def _identify_inputs(x: Inputs, *, is_test: bool) -> Keys:
    if not isinstance(x, OwnData):
        return hash_rows(x)
    if x.numbers is not None:
        return x.numbers.astype(np.uint64)
    # The items of a test set that the trainer reads by itself are numbered after all others.
    return np.arange(len(x), dtype=np.uint64) + np.uint64(is_test << 63)


def _hash_files(files: Array) -> Keys:
    def hash_file(path: Path) -> int:
        with path.open("rb") as file:
            return int.from_bytes(hashlib.file_digest(file, "sha256").digest()[:8])

    hashes = {file: hash_file(file) for file in set(files)}
    return np.fromiter((hashes[file] for file in files), np.uint64, len(files))
