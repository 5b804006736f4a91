"""Choose test and validation images, so that a photograph has one side in every size and quality (ADR 61)."""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Final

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
        return key, key.to_bytes(8) + bytes(THUMBNAIL_BYTES)


class ImageGroups:
    """All images of an import in groups of copies. Methods take `rows`, which are positions among the `files`."""

    def __init__(self, files: Iterable[OwnedFile], hold_out: ImportHoldOut) -> None:
        def survey(file: OwnedFile) -> tuple[str, int, Fingerprint, list[float]]:
            body = file[1]()
            return file[0], *identify_file(body), [draw_by_content([body], hold_out.seed + one)[0] for one in (0, 1)]

        found = []
        files = iter(files)
        with ThreadPoolExecutor(usable_cores(THREADS), thread_name_prefix="copies") as pool:
            while some := [*islice(files, AT_ONCE)]:
                found += [*pool.map(survey, some)]
        self._hold_out = hold_out
        self.is_apart = hold_out.is_apart
        self.keys = np.array([one[1] for one in found], np.uint64)
        self.fingerprints = [one[2] for one in found]
        self._originals = self._find_originals([""] * len(found))
        self._deciding = self._find_originals([one[0] for one in found]) if hold_out.is_apart else self._originals
        self._draws = np.array([one[3] for one in found]).reshape(-1, 2)[self._deciding]
        untested = self._draws[self._draws[:, 0] >= hold_out.choose_share(len(found)), 1]
        self._validation_range = untested.min(initial=1), untested.max(initial=0)
        self._sides = np.full(len(found), VALIDATION)

    def _find_originals(self, owners: Sequence[str]) -> Array:
        """For each image, return the row that represents its copies at the same owner,
        regardless of names and order.
        """
        owned = dict[str, list[int]]()
        originals = np.empty(len(owners), np.int64)
        for row in np.argsort(self.keys).tolist():
            owned.setdefault(owners[row], []).append(row)
        for rows in owned.values():
            originals[rows] = np.array(rows)[group_copies([self.fingerprints[row] for row in rows])]
        return originals

    def choose_test(self, sides: Sides, client: str, rows: Array, earlier: Array) -> Mask:
        """Return which of a client's images are test images, given their `earlier` sides."""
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
