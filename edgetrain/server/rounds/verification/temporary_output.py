"""Recomputed bytes in an unnamed temporary file, and their comparison with stored ones.

The verification of a run computes its sums, models and strategy states again, and uses these helpers to report where
they differ from what the run has stored.
"""

import hashlib
import tempfile
from collections.abc import Sequence
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.contracts import TensorSpec
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.weights import encode_header
from edgetrain.storage.base import sha256_of

#: Bytes that are compared at once.
COMPARISON_BYTES: Final = 4 * limits.MIB


class TemporaryOutput:
    """A file that is written in order, and then read by ranges.

    It is on disk, because a model or a sum may not fit in memory. Reading moves the file's position, so nothing may be
    written after a read, unless `restart` is called first.
    """

    def __init__(self) -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115  # it outlives this block: `close` ends it
        self.size = 0

    def write(self, piece: bytes | memoryview) -> None:
        """Append `piece`."""
        self.size += self._file.write(piece)

    def restart(self) -> None:
        """Discard what was written."""
        self._file.seek(0)
        self._file.truncate()
        self.size = 0

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` from byte `offset`.

        Raises:
            ValueError: fewer bytes were written.
        """
        self._file.seek(offset)
        if self._file.readinto(buffer) != len(buffer):
            raise ValueError(f"{len(buffer)} bytes from {offset} on: expected at most {self.size} in all")

    def sha256(self) -> str:
        """Return the SHA-256 of everything that was written, in hex."""
        return hashlib.sha256().hexdigest() if not self.size else sha256_of(self)

    def close(self) -> None:
        """Delete the file."""
        self._file.close()


def find_first_difference(made: ByteSource, stored: ByteSource) -> int | None:
    """Return the position of the first byte that differs, or None if the two sources are equal.

    If one is only a beginning of the other, that is the position at which it ends.
    """
    common = min(made.size, stored.size)
    a, b = (np.empty(min(COMPARISON_BYTES, common), np.uint8) for _ in range(2))
    for start in range(0, common, COMPARISON_BYTES):
        count = min(COMPARISON_BYTES, common - start)
        made.read_into(start, a[:count].data)
        stored.read_into(start, b[:count].data)
        differing = np.flatnonzero(a[:count] != b[:count])
        if differing.size:
            return start + int(differing[0])
    return None if made.size == stored.size else common


def format_byte(source: ByteSource, offset: int) -> str:
    """Return the byte at `offset` in hexadecimal, or "not there" if the source is shorter."""
    if offset >= source.size:
        return "not there"
    one = bytearray(1)
    source.read_into(offset, memoryview(one))
    return f"0x{one[0]:02x}"


def describe_offset(offset: int, specs: Sequence[TensorSpec], *, width: int) -> str:
    """Name the tensor and the element that contain the byte at `offset`.

    `width` is the size of an element: 4 in a model file, which has a header,
    and 8 in a raw array of the strategy's state.

    `specs` are the model's tensors, in the order of their bytes.
    """
    header_size = len(encode_header(specs)) if width == 4 else 0
    if offset < header_size:
        return "in the header"
    element = (offset - header_size) // width
    for spec in specs:
        if element < spec.size:
            return f"in {spec.name}, element {element}"
        element -= spec.size
    return "beyond the last tensor"
