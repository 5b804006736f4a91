"""Keep a program's own random numbers independent of Edgetrain's seeds."""

import random
from collections.abc import Iterator
from contextlib import contextmanager

import numpy as np


@contextmanager
def random_state_kept() -> Iterator[None]:
    """Restore Python's and NumPy's global generators after the block.

    Otherwise the caller's next Keras model would always be the same.
    """
    pythons = random.getstate()
    numpys = np.random.get_state()
    try:
        yield
    finally:
        random.setstate(pythons)
        np.random.set_state(numpys)
