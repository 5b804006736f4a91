"""Export a version's weights as a standard Keras model."""

import keras
import numpy as np
import pytest

from edgetrain.errors import ExtraMissing, ProgramInvalid, UsageError
from edgetrain.federated.weights import decode
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.export import onnx_files
from edgetrain.tasks.export.keras_files import compare_outputs, keras_model
from tests.helpers.fakes.programs import SPEC
from tests.helpers.keras_exports import save_keras, save_onnx

pytestmark = pytest.mark.tensorflow


def test_keras_answers_as_the_version_does(tmp_path):
    built = load_or_build(Digits())
    weights = {name: array + 0.01 for name, array in decode(built.files["weights.safetensors"]).items()}
    save_keras(Digits(), built.spec, weights, None, tmp_path / "model.keras")
    x = np.random.default_rng(1).random((7, *built.spec.x.shape), np.float32)
    program = TrainingProgram(built.files["program.tflite"], built.spec)
    answers = keras.models.load_model(tmp_path / "model.keras").predict(x, verbose=0)
    np.testing.assert_allclose(answers, program.infer(weights, x), atol=1e-4)


def test_an_onnx_runtime_answers_as_keras_does(tmp_path):
    built = load_or_build(Digits())
    weights = {name: array + 0.01 for name, array in decode(built.files["weights.safetensors"]).items()}
    save_onnx(Digits(), built.spec, weights, None, tmp_path / "model.onnx")
    x = np.random.default_rng(1).random((7, *built.spec.x.shape), np.float32)
    (answers,) = load_onnx_runtime().InferenceSession(tmp_path / "model.onnx").run(None, {"input": x})
    np.testing.assert_allclose(answers, keras_model(Digits(), built.spec, weights)(x), atol=1e-5)


def test_without_a_converter_the_message_names_the_command_for_it(tmp_path, monkeypatch):
    monkeypatch.setattr(onnx_files, "CONVERTERS", ("onnx", "no_such_converter"))
    with pytest.raises(
        ExtraMissing, match=r"exporting to ONNX needs no_such_converter, which is not installed: .*install"
    ):
        onnx_files.write_onnx_file(tmp_path / "model.onnx", None, load_or_build(Digits()).spec, None)


def test_a_model_that_has_changed_since_is_refused(tmp_path):
    spec = load_or_build(Digits()).spec
    with pytest.raises(UsageError, match="no longer has the model 'resnet': expected one of"):
        save_keras(Digits(), spec.model_copy(update={"model": "resnet"}), {}, None, tmp_path / "model.keras")
    with pytest.raises(UsageError, match="has changed since the version was trained"):
        save_keras(Digits(), spec.model_copy(update={"weights": spec.weights[1:]}), {}, None, tmp_path / "model.keras")


def test_rounding_that_a_model_magnifies_on_large_inputs_is_no_difference():
    model = keras.Sequential([keras.Input(SPEC.x.shape), keras.layers.Lambda(lambda x: keras.ops.sin(x**3 / 10))])
    compare_outputs("it", lambda x: model(x * np.float32(1 + 2e-6)), model, SPEC, None)
    with pytest.raises(ProgramInvalid, match="it differs from the Keras model"):
        compare_outputs("it", lambda x: model(x) * 1.02, model, SPEC, None)
