"""The exact sums in C have the same bits as NumPy's."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edgetrain.federated.bounds import BLOCK
from edgetrain.federated.sums.aggregation import add_scaled
from edgetrain.models.runtime.native import library
from edgetrain.models.runtime.native.sums import fastest_sums

if library.load_library() is None:
    pytest.skip("there is no engine in C for this machine: make install builds it", allow_module_level=True)

BOUND = 8.0
EXTREMES = [BOUND, -BOUND, 0.0, -0.0, 2.0**-28, 3 * 2.0**-28, 2.0**-149, -(2.0**-126), float(np.pi)]
#: Examples of a client, times 2^f.
SCALES = st.tuples(st.integers(1, 2**20), st.integers(0, 28)).map(lambda pair: np.float64(pair[0] * 2.0 ** pair[1]))


def both(delta: np.ndarray, scale: np.float64) -> list[tuple[bool, bytes]]:
    """Return the results of NumPy and of C, with the bytes of the totals if the update is valid."""
    results = []
    for add in (add_scaled, fastest_sums()):
        total = np.arange(len(delta), dtype=np.int64) * -(2**55)
        valid = add(delta, scale, BOUND, total, np.empty(BLOCK))
        results.append((valid, total.tobytes() if valid else b""))
    return results


@given(
    seed=st.integers(0, 2**32), size=st.integers(0, 10_000), scale=SCALES, extremes=st.lists(st.sampled_from(EXTREMES))
)
def test_the_bits_are_numpys(seed: int, size: int, scale: np.float64, extremes: list[float]) -> None:
    numbers = np.random.default_rng(seed).uniform(-BOUND, BOUND, size)
    in_numpy, in_c = both(np.concatenate([numbers, extremes]).astype(np.float32), scale)
    assert in_numpy == in_c
    assert in_c[0]


@pytest.mark.parametrize("bad", [np.nan, np.inf, -np.inf, np.nextafter(np.float32(BOUND), np.float32(9)), -8.5])
@pytest.mark.parametrize("place", [0, 4095, 4096, 9999])
def test_a_number_out_of_bounds_is_noticed_anywhere(bad: float, place: int) -> None:
    delta = np.zeros(10_000, np.float32)
    delta[place] = bad
    assert both(delta, np.float64(3)) == [(False, b"")] * 2
