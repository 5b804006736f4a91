"""A trainer that declares DP-SGD.

Its kernel becomes noise from NumPy's global generator, and its bias shows what it was given.
"""

from pathlib import Path

AS_ASKED = "(dp_sgd.noise_multiplier, dp_sgd.sampling_rate, dp_sgd.steps)"
NOISY = """import numpy as np
example_shape, labels = (3,), range(2)
initial_weights = lambda: {{"kernel": np.zeros((3, 2)), "bias": np.zeros(2)}}
evaluate = lambda weights, x, y: {{"loss": 1.0, "accuracy": 0.5}}
def train(weights, x, y, {parameters}):
    weights["kernel"] += np.random.normal(0, 0.1, (3, 2))
    weights["bias"] += len(x) / 1024
    return weights, {{"loss": 0.5, "dp_sgd": {declared}}}
"""


def noisy_trainer(folder: Path, declared: str = AS_ASKED, parameters: str = "dp_sgd=None") -> Path:
    (file := folder / "toy.py").write_text(NOISY.format(declared=declared, parameters=parameters))
    return file
