"""Measure how much an object keeps."""

import gc
from types import FunctionType, ModuleType

import numpy as np


def measure_contents(value):
    """Return the bytes of all arrays and texts that an object refers to, plus one for each reference."""
    total = 0
    seen = set()
    waiting = [value]
    while waiting:
        one = waiting.pop()
        total += 1
        if id(one) in seen or isinstance(one, type | FunctionType | ModuleType):
            continue
        seen.add(id(one))
        if isinstance(one, np.ndarray):
            total += one.nbytes
        elif isinstance(one, bytes | bytearray | str):
            total += len(one)
        else:
            waiting += gc.get_referents(one)
    return total
