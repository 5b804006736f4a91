"""FLamby's logistic regression. With `initial_seed`, it begins with the weights that PyTorch draws for that seed."""

from typing import Final

import keras
import numpy as np

INPUTS: Final = 13
program_batch = 4


def model() -> keras.Model:
    """Return one unit. PyTorch and NumPy's global generator, which Edgetrain has seeded,
    are the same Mersenne twister.
    """
    uniform = np.random.randint(0, 2**32, INPUTS + 1, dtype=np.uint32) % 2**24 / 2**24
    drawn = (2 * uniform - 1) / np.sqrt(INPUTS)
    built = keras.Sequential([keras.Input((INPUTS,)), keras.layers.Dense(1, "sigmoid")])
    built.set_weights([drawn[:INPUTS, None], drawn[INPUTS:]])
    return built
