"""Small programs that are exported once (tests/helpers/models/networks.py)."""

import numpy as np
import pytest

from edgetrain.models.runtime.training_program import TrainingProgram


@pytest.fixture(scope="session")
def network():
    from tests.helpers.models.networks import exported  # only its tests may import TensorFlow

    return exported("two-pooled-convolutions")


@pytest.fixture(scope="session")
def program(network) -> TrainingProgram:
    """Return one program for all tests, which must not affect each other."""
    return TrainingProgram(network.program, network.spec)


@pytest.fixture
def examples(network):
    """Return a function that creates n examples: x, y."""

    def make(count: int, seed: int = 0):
        rng = np.random.default_rng(seed)
        x = rng.standard_normal((count, *network.spec.x.shape)).astype(np.float32)
        return x, {"y": rng.integers(0, len(network.spec.labels), count).astype(np.int32)}

    return make
