"""The real DINOv2, from the Hugging Face hub, and the files that contain it."""

import os
from pathlib import Path

import numpy as np
import pytest
from ai_edge_litert.interpreter import Interpreter
from safetensors.numpy import load_file

import edgetrain
from edgetrain import backbones, keys
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import Notes
from edgetrain.errors import HubUnavailable, UsageError
from edgetrain.inputs.images.resizing import example_of
from edgetrain.models.inference.onnx_model import load_onnx_runtime
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.tasks.builtin.objects import golden_image
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.files.job_archive import job_archive, use_archive
from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE
from edgetrain.tasks.pretrained.table import DINOV2, find_backbones
from edgetrain.tasks.registry import get_task

#: Written by `python -m tools.golden_dinov2`.
BY_TRANSFORMERS = Path(__file__).with_name("dinov2_by_transformers.safetensors")


@pytest.fixture(autouse=True)
def weights(tmp_path, monkeypatch):
    try:
        DINOV2.read_files(print)
    except HubUnavailable as error:
        pytest.skip(str(error))
    monkeypatch.chdir(tmp_path)


def measure_error(found, wanted):
    """Return the largest relative difference between two blocks' features."""
    found, wanted = (np.reshape(one, (len(wanted), -1)).astype(float) for one in (found, wanted))
    return max(np.linalg.norm(found - wanted, axis=1) / np.linalg.norm(wanted, axis=1))


@pytest.mark.parametrize(("bits", "tolerance"), [(8, 0.08), (16, 0.005)])
def test_it_computes_what_transformers_does(bits, tolerance, monkeypatch):
    if bits == 16:
        monkeypatch.setattr("edgetrain.tasks.pretrained.dinov2.round_to_grid", lambda kernel: kernel)
    wanted = load_file(BY_TRANSFORMERS)
    image = example_of(golden_image(), (112, 168, 3))[0][None].astype(np.float32)
    maps = np.concatenate(backbones.dinov2((112, 168))(image))
    assert measure_error(maps[:, ::5, 1::5], wanted["patches"]) < tolerance
    parts = wanted["pooled"][[0, 1, 4, 5]].astype(float)
    features = backbones.dinov2((112, 168), blocks=(3, 6), pooled=True)(image)
    assert measure_error(features, 5 * parts / np.linalg.norm(parts, axis=1, keepdims=True)) < tolerance


def test_other_sides_and_blocks_are_refused():
    for side in (128, 0, (14, 20), (224, 224, 3), 224.0):
        with pytest.raises(UsageError, match="expected a multiple of 14"):
            backbones.dinov2(side)
    for blocks in ((), (0,), (13,), (3, 3), 12):
        with pytest.raises(UsageError, match="expected different numbers from 1 to 12"):
            backbones.dinov2(blocks=blocks)


def test_a_job_gets_the_same_weights_in_half_of_the_bytes(tmp_path, monkeypatch):
    wanted = DINOV2.read_tensors()
    ((path, body),) = DINOV2.read_job_files().items()
    assert len(body) < 0.51 * DINOV2.weights.size
    Path(path).parent.mkdir()
    Path(path).write_bytes(body)
    monkeypatch.setenv(FOLDER_VARIABLE, str(tmp_path))
    np.testing.assert_equal(DINOV2.read_tensors(), wanted)


def test_every_file_has_at_most_two_bytes_for_a_weight_and_computes_the_same(tmp_path):
    import keras
    import tensorflow as tf

    from edgetrain.federated.templates import fill_template
    from edgetrain.federated.weights import decode
    from edgetrain.tasks.compiler.freezing import freeze
    from edgetrain.tasks.compiler.preparing import prepared
    from edgetrain.tasks.export.half_exports import export_saved_model, halve_frozen_graph
    from edgetrain.tasks.export.onnx_files import export_graph

    backbone = backbones.dinov2(28, blocks=(1,), pooled=True)
    model = keras.Sequential([keras.Input((28, 28, 3)), backbone, keras.layers.Dense(3)])
    x = np.random.default_rng(0).uniform(0, 255, (3, 28, 28, 3)).astype(np.float32)
    wanted = model(x)
    data = (x, np.arange(3))
    with task_and_data(gather_arguments(task=model, data=[data], test=data), Notes(print)) as (task, _):
        built = build_program(task)
    program = fill_template(built.files[keys.TEMPLATE_FILE], built.spec, decode(built.files[keys.WEIGHTS_FILE]))
    assert max(map(len, [program, *built.files.values()])) < 1.25 * model.count_params()
    assert "GELU" in {one["op_name"] for one in Interpreter(model_content=program)._get_ops_details()}

    use_archive(archive := job_archive(task, built), tmp_path)
    with prepared(get_task("task.py"), "model") as of_job:
        loaded = of_job.model
        graph = halve_frozen_graph(loaded, freeze(loaded, of_job.spec.model_copy(update={"features": None})).graph)
    assert find_backbones(loaded) == ("dinov2",)
    export_saved_model(loaded, Path("saved"))
    export_graph(loaded, built.spec.x, onnx := Path("model.onnx"))
    saved = sum(file.stat().st_size for file in Path("saved").rglob("*"))
    assert max(len(archive), len(graph), saved, onnx.stat().st_size) < 2.2 * model.count_params()

    with tf.Graph().as_default(), tf.compat.v1.Session() as session:
        tf.import_graph_def(tf.compat.v1.GraphDef.FromString(graph), name="")
        of_graph = [session.run("logits:0", {"input:0": one[None]})[0] for one in x]
    (served,) = tf.saved_model.load("saved").signatures["serving_default"](tf.constant(x)).values()
    (of_onnx,) = load_onnx_runtime().InferenceSession(onnx).run(None, {"input": x})
    for found in (answers_of(program, x, "logits"), loaded(x), of_graph, served, of_onnx):
        np.testing.assert_allclose(found, wanted, atol=1e-4)


@pytest.mark.timeout(1800)
def test_its_accuracy_on_real_waste():
    folder = Path(os.environ.get("EDGETRAIN_DATASETS", "/nowhere"), "trash")
    if not folder.is_dir():
        pytest.skip("EDGETRAIN_DATASETS does not name a folder with `trash`")
    result = edgetrain.simulate("waste", data=folder, clients=5, model="dinov2", progress=False, baselines=False)
    assert result.history["accuracy"][-1] >= 0.85
