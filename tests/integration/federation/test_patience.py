"""A run with patience stops in the same round as a plain loop, in a simulation and in the state machine."""

import numpy as np
import pytest
from safetensors.numpy import load_file

import edgetrain
from edgetrain.common.reporter import SILENT
from edgetrain.errors import EdgetrainError
from edgetrain.sdk.deployment import Deployment

INPUTS = 30
RATE = 1.0
PATIENCE = 3
RNG = np.random.default_rng(3)
# So few examples for so many inputs overfit soon.
X = RNG.normal(size=(260, INPUTS)).astype(np.float32)
Y = (X[:, 0] + RNG.normal(0, 0.7, len(X)) > 0).astype(np.int32)
PARTS = {"north": (X[:30], Y[:30]), "south": (X[30:60], Y[30:60])}
TEST = X[60:], Y[60:]
OPTIONS = {"rounds": 40, "patience": PATIENCE, "epochs": 1, "batch_size": 30}
STOPPED = "The run stopped early, because its loss on the validation examples had not improved for 3 rounds."


def build():
    import keras

    # The checksum covers the names, and an automatic one depends on the layers that this process has made before.
    layer = keras.layers.Dense(1, "sigmoid", kernel_initializer="zeros", name="answer")
    model = keras.Sequential([keras.Input((INPUTS,)), layer])
    model.compile(keras.optimizers.SGD(RATE), "binary_crossentropy", metrics=[keras.metrics.Recall()])
    return model


def descend_with_patience(validation_x, validation_y):
    """Return the last round, the best round and its weights, by gradient descent on all clients' examples."""
    x, validation_x = (np.hstack([one, np.ones((len(one), 1))]) for one in (X[:60], validation_x))
    weights = np.zeros(INPUTS + 1)
    models = []
    losses = []
    while not losses or len(losses) - 1 - np.argmin(losses) < PATIENCE:
        weights = weights - RATE * x.T @ (1 / (1 + np.exp(-x @ weights)) - Y[:60]) / 60
        models.append(weights)
        losses.append(np.logaddexp(0, (1 - 2 * validation_y) * (validation_x @ weights)).mean())
    return len(losses), int(np.argmin(losses)) + 1, models[np.argmin(losses)]


def test_a_simulation_and_the_state_machine_stop_where_a_plain_loop_does(cloud, tmp_path):
    simulated = edgetrain.simulate(build(), data=PARTS, test=TEST, processes=1, folder=tmp_path, **OPTIONS)
    # An import shuffles the test set, whose odd rows are then for validation.
    stored = load_file(next(tmp_path.glob("data/datasets/*/*/test.safetensors")))
    validation_x = stored.pop("x")[1::2]
    (labels,) = stored.values()
    last, best, expected = descend_with_patience(validation_x, labels[1::2].ravel())
    assert 1 < best < last < OPTIONS["rounds"]
    deployment = Deployment(lambda: cloud.connection, SILENT)
    deployment.import_data(build(), name="patient", data=PARTS, test=TEST)
    deployed = deployment.federate("patient", run_id="patient", promote=True, **OPTIONS).wait()
    for result in (simulated, deployed):
        assert (len(result.run.rounds), result.run.model.round) == (last, best)
        assert STOPPED in result.verdict.remarks
        assert STOPPED in result.report
    assert deployed.run.model.sha256 == simulated.run.model.sha256
    kernel, bias = simulated.keras_model().get_weights()
    assert np.append(kernel, bias) == pytest.approx(expected, abs=1e-4)

    with pytest.raises(EdgetrainError, match="has used up its patience"):
        deployment.federate("patient", run_id="patient", promote=True, **OPTIONS | {"rounds": 50}).wait()
    # A model that overfits is not promoted, whatever its recall.
    overfit = deployment.federate("patient", promote=True, rounds=1, epochs=300, batch_size=30).wait()
    promotion = overfit.run.model.promotion
    assert not promotion.is_promoted
    assert ": worse. Models are compared by their loss" in promotion.why
