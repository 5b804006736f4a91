"""Recognise a photograph that was saved again in another size, quality or format.

A fingerprint is a thumbnail. Two images are copies if their thumbnails agree everywhere,
not only on average, so that a small object tells two frames of one camera apart. A thumbnail shows its image:
store fingerprints only where the images may be.

Imports use this so that copies of one photograph do not end up in both the training and the test set (ADR 61).
`holdout/image_sides.py` groups the images of one import with `group_copies`, and `holdout/known_sides.py` searches
those of earlier imports with a `CopyIndex`.

A *level* is a pixel's value, from 0 to 255. The *distance* of two thumbnails is their largest difference in any byte.
"""

import hashlib
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from PIL import Image

from edgetrain.errors import PictureInvalid
from edgetrain.inputs.images.decoding import ImageFile, read_thumbnail

#: A hash of the pixels, then the thumbnail's brightness and its two planes of colour: `FINGERPRINT_BYTES` in all.
Fingerprint = bytes
HASH_BYTES: Final = 8
#: The sides of the thumbnail's plane of brightness, and of each plane of colour, in pixels.
SIDE: Final = 16
COLOUR_SIDE: Final = 8
THUMBNAIL_BYTES: Final = SIDE**2 + 2 * COLOUR_SIDE**2
FINGERPRINT_BYTES: Final = HASH_BYTES + THUMBNAIL_BYTES
#: A file is decoded to a square with this side, in pixels, from which the thumbnail is made.
READ_SIDE: Final = 128
WHITE: Final = 255
#: How far the thumbnails of copies may differ anywhere, in levels of 255.
TOLERANCE: Final = 4
#: An image whose brightness spans fewer levels is flat: only the same pixels are a copy of it.
MIN_CONTRAST: Final = 32
#: If more than this many different fingerprints are within `SCENE_TOLERANCE` of an image, they are taken for a fixed
#: camera's frames of one scene. Only the same pixels are then a copy of it.
MAX_VERSIONS: Final = 8
SCENE_TOLERANCE: Final = 4 * TOLERANCE
#: The most thumbnails in a leaf of `CopyIndex`'s tree.
LEAF_SIZE: Final = 64
#: One search reads at most this many leaves. That bounds its time whatever the images, but it may then miss a copy.
MAX_LEAVES: Final = 16


def fingerprint_file(file: ImageFile) -> Fingerprint:
    """Return the fingerprint of an image's file.

    Raises:
        PictureInvalid: it cannot be read.
    """
    return fingerprint_pixels(read_thumbnail(file, READ_SIDE))


def fingerprint_stored(body: bytes) -> Fingerprint:
    """Return the fingerprint of a file that may be damaged. Its reader reports that. Only equal bytes are a copy."""
    try:
        return fingerprint_file(body)
    except PictureInvalid:
        # A thumbnail of zeros has no contrast, so it matches no other.
        return hashlib.sha256(body).digest()[:HASH_BYTES] + bytes(THUMBNAIL_BYTES)


def fingerprint_pixels(pixels: npt.NDArray[Any]) -> Fingerprint:
    """Return the fingerprint of an image [height, width] or [height, width, 1 or 3], with pixels from 0 to 255.

    It matches the fingerprint of the image's file if the image has kept its colours and at least 64 pixels a side, and
    has no padding. Compare other images only with images that were scaled in the same way.
    """
    levels = np.ascontiguousarray(np.atleast_3d(pixels), np.float32)
    digest = hashlib.sha256(levels.data).digest()[:HASH_BYTES]
    if not 0 <= levels.min() <= levels.max() <= WHITE:  # measurements on another scale count as flat
        return digest + bytes(THUMBNAIL_BYTES)
    rgb = np.broadcast_to(levels.round().astype(np.uint8), (*levels.shape[:2], 3))
    planes = Image.fromarray(rgb).convert("YCbCr").split()
    brightness, blue, red = (
        np.asarray(plane.convert("F").resize((side, side), Image.Resampling.BILINEAR)).ravel()
        for plane, side in zip(planes, (SIDE, COLOUR_SIDE, COLOUR_SIDE), strict=True)
    )
    # Compression changes colours about twice as much as brightness. Halving them lets one tolerance serve both.
    return digest + np.concatenate([brightness, blue / 2, red / 2]).round().astype(np.uint8).tobytes()


def read_brightness(fingerprints: Sequence[Fingerprint]) -> npt.NDArray[np.uint8]:
    """Return the brightness [n, SIDE, SIDE] of the fingerprints' thumbnails."""
    stacked = np.frombuffer(b"".join(fingerprints), np.uint8).reshape(-1, FINGERPRINT_BYTES)
    return stacked[:, HASH_BYTES : HASH_BYTES + SIDE**2].reshape(-1, SIDE, SIDE)


def find_lookalikes(fingerprints: Sequence[Fingerprint], others: Sequence[Fingerprint]) -> npt.NDArray[np.bool_]:
    """Return which images may be copies of one of the `others`, even if many of those look alike."""
    among = np.frombuffer(b"".join(others), np.uint8).reshape(-1, FINGERPRINT_BYTES)[:, HASH_BYTES:]

    def has_lookalike(fingerprint: Fingerprint) -> bool:
        thumbnail = np.frombuffer(fingerprint, np.uint8, offset=HASH_BYTES).astype(np.int16)
        if not _has_contrast(thumbnail):
            return fingerprint in others
        return bool((np.abs(among - thumbnail).max(axis=1) <= TOLERANCE).any())

    return np.fromiter(map(has_lookalike, fingerprints), np.bool_)


def group_copies(fingerprints: Sequence[Fingerprint]) -> list[int]:
    """Return for each image the position of the first image of its group. An original has its own position.

    Each image is a copy of its group's first, so a scene that changes slowly does not become one group.
    """
    index = CopyIndex(fingerprints)
    firsts = dict[int, int]()
    for position, fingerprint in enumerate(fingerprints):
        if position not in firsts:
            for copy in index.find(fingerprint):
                firsts.setdefault(copy, position)
    return [firsts[position] for position in range(len(fingerprints))]


@dataclass
class _Node:
    """A node of the k-d tree: a leaf with the `rows` of its thumbnails, or a branch with two `children`.

    A `column` is a position among a thumbnail's bytes. The first child has the thumbnails whose byte there is at most
    `level`, and the second has the others.
    """

    rows: npt.NDArray[np.intp]
    column: int = 0
    level: int = 0
    children: tuple["_Node", ...] = ()


class CopyIndex:
    """Finds the copies of an image among many, with a k-d tree of their thumbnails."""

    def __init__(self, fingerprints: Iterable[Fingerprint]) -> None:
        # Fingerprint -> the positions of the images that have exactly this one.
        self._positions = defaultdict[Fingerprint, list[int]](list)
        for position, fingerprint in enumerate(fingerprints):
            self._positions[fingerprint].append(position)
        # A version is a distinct fingerprint. The rows of `_thumbnails` and of the tree's nodes are positions in this
        # list. Flat images stay out of the tree, because only their exact copies count.
        self._versions = sorted(self._positions)
        stacked = np.frombuffer(b"".join(self._versions), np.uint8).reshape(-1, FINGERPRINT_BYTES)
        self._thumbnails = stacked[:, HASH_BYTES:]
        self._root = _Node(np.flatnonzero(_has_contrast(self._thumbnails)))
        pending = [self._root]
        while pending:
            pending += self._split(pending.pop())

    def find(self, fingerprint: Fingerprint) -> list[int]:
        """Return the positions of an image's copies in rising order, with its own if it is among them."""
        thumbnail = np.frombuffer(fingerprint, np.uint8, offset=HASH_BYTES).astype(np.int16)
        versions = {fingerprint}
        if _has_contrast(thumbnail):
            rows = np.concatenate([*islice(self._walk_leaves(fingerprint[HASH_BYTES:]), MAX_LEAVES)])
            distances = np.abs(self._thumbnails[rows] - thumbnail).max(axis=1)
            if (distances <= SCENE_TOLERANCE).sum() <= MAX_VERSIONS:
                versions.update(self._versions[row] for row in rows[distances <= TOLERANCE])
        return sorted(position for version in versions for position in self._positions.get(version, ()))

    def _split(self, node: _Node) -> tuple[_Node, ...]:
        """Divide a large leaf where a sample of its thumbnails differs most, and return its children."""
        rows = node.rows
        if len(rows) <= LEAF_SIZE:
            return ()
        # The first rows are usually enough to choose a column. All rows are used only if those look the same.
        for sample in (rows[:LEAF_SIZE], rows):
            spans = np.ptp(self._thumbnails[sample], axis=0)
            if spans.any():
                # The node splits the byte with the widest range in the middle of that range, so no child is empty.
                node.column = int(spans.argmax())
                node.level = int(self._thumbnails[sample, node.column].min()) + int(spans.max()) // 2
                is_low = self._thumbnails[rows, node.column] <= node.level
                node.rows = np.empty(0, np.intp)
                node.children = (_Node(rows[is_low]), _Node(rows[~is_low]))
                return node.children
        node.rows = rows[:LEAF_SIZE]  # all look the same, and these are already more than MAX_VERSIONS
        return ()

    def _walk_leaves(self, thumbnail: bytes) -> Iterator[npt.NDArray[np.intp]]:
        """Yield the rows of the leaves that may hold copies, beginning with the thumbnail's own."""
        pending = [self._root]
        while pending:
            node = pending.pop()
            while node.children:
                above = thumbnail[node.column] - node.level
                # So near the boundary, a copy may be on the other side.
                if -TOLERANCE < above <= TOLERANCE:
                    pending.append(node.children[above <= 0])
                # The booleans index the two children: 0 has the low values, and 1 the high ones.
                node = node.children[above > 0]
            yield node.rows


def _has_contrast(thumbnails: npt.NDArray[Any]) -> npt.NDArray[np.bool_]:
    """Return for thumbnails [..., THUMBNAIL_BYTES] whether their brightness spans at least `MIN_CONTRAST` levels."""
    return np.asarray(np.ptp(thumbnails[..., : SIDE**2], axis=-1) >= MIN_CONTRAST)
