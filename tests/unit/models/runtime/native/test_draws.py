"""The engine's uniform numbers are NumPy's."""

import numpy as np
import pytest

from edgetrain.models.runtime.native.draws import MIN_DRAWS, fill_uniform
from edgetrain.models.runtime.native.library import load_library

if load_library() is None:
    pytest.skip("there is no engine in C for this machine: make install builds it", allow_module_level=True)


@pytest.mark.parametrize("threads", [1, 3])
@pytest.mark.parametrize("kind", [np.random.PCG64, np.random.PCG64DXSM, np.random.Philox])
def test_the_numbers_and_all_later_ones_are_numpys(kind, threads):
    ours, theirs = (np.random.Generator(kind(7)) for _ in range(2))
    for size in (MIN_DRAWS, MIN_DRAWS + 1, MIN_DRAWS + 2, 3, 100_001, MIN_DRAWS + 5, MIN_DRAWS + 5):
        out = np.full(size + 1, -1, np.float32)
        fill_uniform(load_library(), ours, out[:-1], threads)
        np.testing.assert_array_equal(out, [*theirs.random(size, np.float32), -1])
    np.testing.assert_array_equal(ours.permutation(50), theirs.permutation(50))
