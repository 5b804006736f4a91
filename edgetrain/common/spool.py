"""Keep arrays for later in bounded memory, so that data larger than the memory can be read.

A `Spool` keeps the first `MEMORY_BYTES` in memory, and writes further arrays to a temporary file. That file has no
name, so a crash leaves nothing behind. `JoinedRows` makes many such pieces look like one long array.

The readers of large tables and logs use this, in `inputs/tables/` and `datasets/`. They `put` each piece that they have
parsed, and keep the result. A *row* is an entry along an array's first axis, which is usually one example.
"""

import math
import os
import tempfile
import threading
import weakref
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import IO, Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.errors import UsageError

#: 128 MiB, for each spool.
MEMORY_BYTES: Final = 2**27


class Spool:
    """Stores arrays that do not change. Its file is closed when the last of them is freed."""

    def __init__(self) -> None:
        # The bytes that were counted for the memory, and those that were written to the file. Neither ever decreases.
        self._in_memory = 0
        self._in_file = 0
        self._file: IO[bytes] | None = None
        # This guards the file's position during a write. `read` names its own offset, and so needs no lock.
        self._lock = threading.Lock()

    def reserve(self, size: int) -> bool:
        """Return whether this many further bytes may stay in memory, and count them if so.

        A caller may also use this for data that it keeps itself, without `put`.
        """
        if self._in_memory + size > MEMORY_BYTES:
            return False
        self._in_memory += size
        return True

    def put(self, array: Array) -> "Array | SpooledArray":
        """Return the array, or its copy in the file. Slicing either gives an array.

        Raises:
            UsageError: the temporary folder has no room.
        """
        # An array of Python objects holds only pointers, so it cannot be written as bytes.
        if array.dtype.hasobject or self.reserve(array.nbytes):
            return array
        with self._lock:
            try:
                file = self._open()
                file.seek(self._in_file)
                data = np.ascontiguousarray(array).reshape(-1).view(np.uint8).data
                # An unbuffered write may take only a part, and returns how many bytes that was.
                while data:
                    data = data[file.write(data[: 2**30]) :]
            except OSError as error:
                raise UsageError(
                    f"large data wait in {tempfile.gettempdir()}, which cannot be written ({error.strerror}): "
                    "set TMPDIR to a folder with room for three times the size of the files"
                ) from error
            self._in_file += array.nbytes
            return SpooledArray(self, self._in_file - array.nbytes, array.shape, array.dtype)

    def read(self, offset: int, size: int) -> Array:
        """Return `size` bytes from this `offset` in the file."""
        data = np.empty(size, np.uint8)
        rest = data.data
        while rest:  # the system reads at most 2 GB at once
            rest = rest[os.preadv(self._open().fileno(), [rest[: 2**30]], offset + size - len(rest)) :]
        return data

    def _open(self) -> IO[bytes]:
        """Return the temporary file, which the first call creates."""
        if self._file is None:
            self._file = tempfile.TemporaryFile(buffering=0, prefix="edgetrain-")  # noqa: SIM115
            weakref.finalize(self, self._file.close)
        return self._file


@dataclass(frozen=True)
class SpooledArray:
    """An array in a spool's file, whose bytes begin at `offset`. It keeps the spool, and so the file, alive."""

    spool: Spool
    offset: int
    shape: tuple[int, ...]
    dtype: np.dtype[Any]

    def __len__(self) -> int:
        return self.shape[0]

    def __getitem__(self, rows: slice | Array) -> Array:
        """Read rows into memory: a slice, whose step is ignored, or an array with at least one position."""
        if not isinstance(rows, slice):
            # All rows from the first to the last are read at once, and then selected.
            first = int(rows.min())
            return np.asarray(self[first : int(rows.max()) + 1][rows - first])
        begin, end, _ = rows.indices(len(self))
        row_bytes = self.dtype.itemsize * math.prod(self.shape[1:])
        data = self.spool.read(self.offset + begin * row_bytes, (end - begin) * row_bytes)
        return data.view(self.dtype).reshape(end - begin, *self.shape[1:])


class JoinedRows:
    """Several arrays that act as their concatenation, without being copied. Rows are read on access.

    The `pieces`, of which there is at least one, differ only in their length. If `rows` is given, only these rows of
    the concatenation are visible. They must be in rising order.
    """

    def __init__(self, pieces: Sequence[Array | SpooledArray], rows: Array | None = None) -> None:
        self._pieces = pieces
        self._starts = np.cumsum([0, *map(len, pieces)])
        self._rows = np.arange(self._starts[-1]) if rows is None else rows
        self.shape = (len(self._rows), *pieces[0].shape[1:])
        self.dtype = pieces[0].dtype

    def __len__(self) -> int:
        return len(self._rows)

    def __getitem__(self, rows: slice | Array) -> Array:
        wanted = self._rows[rows]
        # Read each piece once, in rising order, and put its rows where the caller has asked for them.
        order = np.argsort(wanted, kind="stable")
        result = np.empty((len(wanted), *self.shape[1:]), self.dtype)
        begin = 0
        for piece, positions in locate_rows(self._starts, wanted[order]):
            part = self._pieces[piece][positions]
            result[order[begin : begin + len(part)]] = part
            begin += len(part)
        return result

    def __iter__(self) -> Iterator[Array]:
        for piece, positions in locate_rows(self._starts, self._rows):
            yield from self._pieces[piece][positions]

    def select(self, rows: Array) -> "Array | JoinedRows":
        """Return the rows at these positions: as an array, or as another `JoinedRows` on the same pieces.

        The latter reads nothing yet. It is chosen for a large selection in rising order.
        """
        size = len(rows) * math.prod(self.shape[1:]) * self.dtype.itemsize
        # A selection that stays in the pieces has to be in rising order, because `locate_rows` relies on that.
        if size < MEMORY_BYTES // 8 or (np.diff(rows) < 0).any():
            return self[rows]
        return JoinedRows(self._pieces, self._rows[rows])


def locate_rows(starts: Array, rows: range | Array) -> list[tuple[int, slice | Array]]:
    """Find rows of a long array in the pieces of which it consists.

    Args:
        starts: The first row of each piece, followed by the total number of rows.
        rows: The wanted rows, in rising order.

    Returns:
        For each piece that has some of them: its index, and their positions within it.
    """
    # Piece i has the wanted rows `rows[bounds[i] : bounds[i + 1]]`. A range must have the step 1.
    if isinstance(rows, range):
        bounds = np.clip(starts - rows.start, 0, len(rows))
    else:
        bounds = np.searchsorted(rows, starts)
    located: list[tuple[int, slice | Array]] = []
    for piece in np.flatnonzero(np.diff(bounds)).tolist():
        piece_rows = rows[bounds[piece] : bounds[piece + 1]]
        start = int(starts[piece])
        if isinstance(piece_rows, range):
            located.append((piece, slice(piece_rows.start - start, piece_rows.stop - start)))
        else:
            located.append((piece, piece_rows - start))
    return located
