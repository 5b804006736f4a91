"""Provide what a program's steps take for examples: the output of its frozen layers, which is computed once, or the examples."""

import hashlib
import shutil
import tempfile
import weakref
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.contracts import TaskSpec
from edgetrain.runtime import signatures

Array = npt.NDArray[Any]
Float32 = npt.NDArray[np.float32]
Rows = npt.NDArray[np.int64]
#: Returns the input of a step for rows of n examples. Row n + i is picture i, flipped horizontally.
Seen = Callable[[Rows], Array]
#: Fraction of the free space in the folder for temporary files that features may take.
DISK_SHARE: Final = 0.75


@dataclass(frozen=True)
class _Kept:
    """The places, in rows of the file, for the features of the first rows of some examples, and which of them are computed."""

    places: range
    is_stored: npt.NDArray[np.bool_]


class Features:
    """A cache for the features of the latest examples: in memory while they are few, then in a temporary file without a name.

    Features are computed when they are first needed. When the cache is full, the oldest are overwritten. If those of one call do not fit,
    the rest is computed on each access.
    """

    def __init__(self, interpreter: Any, spec: TaskSpec, most_bytes: int = limits.STORED_FEATURES_BYTES) -> None:
        """Use the signature `infer_features` of `interpreter`, if `spec` has features, and keep at most `most_bytes` of them."""
        self._interpreter, self._spec = interpreter, spec
        #: The examples' hash -> their features, the oldest first.
        self._kept = OrderedDict[bytes, _Kept]()
        self._row_bytes, self._capacity, self._end = 4 * spec.seen.size, 0, 0
        self._file = tempfile.SpooledTemporaryFile(limits.KEPT_FEATURES_BYTES)  # noqa: SIM115 (closed with this object)
        weakref.finalize(self, self._file.close)
        if spec.features is not None:
            self._capacity = min(most_bytes, _room()) // self._row_bytes

    def of(self, x: Array, *, mirrored: bool = False) -> Seen:
        """Return the inputs of steps for x [examples, ...], valid until the next call. `mirrored`: flipped pictures are needed, too."""
        if self._spec.features is None:
            return partial(pictures_of, x) if mirrored else x.__getitem__
        key = hashlib.sha256(np.ascontiguousarray(x).data).digest() + f"{x.dtype} {mirrored}".encode()
        if key not in self._kept:
            self._kept[key] = self._reserved(2 * len(x) if mirrored else len(x))
        return partial(self._read, x, self._kept[key])

    def _reserved(self, rows: int) -> _Kept:
        """Make room for as many of these rows as fit."""
        count = min(rows, self._capacity)
        if self._end + count > self._capacity:
            self._forget(range(self._end, self._capacity))
            self._end = 0
        places = range(self._end, self._end + count)
        self._forget(places)
        self._end = places.stop
        return _Kept(places, np.zeros(rows, np.bool_))

    def _forget(self, places: range) -> None:
        """Forget the features that begin in these places, which follow the newest ones. They are the oldest."""
        while self._kept and next(iter(self._kept.values())).places.start in places:
            self._kept.popitem(last=False)

    def _read(self, x: Array, kept: _Kept, rows: Rows) -> Float32:
        features, is_stored = np.empty((len(rows), *self._spec.seen.shape), np.float32), kept.is_stored[rows]
        for place in np.flatnonzero(is_stored):
            self._file.seek(kept.places[rows[place]] * self._row_bytes)
            self._file.readinto(features[place : place + 1].data.cast("B"))
        missing = np.flatnonzero(~is_stored)
        for first in range(0, len(missing), self._spec.program_batch):
            some = missing[first : first + self._spec.program_batch]
            features[some] = self._stored(x, kept, rows[some])
        return features

    def _stored(self, x: Array, kept: _Kept, rows: Rows) -> Float32:
        """Compute, store and return the features of at most one batch of rows. Other missing rows fill the batch, at no cost."""
        batch, room = rows, self._spec.program_batch - len(rows)
        if room:
            missing = np.flatnonzero(~kept.is_stored[: len(kept.places)])
            batch = np.concatenate([rows, missing[~np.isin(missing, rows)][:room]])
        computed = self._computed(x, batch)
        for place, row in enumerate(batch):
            if row < len(kept.places):
                self._file.seek(kept.places[row] * self._row_bytes)
                self._file.write(computed[place : place + 1].data)
                kept.is_stored[row] = True
        return computed[: len(rows)]

    def _computed(self, x: Array, rows: Rows) -> Float32:
        """Return the features of at most one batch of rows."""
        batch = np.zeros((self._spec.program_batch, *self._spec.x.shape), np.float32)
        batch[: len(rows)] = pictures_of(x, rows)
        runner = self._interpreter.get_signature_runner(signatures.INFER_FEATURES)
        computed: Float32 = runner(**{signatures.X: batch})[signatures.FEATURES]
        return computed[: len(rows)]


def pictures_of(x: Array, rows: Rows) -> Array:
    """Return rows of x [n, ...]. Rows from n on are the pictures [height, width, channels], flipped horizontally."""
    chosen, flipped = x[rows % len(x)], rows >= len(x)
    if flipped.any():
        chosen[flipped] = chosen[flipped, :, ::-1]
    return chosen


def _room() -> int:
    """Return how many bytes of features fit into a temporary file, or into memory if the machine has no folder for one."""
    try:
        free = shutil.disk_usage(tempfile.gettempdir()).free
    except FileNotFoundError:
        free = 0
    return max(limits.KEPT_FEATURES_BYTES, int(DISK_SHARE * free))
