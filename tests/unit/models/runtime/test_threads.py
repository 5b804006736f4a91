"""No byte of a program's results depends on its number of threads."""

import threading
from functools import partial

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import ClientSettings, ExamplePrivacy, TensorSpec
from edgetrain.errors import DataInvalid
from edgetrain.federated.weights import decode
from edgetrain.models.runtime import interpreters, private_steps
from edgetrain.models.runtime.interpreters import Interpreters
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.builtin.detection import answer_layer
from edgetrain.tasks.builtin.photographs import PhotographDetection
from edgetrain.tasks.compiler.building import build_program
from tests.helpers.fakes.cores import shares_short_calls

PRIVATE = {"steps": 2, "example_privacy": ExamplePrivacy(clip_norm=1, noise_multiplier=1, sampling_rate=1)}


class Dropping(PhotographDetection):
    """A detector with frozen layers and Dropout."""

    name = "dropping"
    labels = ("spot",)
    x = TensorSpec(name="x", shape=(32, 32, 3))

    def models(self):
        from keras import Sequential, layers

        stem = layers.Conv2D(5, 4, strides=4, activation="sigmoid", trainable=False)
        head = [layers.Conv2D(8, 3, padding="same"), layers.Dropout(0.2), answer_layer(1)]
        return {"tiny": lambda: Sequential([layers.Input(self.x.shape), layers.Rescaling(0.01), stem, *head])}


@pytest.fixture(scope="module")
def built():
    return build_program(Dropping())


@pytest.fixture(autouse=True)
def _all_threads(monkeypatch):
    shares_short_calls(monkeypatch)
    monkeypatch.setattr("edgetrain.models.runtime.native.structures.MAGNIFIED", 10**6)


def results(program, base, settings):
    """Return the bytes of a training and of its evaluation."""
    x = np.random.default_rng(1).integers(0, 256, (23, 32, 32, 3), np.uint8)
    y = np.zeros((23, 16, 6), np.float32)
    y[:, 0] = (0, 0.3, 0.2, 0.7, 0.6, 0)
    y[:, 1:, 0] = -1
    wanted = ClientSettings(**{"epochs": 2, "batch_size": 3, "learning_rate": 0.001, **settings})
    outcome = program.train(base, x, {"y": y}, wanted, np.random.default_rng(0), deadline=None)
    assert any((outcome.weights[name] != base[name]).any() for name in base)
    answers = program.infer(outcome.weights, ~x)
    loss = program.loss(outcome.weights, ~x, {"y": y})
    return [one.tobytes() for one in outcome.weights.values()], outcome.loss, answers.tobytes(), loss


def threads_of(engine) -> int:
    return engine._about.threads if engine.name == "native" else len(engine._signatures)


@pytest.mark.tensorflow
@pytest.mark.parametrize("engine", ["litert", "native"])
@pytest.mark.parametrize(
    "settings", [{"mirror": True}, {"batch_size": 18, "optimizer": "adam"}, {"views": True}, PRIVATE], ids=str
)
def test_features_training_and_evaluation_have_the_same_bytes(built, monkeypatch, engine, settings):
    monkeypatch.setattr("edgetrain.models.runtime.training_program.secret_draws", partial(np.random.default_rng, 5))
    monkeypatch.setattr(private_steps.SecretNoise, "fill", lambda _, total, threads: total.fill(7))
    base = decode(built.files[keys.WEIGHTS_FILE])
    found = []
    for threads in (1, 2, 3):
        program = TrainingProgram(built.files[keys.PROGRAM_FILE], built.spec, engine, threads)
        found.append(results(program, base, settings))
        assert len(program._interpreters._loaded) == threads
        assert threads_of(program._engine) == threads
    program.use_threads(2)
    assert found == [results(program, base, settings)] * 3
    assert threads_of(program._engine) == len(program._interpreters._loaded) == 2


class Echo:
    """An interpreter whose signature returns its argument and its thread, or fails as LiteRT does for an unknown id."""

    def get_signature_runner(self, _name):
        def run(x):
            if x < 0:
                raise RuntimeError("gather index out of bounds")
            return {"x": x, "thread": threading.current_thread()}

        return run


def echoed(loaded: Interpreters, numbers=range(9)) -> int:
    """Return how many results come from other threads."""
    found = list(loaded.map("echo", ({"x": number} for number in numbers)))
    assert [one["x"] for one in found] == list(numbers)
    others = [one["thread"] for one in found if one["thread"] is not threading.current_thread()]
    assert not any(thread.is_alive() for thread in others)
    return len(others)


def test_calls_run_in_threads_that_end_with_them():
    assert [echoed(Interpreters(Echo, threads)) for threads in (1, 2, 3)] == [0, 4, 5]


def test_the_error_of_another_thread_is_raised():
    with pytest.raises(DataInvalid, match="an id that the model's Embedding has no row for"):
        echoed(Interpreters(Echo, 2), [0, 1, -1])


@pytest.mark.parametrize("name", ["SHORT_SECONDS", "TRIAL_SECONDS"])
def test_short_calls_stay_in_one_thread(monkeypatch, name):
    monkeypatch.setattr(interpreters, name, 1e9)
    assert echoed(Interpreters(Echo, 3)) == 0


@pytest.mark.parametrize(("memory", "count"), [(500, 1), (1000, 1), (1200, 2), (9000, 4)])
def test_only_as_many_interpreters_are_loaded_as_fit_into_the_memory(monkeypatch, memory, count):
    monkeypatch.setattr(interpreters, "usable_memory", lambda: memory)
    monkeypatch.setattr(interpreters, "used_memory", iter([400, 600]).__next__)
    echoed(loaded := Interpreters(Echo, 4, size=50))
    assert len(loaded._loaded) == count
