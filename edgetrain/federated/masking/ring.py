"""The elements of masked updates: integers modulo 2^48 or 2^64, in 6 or 8 bytes each, little-endian.

Adding a uniform mask modulo a power of two hides a number completely, and overflow does no harm, because the masks are
subtracted again. Under the masks are the integers that the aggregator computes from a plain update (docs/adr/0003), so
their sum has the same bits.

These integers are the *ring*. Throughout, `size` is the number of bytes of an element, 6 or 8.
"""

from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Int64, UInt64
from edgetrain.contracts import MaskedBytes

#: Bytes that the memory needs beyond the last element, because eight are read at a time.
SPARE_BYTES: Final = 2


def view_elements(memory: bytes | bytearray | memoryview, count: int, size: MaskedBytes) -> UInt64:
    """Return the first `count` numbers in `memory`, which has `SPARE_BYTES` bytes beyond them.

    The upper 16 bits of a 6-byte element belong to the next one.
    They do not affect sums modulo 2^48, and `reduce_to_ring` removes them. So nothing is copied or shifted.
    """
    return np.ndarray((count,), "<u8", buffer=memory, strides=(size,))


def reduce_to_ring(numbers: UInt64, size: MaskedBytes) -> UInt64:
    """Reduce numbers modulo 2^(8 size), in place."""
    if size == 6:
        numbers &= np.uint64(2**48 - 1)
    return numbers


def pack_elements(numbers: UInt64, size: MaskedBytes) -> npt.NDArray[np.uint8]:
    """Return the elements in `size` bytes each, without the bits above."""
    whole = np.ascontiguousarray(numbers, "<u8")
    if size == 8:
        return whole.view(np.uint8)
    # Of each number's four 16-bit words, the lower three are kept.
    words = whole.view("<u2")
    kept = np.empty(3 * len(numbers), "<u2")
    for place in range(3):
        kept[place::3] = words[place::4]
    return kept.view(np.uint8)


def sign_extend(numbers: UInt64, size: MaskedBytes) -> Int64:
    """Return the signed integers that elements of the ring represent, in place."""
    if size == 6:
        # The shift left puts bit 47 into the sign, and the signed shift right copies it into the upper 16 bits.
        numbers <<= np.uint64(16)
        numbers.view(np.int64)[:] >>= np.int64(16)
    return numbers.view(np.int64)
