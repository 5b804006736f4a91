"""Choose test and validation images, so that a photograph has one side in every size and quality (ADR 61).

An image's side is the set that it belongs to: training, validation or test. Its key is a hash of its file, and its
fingerprint is a thumbnail by which resized or recompressed copies are recognised. One image represents each group of
copies, and all members use its random draws, so they end up on the same side.

A *draw* is a pseudo-random number from 0 to 1, computed from the file's bytes and a seed. An image is drawn for a set
if that number is below the set's share. `hold_out` has the share and the seed of the test set. If it `is_apart`, no
client's sides may depend on another's images, as differential privacy for whole clients requires.
"""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.cores import usable_cores
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, VALIDATION
from edgetrain.datasets.holdout.overlap import describe_shared
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.datasets.images.copies import THUMBNAIL_BYTES, Fingerprint, fingerprint_file, group_copies
from edgetrain.errors import PictureInvalid
from edgetrain.tasks.example_identity import Mask, draw_by_content, hash_contents

THREADS: Final = 4
#: The number of files that are handed to the threads at a time.
AT_ONCE: Final = 64
#: An image's client, and a function that returns its file's bytes.
OwnedFile = tuple[str, Callable[[], bytes]]


def identify_file(body: bytes) -> tuple[int, Fingerprint]:
    """Return an image's key and fingerprint.

    A damaged file, which its reader reports, is a copy only of the same bytes.
    """
    key = int(hash_contents([body])[0])
    try:
        return key, fingerprint_file(body)
    except PictureInvalid:
        # A fingerprint is a hash and a thumbnail. A thumbnail of zeros has no contrast, so it matches no other.
        return key, key.to_bytes(8) + bytes(THUMBNAIL_BYTES)


class _SurveyedImage(NamedTuple):
    """What is kept of an image's file. The first of the two `draws` is for the test, and the second for validation."""

    client: str
    key: int
    fingerprint: Fingerprint
    draws: list[float]


class ImageGroups:
    """All images of an import in groups of copies. Methods take `rows`, which are positions among the `files`."""

    def __init__(self, files: Iterable[OwnedFile], hold_out: ImportHoldOut) -> None:
        def survey(file: OwnedFile) -> _SurveyedImage:
            client, read = file
            body = read()
            key, fingerprint = identify_file(body)
            draws = [draw_by_content([body], hold_out.seed + offset)[0] for offset in (0, 1)]
            return _SurveyedImage(client, key, fingerprint, draws)

        images = []
        files = iter(files)
        with ThreadPoolExecutor(usable_cores(THREADS), thread_name_prefix="copies") as pool:
            while batch := [*islice(files, AT_ONCE)]:
                images += [*pool.map(survey, batch)]
        self._hold_out = hold_out
        self.is_apart = hold_out.is_apart
        self.keys = np.array([image.key for image in images], np.uint64)
        self.fingerprints = [image.fingerprint for image in images]
        #: For each image, the row that represents its copies at all clients.
        self._originals = self._find_originals([""] * len(images))
        #: The row whose draws an image uses. If no client may affect another, it belongs to the same client.
        self._deciding = self._originals
        if hold_out.is_apart:
            self._deciding = self._find_originals([image.client for image in images])
        # [images, 2]: the draws for the test and for validation.
        self._draws = np.array([image.draws for image in images]).reshape(-1, 2)[self._deciding]
        # The validation draws of the images that are not drawn for the test. `can_validate` needs their range.
        untested = self._draws[self._draws[:, 0] >= hold_out.choose_share(len(images)), 1]
        self._validation_range = untested.min(initial=1), untested.max(initial=0)
        # Until `record` sets it, an image has the one side that `describe_overlap` ignores.
        self._sides = np.full(len(images), VALIDATION)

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

    def choose_test(self, sides: Sides, client: str, rows: Array, earlier: Array) -> Mask:
        """Return which of a client's images are test images, given their sides in `earlier` imports.

        `sides` makes the choice, and is the same object for all clients of one reading.
        """
        # With the number of all images, no side depends on how the images are divided among the clients.
        sides.pooled = None if self.is_apart else len(self.keys)
        return sides.choose(self._hold_out, client, self.keys[self._deciding[rows]], self._draws[rows, 0], earlier)

    def can_validate(self, share: float) -> bool:
        """Return whether the draws give some images for validation, and leave others for training."""
        return bool(self._validation_range[0] < share <= self._validation_range[1])

    def draw_validation(self, rows: Array, share: float) -> Mask:
        """Return which images are for validation, unless they have another side already."""
        return np.asarray(self._draws[rows, 1] < share)

    def record(self, rows: Array, sides: Array) -> None:
        """Record the sides that images have got, which the data's own splits may have decided."""
        self._sides[rows] = sides

    def describe_overlap(self) -> tuple[list[str], list[str]]:
        """Return the notes and the caveats about test images that are copies of training images."""
        tested, trained = (self._originals[self._sides == side] for side in (TEST, TRAINING))
        return describe_shared(int(np.isin(tested, trained).sum()), len(tested))
