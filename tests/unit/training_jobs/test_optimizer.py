"""The central trainer's Muon, compared with the server's in NumPy and with Keras's Adam."""

import keras
import numpy as np
import pytest

from edgetrain.federated import orthogonal
from training_jobs.optimizer import PRETRAINED_RATE_FACTOR, Optimizer

pytestmark = pytest.mark.tensorflow

SHAPES = {"kernel": (3, 3, 4, 16), "pretrained": (16, 40), "bias": (16,), "depthwise": (3, 3, 16, 1)}


@pytest.mark.parametrize("muon", [True, False])
def test_matrices_follow_muon_if_it_is_chosen_and_all_else_follows_adam(muon):
    ours, plain = (
        {name: keras.Variable(np.zeros(shape, "f"), name=name) for name, shape in SHAPES.items()} for _ in "ab"
    )
    optimizer = Optimizer(0.1, [ours["pretrained"]], muon=muon)
    adam = keras.optimizers.Adam(0.1)
    rng = np.random.default_rng(0)
    momenta = dict.fromkeys(SHAPES, 0)
    moved = dict.fromkeys(SHAPES, 0)
    for _ in range(3):
        gradients = {name: rng.standard_normal(shape).astype("f") for name, shape in SHAPES.items()}
        for stepping, variables in ((optimizer, ours), (adam, plain)):
            stepping.apply([keras.ops.array(one) for one in gradients.values()], list(variables.values()))
        for name in ("kernel", "pretrained"):
            momenta[name] = 0.9 * momenta[name] + gradients[name]
            ahead = (gradients[name] + 0.9 * momenta[name]).reshape(-1, SHAPES[name][-1]).astype(float)
            moved[name] = moved[name] - 0.1 * orthogonal.orthogonalise_momentum(ahead).reshape(SHAPES[name])
    for name, variable in ours.items():
        wanted = moved[name] if muon and name in ("kernel", "pretrained") else plain[name].numpy()
        found = variable.numpy() / (PRETRAINED_RATE_FACTOR if name == "pretrained" else 1)
        np.testing.assert_allclose(found, wanted, atol=2e-4, err_msg=name)
    assert len(optimizer.variables) == len(adam.variables) + 2 * muon  # checkpoints keep the momenta
