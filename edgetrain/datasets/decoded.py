"""Keep decoded images from one reading of a folder to the next.

A client that reads its folder again and again then decodes only the files that are new or have changed. A reading calls
`begin_reading`, then `get` for each image, and `forget_unused` if it succeeds.

A device's `DataFolder` owns the cache, and marks the beginning and the end of each reading. The readers of images in
`datasets/images/` and `datasets/boxes/` call `get`.
"""

from collections.abc import Callable, Hashable
from pathlib import Path
from typing import Any, cast


def read_version(path: Path) -> tuple[int, ...]:
    """Return numbers that change whenever a file does: its two times of change, and its size."""
    status = path.stat()
    return status.st_mtime_ns, status.st_ctime_ns, status.st_size


class Decoded:
    """The images of the last reading, each by its file's version and the shape that it was scaled to."""

    def __init__(self) -> None:
        # The images of the last reading that has succeeded, and those of the reading in progress. A key is (path, the
        # file's version, shape).
        self._earlier: dict[Hashable, Any] = {}
        self._current: dict[Hashable, Any] = {}

    def get[Pixels](
        self,
        path: Path,
        shape: tuple[int, ...],
        decode: Callable[[], Pixels],
        place: Callable[[Pixels], Pixels] = lambda image: image,
    ) -> Pixels:
        """Return an image, which is decoded only if its file is new or has changed.

        Args:
            path: The image's file.
            shape: The shape to which it is scaled.
            decode: Decodes and scales the file.
            place: Gets the image, new or known, and returns the copy that is kept. A caller can copy the image into its
                array of examples and return a view of that, so that the cache needs no memory for a second copy.
        """
        key = path, read_version(path), shape
        known = self._current.get(key, self._earlier.get(key))
        self._current[key] = place(decode() if known is None else known)
        return cast("Pixels", self._current[key])

    def begin_reading(self) -> None:
        """Begin a reading, and forget the images that only a failed reading before it has decoded.

        A folder may have an invalid file for months, so the images of failed readings would otherwise pile up.
        """
        self._current = {}

    def forget_unused(self) -> None:
        """End a reading, and forget the images that it has not asked for."""
        self._earlier = self._current
        self._current = {}
