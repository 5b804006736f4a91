"""Draw NumPy's uniform numbers in C, which is several times faster.

The numbers, and the generator afterwards, are the same.

Layers such as Dropout need many random numbers in each step. They must equal those that the LiteRT engine gets from
NumPy, so C runs the same generator, PCG64, from a copy of its state, and NumPy's generator is then advanced.
"""

import ctypes
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.models.runtime.native.library import Library

#: For fewer numbers, reading and moving the generator's state takes longer than NumPy does.
MIN_DRAWS: Final = 4096


def fill_uniform(library: Library, draws: np.random.Generator, out: npt.NDArray[np.float32], threads: int = 1) -> None:
    """Do what `draws.random(dtype=np.float32, out=out)` does, for a contiguous vector.

    `library` is the loaded engine in C, which may divide the work among `threads`. The numbers do not depend on that.
    """
    # The compiler's checks pass a stand-in that has only the method `random`.
    bits = getattr(draws, "bit_generator", None)
    if type(bits) is not np.random.PCG64 or len(out) < MIN_DRAWS:
        draws.random(dtype=np.float32, out=out)
        return
    state = bits.state
    # Each 64-bit step of the generator gives two float32 numbers. C draws only whole pairs, so NumPy draws the first
    # number if it has kept half a step, and the last one if an odd number remains.
    first = state["has_uint32"]
    pairs = (len(out) - first) // 2
    draws.random(dtype=np.float32, out=out[:first])
    state_high, state_low = divmod(state["state"]["state"], 2**64)
    increment_high, increment_low = divmod(state["state"]["inc"], 2**64)
    words = (ctypes.c_uint64 * 4)(state_low, state_high, increment_low, increment_high)
    # C does not change the state in `words`, so the generator is advanced by the same number of steps afterwards.
    library.draws_fill(words, out[first:].ctypes.data, pairs, threads)
    bits.advance(pairs)
    draws.random(dtype=np.float32, out=out[first + 2 * pairs :])
