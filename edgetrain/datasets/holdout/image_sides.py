"""Choose test and validation images, so that a photograph has one side with its copies and frames (ADR 61).

An image's side is the set that it belongs to: training, validation or test. Its key is a hash of its file, and its
fingerprint is a thumbnail by which resized or recompressed copies are recognised. If the images have sources
(`file_sources.py`), these are divided. Otherwise one image represents each group of copies, and all members use its
random draws, so they end up on the same side.

A *draw* is a pseudo-random number from 0 to 1, computed from the file's bytes and a seed. An image is drawn for a set
if that number is below the set's share. `hold_out` has the share and the seed of the test set. If it `is_apart`, no
client's sides may depend on another's images, as differential privacy for whole clients requires.
"""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.cores import usable_cores
from edgetrain.datasets.decoded import Decoded
from edgetrain.datasets.holdout.file_names import NamedFile
from edgetrain.datasets.holdout.file_sources import Files, FileSources, find_file_sources, has_telling_copies
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, UNKNOWN, VALIDATION
from edgetrain.datasets.holdout.overlap import describe_shared
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.source_sides import choose_training_sources
from edgetrain.datasets.holdout.sources import Sources, draw_sources
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.inputs.images.copies import (
    Fingerprint,
    fingerprint_stored,
    group_copies,
    read_brightness,
)
from edgetrain.tasks.example_identity import Mask, draw_by_content, hash_contents

THREADS: Final = 4
#: The number of files that are handed to the threads at a time.
AT_ONCE: Final = 64
TOGETHER: Final = "Images of one clip, person or photograph"
KIND: Final = "clips, people or photographs"


class OwnedImage(NamedTuple):
    """An image before it is read.

    Attributes:
        client: its client's id.
        read: returns its file's bytes.
        path: its file, unless it is generated.
        named: what its source is found from, or None if no sources are looked for.
        label: the number of its class, if it has only one.
        side: the side that the data's own splits give it.
        objects: the classes of its boxes, if it has any.
    """

    client: str
    read: Callable[[], bytes]
    path: Path | None
    named: NamedFile | None
    label: int = 0
    side: int = TRAINING
    objects: frozenset[int] = frozenset()


def identify_file(body: bytes) -> tuple[int, Fingerprint]:
    """Return an image's key and fingerprint."""
    return int(hash_contents([body])[0]), fingerprint_stored(body)


class _SurveyedImage(NamedTuple):
    """What is kept of an image's file. The first of the two `draws` is for the test, and the second for validation."""

    key: int
    fingerprint: Fingerprint
    draws: list[float]


class ImageGroups:
    """All images of a reading with their copies and sources. Methods take `rows`, which are positions among them.

    `has_owners` is false if Edgetrain has made up the clients. `decoded` has what an earlier reading has computed.
    """

    def __init__(
        self, owned: Iterable[OwnedImage], hold_out: HoldOut, *, has_owners: bool, decoded: Decoded | None = None
    ) -> None:
        def survey(image: OwnedImage) -> _SurveyedImage:
            def read() -> _SurveyedImage:
                body = image.read()
                draws = [draw_by_content([body], hold_out.seed + offset)[0] for offset in (0, 1)]
                return _SurveyedImage(*identify_file(body), draws)

            return read() if decoded is None or image.path is None else decoded.get(image.path, (hold_out.seed,), read)

        self._owned = [*owned]
        with ThreadPoolExecutor(usable_cores(THREADS), thread_name_prefix="copies") as pool:
            images = [*pool.map(survey, self._owned, buffersize=AT_ONCE)]
        self._hold_out = hold_out
        self.is_apart = isinstance(hold_out, ImportHoldOut) and hold_out.is_apart
        self.keys = np.array([image.key for image in images], np.uint64)
        self.fingerprints = [image.fingerprint for image in images]
        #: For each image, the row that represents its copies at all clients.
        self._originals = self._find_originals([""] * len(images))
        #: The row whose draws an image uses. If no client may affect another, it belongs to the same client.
        self._deciding = self._originals
        if self.is_apart:
            self._deciding = self._find_originals([image.client for image in self._owned])
        # [images, 2]: the draws for the test and for validation.
        self._draws = np.array([image.draws for image in images]).reshape(-1, 2)[self._deciding]
        # The validation draws of the images that are not drawn for the test. `can_validate` needs their range.
        share = hold_out.choose_share(len(images)) if isinstance(hold_out, ImportHoldOut) else hold_out.share
        untested = self._draws[self._draws[:, 0] >= share, 1]
        self._validation_range = untested.min(initial=1), untested.max(initial=0)
        # Until `record` sets it, an image has the one side that `describe_overlap` ignores.
        self._sides = np.full(len(images), VALIDATION)
        self._own_sides = np.array([image.side for image in self._owned])
        self._has_owners = has_owners
        self._sources = self._find_sources()
        #: Whether test images are drawn although the data have their own, because too few of those are new.
        self.is_redrawn = self.lacks_new_sources(TEST)

    def _find_sources(self) -> FileSources | None:
        """Return the images' sources, or None if they have no such structure."""
        named = [image.named for image in self._owned if image.named is not None]
        if not named:
            return None
        files = Files(
            named,
            np.array([image.client if self._has_owners else "" for image in self._owned]),
            np.array([image.label for image in self._owned]),
            self.keys[self._deciding],
            self._own_sides == TEST,
            read_brightness(self.fingerprints),
        )
        found = find_file_sources(files, self._hold_out)
        # With `is_apart`, one client's sources must not decide how another's images are divided.
        return found if found.is_linked.any() or (has_telling_copies(files) and not self.is_apart) else None

    @property
    def tests_latest(self) -> bool:
        """Whether a clip is tested on its later frames."""
        return self._sources is not None and bool(self._sources.is_later.any())

    def list_sources(self, rows: Array) -> Sources | None:
        """Return the sources of these images, if the images have any."""
        return None if self._sources is None else self._sources.keys[rows]

    def lacks_new_sources(self, side: int) -> bool:
        """Return whether nearly all sources of the data's own test or validation images are on an earlier side."""
        if self._sources is None or self.is_apart:
            return False
        return self._sources.lacks_new_sources(self._own_sides == side, self._own_sides < side)

    def _find_originals(self, owners: Sequence[str]) -> Array:
        """Return for each image the row that represents its copies at the same owner.

        Images are taken in the order of their keys, so the result depends neither on names nor on the order of files.
        """
        owned = dict[str, list[int]]()
        originals = np.empty(len(owners), np.int64)
        for row in np.argsort(self.keys).tolist():
            owned.setdefault(owners[row], []).append(row)
        for rows in owned.values():
            originals[rows] = np.array(rows)[group_copies([self.fingerprints[row] for row in rows])]
        return originals

    def choose_test(self, sides: Sides, client: str, rows: Array, earlier: Array, y: Array | None = None) -> Mask:
        """Return which of a client's images are drawn for the test, given their sides in `earlier` imports.

        `sides` makes the choice, and is the same object for all clients of one reading. `y` has the images' classes.
        """
        hold_out = self._hold_out
        sources = self._sources
        # With the number of all images, no side depends on how the images are divided among the clients.
        sides.pooled = None if self.is_apart else len(self.keys)
        if not isinstance(hold_out, ImportHoldOut):
            deciding = self._deciding[rows] if self._owned[0].named else rows
            files = (self._owned[row].read() for row in deciding.tolist())
            tested = hold_out.mark_by_content(client, len(rows), files)
            if not hold_out.last:
                tested = np.where(earlier == UNKNOWN, tested, earlier == TEST)
            if sources is None:
                return tested
            # An owner may have no record of earlier sides, so a single photograph keeps its own draw.
            return np.where(
                sources.is_linked[rows], sources.choose_test(sides, hold_out, client, rows, earlier, y), tested
            )
        if sources is None or (self.is_apart and self._has_owners and not sources.is_linked[rows].any()):
            return sides.choose(hold_out, client, self.keys[self._deciding[rows]], self._draws[rows, 0], earlier)
        earlier = np.where(self._has_to_train[rows] & (earlier == UNKNOWN), TRAINING, earlier)
        return sources.choose_test(sides, hold_out, client, rows, earlier, y)

    @cached_property
    def _has_to_train(self) -> Mask:
        """The images of sources that are neither tested nor validated on, so that a detector learns every class."""
        sources = self._sources
        if sources is None or self.is_apart or not isinstance(self._hold_out, ImportHoldOut):
            return np.zeros(len(self.keys), np.bool_)
        rows = np.flatnonzero((self._own_sides == TRAINING) & ~sources.is_later).tolist()
        shown = [(int(sources.keys[row]), label) for row in rows for label in self._owned[row].objects]
        return np.isin(sources.keys, choose_training_sources(shown))

    def can_validate(self, share: float) -> bool:
        """Return whether `draw_validation` gives some images for validation, and leaves others for training."""
        is_import = isinstance(self._hold_out, ImportHoldOut)
        return self._sources is not None or (
            is_import and self._validation_range[0] < share <= self._validation_range[1]
        )

    def draw_validation(self, rows: Array, share: float) -> Mask:
        """Return which images are for validation, unless they have another side already."""
        if self._sources is None:
            return np.asarray(self._draws[rows, 1] < share)
        # The test takes the sources with the lowest draws, so the highest is left even if there are few.
        return np.asarray(self._source_draws[rows] >= min(1 - share, self._source_draws.max())) & bool(share)

    @cached_property
    def _source_draws(self) -> Array:
        if (sources := self._sources) is None:
            return np.empty(0)
        return np.where(sources.is_later | self._has_to_train, 0, draw_sources(sources.keys, self._hold_out.seed))

    def find_trained(self, rows: Array, share: float) -> Mask:
        """Return which images have a source in the data's training split, of which a `share` is for validation."""
        if self._sources is None or self.is_apart:
            return np.zeros(len(rows), np.bool_)
        is_trained = np.isin(self._sources.keys[rows], self._sources.keys[self._own_sides == TRAINING])
        return is_trained & ~self.draw_validation(rows, share)

    def record(self, rows: Array, sides: Array) -> None:
        """Record the sides that images have got, which the data's own splits may have decided."""
        self._sides[rows] = sides

    def describe(self) -> tuple[list[str], list[str]]:
        """Return the notes and the caveats: about the sources, or about test images that copy training images."""
        if self._sources is not None:
            has_test = bool((self._own_sides == TEST).any())
            note = self._sources.describe(TOGETHER, KIND, self._hold_out, has_test=has_test, is_redrawn=self.is_redrawn)
            return [note], []
        if not isinstance(self._hold_out, ImportHoldOut):
            return [], []
        tested, trained = (self._originals[self._sides == side] for side in (TEST, TRAINING))
        return describe_shared(int(np.isin(tested, trained).sum()), len(tested))
