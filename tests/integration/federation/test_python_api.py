"""A Keras model and arrays, from Python: simulated, and in the deployed state machine."""

import csv
import doctest
import random

import numpy as np
import pytest
from sklearn.datasets import load_digits

import edgetrain
from edgetrain.common.reporter import SILENT
from edgetrain.errors import UsageError
from edgetrain.sdk.deployment import Deployment

DIGITS = load_digits()
X = DIGITS.data[:1500] / 16
Y = DIGITS.target[:1500]
TEST = (DIGITS.data[1500:] / 16, DIGITS.target[1500:])
PARTS = edgetrain.partition(X, Y, clients=10, alpha=1.0)


def build():
    import keras

    return keras.Sequential([keras.Input((64,)), keras.layers.Dense(32, "relu"), keras.layers.Dense(10, "softmax")])


@pytest.fixture(scope="module")
def model():
    import keras

    keras.utils.set_random_seed(1)
    return build()


@pytest.fixture(scope="module")
def deployment(cloud):
    return Deployment(lambda: cloud.connection, SILENT)


@pytest.fixture(scope="module")
def simulated(model, tmp_path_factory):
    folder = tmp_path_factory.mktemp("simulation")
    return edgetrain.simulate(model, data=PARTS, test=TEST, rounds=2, update_format="int8", folder=str(folder)), folder


def test_a_deployed_run_gives_the_model_of_the_simulation(model, deployment, simulated):
    imported = deployment.import_data(model, name="from-python", data=PARTS, test=TEST)
    assert (imported.examples, imported.test_examples) == (1500, 297)
    seen = []
    result = deployment.federate("from-python", rounds=2, update_format="int8").wait(
        lambda round_: seen.append(round_.round)
    )
    assert seen == [1, 2]
    assert result.run.model.sha256 == simulated[0].run.model.sha256
    assert deployment.run(result.run.run_id).wait().keras_model(model).count_params() == model.count_params()
    assert np.array_equal(deployment.examples("from-python", "client-003")[1], PARTS["client-003"][1])
    assert result.run.run_id in result.report
    assert deployment.report(result.run.run_id) == result.report
    verdict = deployment.verify(result.run.run_id)
    assert (verdict.verified, [round_.recomputed for round_ in verdict.rounds]) == (True, [True, True])
    central, large, federated = deployment.compare(result.run.run_id, large_batch=2, central_epochs=1).ways
    assert (large.batch_size, federated.score) == (2 * central.batch_size, result.history["accuracy"][-1])
    with pytest.raises(UsageError, match="brings its own weights"):
        deployment.federate("from-python", initial_seed=1)


def test_keras_measures_the_result_as_the_run_did(model, simulated):
    result, folder = simulated
    trained = result.keras_model()
    answers = trained.predict(TEST[0], verbose=0)
    assert np.mean(answers.argmax(1) == TEST[1]) == pytest.approx(result.run.model.metrics["accuracy"], abs=1e-6)
    assert -np.log(answers[np.arange(297), TEST[1]]).mean() == pytest.approx(result.run.model.metrics["loss"], abs=1e-4)
    assert not np.array_equal(trained.get_weights()[0], model.get_weights()[0]), "the given model is not trained"
    rows = list(csv.DictReader((folder / "history.csv").read_text().splitlines()))
    assert [float(row["accuracy"]) for row in rows] == result.history["accuracy"].tolist()
    assert [axes.get_ylabel() for axes in result.plot(folder / "rounds.png").axes] == ["accuracy", "loss"]


def test_a_run_seeds_the_initial_weights(deployment):
    before = random.getstate()
    deployment.import_data(build, name="seeded", data=PARTS)
    runs = [deployment.federate("seeded", rounds=1, clients_per_round=2, initial_seed=seed) for seed in (1, 1, 2, None)]
    first = [run.wait().run.rounds[0].global_sha256 for run in runs]
    assert first[0] == first[1]
    assert len(set(first)) == 3
    assert random.getstate() == before, "the caller's next model would otherwise always be the same"


def test_the_examples_in_the_docstrings(model, deployment):
    names = {"edgetrain": edgetrain, "np": np, "keras_model": model, "deployment": deployment, "parts": PARTS}
    names |= {"x": X, "y": Y, "test_x": TEST[0], "test_y": TEST[1]}
    runner = doctest.DocTestRunner()
    for name in edgetrain._MODULES:
        for example in doctest.DocTestFinder().find(getattr(edgetrain, name), name, module=False, globs=names):
            runner.run(example)
    assert (runner.failures, runner.tries >= 10) == (0, True)
