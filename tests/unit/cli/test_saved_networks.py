"""A saved Keras model gets its formats from its stored architecture,
without its task and without running code from the folder.
"""

import json
import shutil
from pathlib import Path

import keras
import numpy as np
import pytest
import safetensors.numpy
from keras import layers

import edgetrain
from edgetrain import keys
from edgetrain.errors import UsageError
from edgetrain.exporting.saved_files import RECORD_FILE
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.sdk.models.public import Models
from edgetrain.tasks.export import architectures
from tests.helpers.fakes.trainers import session_of

pytestmark = pytest.mark.tensorflow

X = np.random.default_rng(0).normal(3, 2, (90, 4)).astype(np.float32)
Y = (X[:, 0] > 3).astype(int)


class Doubled(layers.Layer):
    def call(self, x):
        return 2 * x


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def result() -> edgetrain.Result:
    """Return a personalised run of a model with adapted, frozen and changing weights, and an operation."""
    (scale := layers.Normalization()).adapt(X)
    hidden = layers.Dense(5, "relu", trainable=False)(scale(example := keras.Input((4,))))
    model = keras.Model(example, layers.Dense(2, "softmax")(layers.BatchNormalization()(hidden[:, :4] * 2 + example)))
    model.compile("sgd", "sparse_categorical_crossentropy", metrics=["accuracy"])
    data = {"a": (X[:45], Y[:45]), "b": (X[45:], Y[45:])}
    return edgetrain.simulate(model, data=data, rounds=2, strategy="ditto", processes=1, progress=False)


def run_keras(folder: str) -> np.ndarray:
    return np.asarray(keras.models.load_model(Path(folder, keys.KERAS_FILE))(X))


def test_a_saved_folder_gets_each_format_without_its_task(result, edgetrain_):
    expected = result.predict(X).values
    result.save("kept")
    edgetrain.export("kept", format="keras")
    assert "is in kept" in edgetrain_("models", "download", "kept", "--format", "onnx").stdout
    np.testing.assert_allclose(run_keras("kept"), expected, atol=1e-5)
    (answers,) = load_onnx_runtime().InferenceSession("kept/model.onnx").run(None, {"input": X})
    np.testing.assert_allclose(answers, expected, atol=1e-5)


def test_a_personal_model_has_the_same_formats(result):
    expected = result.for_client("b").predict(X).values
    assert np.abs(expected - result.predict(X).values).max() > 1e-3
    result.for_client("b").save("own", "keras")
    edgetrain.export(f"{result.save('kept')}-clients/b", "converted", format="keras")
    for folder in ("own", "converted"):
        np.testing.assert_allclose(run_keras(folder), expected, atol=1e-5)
        np.testing.assert_allclose(edgetrain.predict(folder, X).values, expected, atol=1e-6)


def test_an_imported_version_needs_no_task_either(result, tmp_path):
    models = Models(session_of(tmp_path, []))
    models.import_pretrained(result.save("kept"), task="mine")
    models.download("mine", "downloaded", format="keras")
    np.testing.assert_allclose(run_keras("downloaded"), result.predict(X).values, atol=1e-5)


def test_a_folder_of_an_earlier_release_names_its_remedy_or_uses_its_keras_file(result):
    result.save("kept", "keras")
    for name in (keys.ARCHITECTURE_FILE, RECORD_FILE):
        Path("kept", name).unlink()
    with pytest.raises(UsageError, match=r"it is stored without its architecture: name its file"):
        edgetrain.export("kept", format="onnx")
    loaded = architectures.load_keras_file(Path("kept", keys.KERAS_FILE), result._spec, result._frozen)
    np.testing.assert_allclose(loaded(X), result.predict(X).values, atol=1e-5)


@pytest.mark.parametrize(
    ("layer", "name"),
    [
        (Doubled, "Doubled"),
        (lambda: layers.Lambda(lambda x: x), "Lambda"),
        (lambda: layers.Dense(2, lambda x: x), "<lambda>"),
    ],
)
def test_own_code_is_not_stored_and_is_refused_by_name(result, layer, name):
    model = keras.Sequential([keras.Input((4,)), layer(), layers.Dense(2)])
    spec = result._spec.model_copy(update={"weights": architectures.weight_specs(model)})
    body = architectures.encode_architecture(model, spec)
    assert len(body) < 200
    Path(result.save("kept"), keys.ARCHITECTURE_FILE).write_bytes(body)
    Path("kept", RECORD_FILE).unlink()
    with pytest.raises(UsageError, match=f"without its code, because its model has {name}: name its file with task="):
        edgetrain.export("kept", format="keras")


def test_a_description_can_name_only_layers(result):
    named = {"module": "keras.utils", "class_name": "function", "config": "set_random_seed"}
    description = {"model": {"module": "keras.layers", "class_name": "Activation", "config": {"activation": named}}}
    body = safetensors.numpy.save({}, {architectures.DESCRIPTION: json.dumps(description)})
    with pytest.raises(architectures.NeedsCode, match="has set_random_seed"):
        architectures.build_from_architecture(body, result._spec, result.weights, None)


def test_a_folder_with_another_models_weights_is_not_converted(result):
    result.save("kept")
    shutil.copy(Path("kept-clients/a", keys.WEIGHTS_FILE), "kept")
    with pytest.raises(UsageError, match=r"weights\.safetensors is missing, or has changed"):
        edgetrain.export("kept", "other", format="keras")


def test_ditto_saves_its_models_apart_and_none_of_a_small_group():
    model = keras.Sequential([keras.Input((4,)), layers.Dense(2, "softmax")])
    model.compile("sgd", "sparse_categorical_crossentropy", metrics=["accuracy"])
    data = {"large": (X[:60], Y[:60]), "small": (X[60:69], Y[60:69])}
    edgetrain.simulate(model, data=data, rounds=2, strategy="ditto", save="out", processes=1, progress=False)
    shared, large, small = (
        Path(folder, keys.WEIGHTS_FILE).read_bytes() for folder in ("out", "out-clients/large", "out-clients/small")
    )
    assert large != shared == small
    assert "too few labelled examples" in Path("out-clients/small/USAGE.md").read_text()
    assert not [*Path("out").rglob(keys.CLIENT_FILE)]
