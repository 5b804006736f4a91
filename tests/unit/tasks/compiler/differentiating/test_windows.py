"""Extract windows and compute their gradients, compared with explicit sums."""

from itertools import product

import numpy as np
import pytest
import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.windows import Windows

pytestmark = pytest.mark.tensorflow

CASES = {
    "one axis": Windows((7,), (3,), (1,), (1,), (1,), (7,)),
    "strides": Windows((7, 8), (3, 2), (2, 3), (1, 1), (1, 0), (4, 3)),
    "strides beyond the window": Windows((9,), (2,), (3,), (1,), (0,), (3,)),
    "dilations": Windows((8, 6), (3, 2), (1, 1), (2, 3), (2, 0), (8, 3)),
    "strides and dilations": Windows((11,), (3,), (2,), (3,), (1,), (3,)),
    "a pixel": Windows((4, 5), (1, 1), (1, 1), (1, 1), (0, 0), (4, 5)),
    "a pixel of many": Windows((4, 5), (1, 1), (2, 2), (1, 1), (0, 0), (2, 3)),
    "three axes": Windows((4, 5, 3), (2, 3, 1), (2, 1, 1), (1, 1, 1), (0, 1, 0), (2, 5, 3)),
}


def place(windows, stop, tap):
    """Return the input position for a position in a window, or None if it is outside."""
    axes = zip(stop, tap, windows.strides, windows.dilations, windows.before, windows.source, strict=True)
    found = [s * stride + t * apart - low for s, t, stride, apart, low, _ in axes]
    inside = all(0 <= at < extent for at, extent in zip(found, windows.source, strict=True))
    return tuple(found) if inside else None


@pytest.mark.parametrize("case", CASES)
def test_seen_and_returned(case):
    windows = CASES[case]
    rng = np.random.default_rng(1)
    x = rng.standard_normal((2, *windows.source, 3)).astype(np.float32)
    taps = list(product(*map(range, windows.size)))
    parts = [rng.standard_normal((2, *windows.stops, 3)).astype(np.float32) for _ in taps]
    seen = [np.full_like(part, 9) for part in parts]
    returned = np.zeros_like(x)
    for number, tap in enumerate(taps):
        for stop in product(*map(range, windows.stops)):
            at = place(windows, stop, tap)
            if at is not None:
                seen[number][:, *stop] = x[:, *at]
                returned[:, *at] += parts[number][:, *stop]
    for found, wanted in zip(windows.seen(tf.constant(x), 9), seen, strict=True):
        np.testing.assert_array_equal(found, wanted)
    for pads in (False, True):
        np.testing.assert_allclose(windows.returned([*map(tf.constant, parts)], pads=pads), returned, atol=1e-5)
