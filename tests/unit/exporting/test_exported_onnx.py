"""A trainer's `model.onnx`: what it may be, how it is attached to its version, and who runs it."""

import shutil
from pathlib import Path

import numpy as np
import pytest
from onnx import TensorProto

import edgetrain
from edgetrain import keys, limits
from edgetrain.clients.device.offers import select_device_files
from edgetrain.clients.device.own_model import OwnModel
from edgetrain.cloud.registry import find_model
from edgetrain.contracts import ClientSettings, InputSpec, RunInput, TaskSpec, TensorSpec
from edgetrain.contracts.predictions import ImageInput
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.errors import (
    InputInvalid,
    InvalidRunInput,
    ModelNotFound,
    ProgramInvalid,
    ReleaseRefused,
    RequestRefused,
    TaskInvalid,
    UsageError,
)
from edgetrain.exporting.exported_onnx import make_served_files
from edgetrain.exporting.exports import open_exporter
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.self_test import load_tested
from edgetrain.operating.versions.attaching import attach_onnx
from edgetrain.sdk.models.public import Models
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.features import Draft
from edgetrain.tables import Columns, Number
from tests.helpers.fakes.trainers import ONNX_EXPORT, TRAINER, X, session_of, simulated, write_graph
from tests.helpers.fakes.workers import without_workers
from training_jobs.serve.pool import load_pool
from training_jobs.serve.versions import Registry

__all__ = ["without_workers"]  # a fixture

KERNEL = np.array([[1, -2, 0.5], [0, 3, 1], [2, 0, -1]])
LINEAR = ("MatMul", KERNEL)
FIRST = ("MatMul", KERNEL[:, :1])
ABC = ("a", "b", "c")
TWO = ("no", "yes")
#: Of the weights that `TRAINER` has after two rounds.
ANSWERS = X @ (np.eye(3, 2) + np.array([0, 0.5]))


def softmax(logits: np.ndarray) -> np.ndarray:
    return np.exp(logits) / np.exp(logits).sum(-1, keepdims=True)


def sigmoid(logits: np.ndarray) -> np.ndarray:
    return 1 / (1 + np.exp(-logits))


def spec_of(shape: tuple | None = (3,), labels: tuple = ABC, y: tuple = (), **fields) -> TaskSpec:
    """Return the description of a task. Without a `shape` it reads its own data."""
    arrays = {"x": TensorSpec(name="x", shape=shape), "y": (TensorSpec(name="y", shape=y),)} if shape else {}
    trainer = TrainerSpec(file="toy.py", code="0" * 64, reads=not shape)
    names = {"task": "toy", "title": "Toy", "model": "trainer", "loss": "sparse_categorical_crossentropy"}
    return TaskSpec(
        **names,
        **arrays,
        **fields,
        labels=labels,
        program_batch=1,
        weights=(),
        client=ClientSettings(),
        trainer=trainer,
    )


def predictor_of(folder: Path, spec: TaskSpec, *graph, image=None) -> Predictor:
    (exported := folder / "exported").mkdir()
    files = make_served_files(write_graph(exported, *graph), spec, image)
    shutil.rmtree(exported)
    for name, body in (files | {keys.SPEC_FILE: spec.model_dump_json().encode()}).items():
        (folder / name).write_bytes(body)
    return load_tested(folder, None)


LOGITS = X @ KERNEL
BOTH = np.stack([1 - sigmoid(LOGITS[:, 0]), sigmoid(LOGITS[:, 0])], 1)


@pytest.mark.parametrize(
    ("spec", "steps", "output", "expected"),
    [
        (spec_of(), [LINEAR], "logits", softmax(LOGITS)),
        (spec_of(), [LINEAR, "LogSoftmax"], "logits", softmax(LOGITS)),
        (spec_of(), [LINEAR, "Softmax"], "probabilities", softmax(LOGITS)),
        (spec_of(labels=TWO), [FIRST], "logits", BOTH),
        (spec_of(labels=TWO), [("MatMul", KERNEL[:, 0]), "Sigmoid"], "probabilities", BOTH),
        (spec_of(y=(3,), kind="multilabel"), [LINEAR], "logits", sigmoid(LOGITS)),
        (spec_of(y=(3,), kind="multilabel"), [LINEAR, "Sigmoid"], "probabilities", sigmoid(LOGITS)),
        (spec_of(y=(3,), kind="regression"), [LINEAR, "Sigmoid"], "any", sigmoid(LOGITS)),
        (spec_of(None, ()), [LINEAR], "logits", softmax(LOGITS)),
        (spec_of(None, ("value",), kind="regression"), [LINEAR], "any", LOGITS),
    ],
)
def test_the_outputs_name_says_what_its_numbers_are(tmp_path, spec, steps, output, expected) -> None:
    answers = predictor_of(tmp_path, spec, [1, 3], steps, output).predict(X)
    np.testing.assert_allclose(answers.values, expected, atol=1e-6)
    assert len(answers.labels) == expected.shape[1]


@pytest.mark.parametrize("reads", [False, True])
@pytest.mark.parametrize("order", [(0, 1, 2, 3), (0, 3, 1, 2)])
def test_each_pixel_has_a_class_wherever_the_graph_has_the_classes(tmp_path: Path, order: tuple, reads: bool) -> None:
    spec = spec_of(None if reads else (2, 5, 3), y=(2, 5))
    images = X.reshape(3, 2, 5, 3)
    predictor = predictor_of(tmp_path, spec, ["batch", 2, 5, 3], [LINEAR, ("Transpose", None, {"perm": order})])
    answers = predictor.predict(images)
    np.testing.assert_allclose(answers.values, softmax(images @ KERNEL), atol=1e-6)
    assert answers.to_documents()[0]["steps"] == np.array(ABC)[(images[0] @ KERNEL).argmax(-1)].tolist()
    assert (predictor.interface.shape, predictor.largest_tensor()) == ((2, 5, 3), 4 * 30)


def test_token_ids_are_whole_numbers_that_the_embedding_has(tmp_path: Path) -> None:
    graph = ["batch", 3], [("Gather", KERNEL)], "logits_classes_last", TensorProto.INT64
    predictor = predictor_of(tmp_path, spec_of(None), *graph)
    np.testing.assert_allclose(
        predictor.predict(np.array([[2, 0, 0]])).values[0], softmax(KERNEL[[2, 0, 0]]), atol=1e-6
    )
    for ids, message in (([0, 1.5, 2], "number 1 is 1.5: expected a whole"), ([0, 1, 3], "embedding has no row")):
        with pytest.raises(InputInvalid, match=f"row 1: .*{message}"):
            predictor.predict(np.array([[0, 0, 0], ids]))


def test_rows_are_encoded_by_the_tasks_columns(tmp_path: Path) -> None:
    columns = Columns(Number("p"), Number("q"), Number("r")).to_json()
    predictor_of(tmp_path, spec_of(input_spec=InputSpec(columns=columns)), [1, 3], [LINEAR])
    found = edgetrain.predict(tmp_path, [{"r": 3, "p": 1, "q": 2}])
    np.testing.assert_allclose(found.values[0], softmax(np.array([1, 2, 3]) @ KERNEL), atol=1e-6)


@pytest.mark.parametrize(
    ("spec", "graph", "message"),
    [
        (spec_of(), ([1, 3], [LINEAR], "linear"), "has the output linear: expected one named logits or probabilities"),
        (spec_of(), ([1, 3], [LINEAR, "Softmax", "Identity"]), "logits that come from a Softmax"),
        (spec_of(), ([1, 3], [LINEAR], "probabilities"), "are not from 0 to 1"),
        (spec_of(), ([1, 3], [LINEAR, "Sigmoid"], "probabilities"), "do not add up to 1"),
        (spec_of(), ([1, 3], [FIRST]), r"with \[1\] numbers: expected \[3\]"),
        (spec_of(y=(3,), kind="multilabel"), ([1, 3], [FIRST]), "expected 3, one for each"),
        (spec_of(), ([2, 3], [LINEAR]), "export it with one example"),
        (spec_of((3, 2)), ([1, 2, 3], [LINEAR]), r"expected a batch of examples \[3, 2\]"),
        (spec_of(None), ([1, "length", 3], [LINEAR]), "expected a fixed length"),
        (spec_of((3, 3), y=(3,)), ([1, 3, 3], [LINEAR]), "name the output logits_classes_last"),
        (spec_of(), ([1, 3], [("MatMul", KERNEL * np.nan)]), "no finite answer"),
        (spec_of(), ([1, 3], ["RandomNormalLike"]), r"export net.eval\(\)"),
        (spec_of(), ([1, 3], [("ArgMax", None, {"axis": 1})]), "as int64 .*: expected floats"),
        (spec_of(), ([1, 3], ["Unknown"]), "ONNX Runtime cannot load"),
    ],
)
def test_a_graph_that_could_be_misread_is_refused(tmp_path: Path, spec: TaskSpec, graph: tuple, message: str) -> None:
    with pytest.raises(ProgramInvalid, match=message):
        make_served_files(write_graph(tmp_path, *graph), spec)


def test_a_missing_part_or_another_format_is_refused(tmp_path: Path) -> None:
    file = write_graph(tmp_path, [1, 3], [LINEAR])
    for damage in ((tmp_path / "numbers").unlink, lambda: file.write_text("weights")):
        damage()
        with pytest.raises(ProgramInvalid, match="cannot be read"):
            make_served_files(file, spec_of())


def attached(folder: Path, typed: str):
    session = session_of(folder, [])
    manifest = find_model(session.federation, "toy")
    return attach_onnx(session.federation, manifest, open_exporter(session, manifest, typed), compare="/" in typed)


def test_a_simulations_result_and_folder_predict(tmp_path: Path) -> None:
    result = simulated(tmp_path, TRAINER + ONNX_EXPORT)
    by_file = Models(session_of(tmp_path, [])).predict(tmp_path / "toy.py", X)
    for found in (result.predict(X), edgetrain.predict(tmp_path / "run", X), by_file):
        np.testing.assert_allclose(found.values, softmax(ANSWERS), atol=1e-6)


def test_without_a_model_every_request_gets_the_remedy(tmp_path: Path) -> None:
    result = simulated(tmp_path, TRAINER)
    session = session_of(tmp_path, [])
    models = Models(session)
    remedy = r"give the trainer an export\(weights, folder\) that writes model.onnx"
    for request, error in (
        (lambda: result.predict(X), UsageError),
        (lambda: edgetrain.predict(tmp_path / "run", X), UsageError),
        (lambda: models.predict("toy", X), UsageError),
        (lambda: models.download("toy", tmp_path / "out", format="onnx"), UsageError),
        (lambda: models.promote(tmp_path / "toy.py"), ModelNotFound),
        (lambda: Catalogue(session.federation.models).usable("toy", 1), RequestRefused),
    ):
        with pytest.raises(error, match=remedy):
            request()
    with pytest.raises(InvalidRunInput, match=r"write model.onnx, and run `edgetrain models promote toy.py`"):
        check_combinations(Draft(RunInput(task="toy", promote=True), "deployment", spec_of()))


def test_an_attached_model_is_served_and_the_version_stays_as_it_was(tmp_path: Path, monkeypatch) -> None:
    simulated(tmp_path, TRAINER)
    (file := tmp_path / "toy.py").write_text(TRAINER + ONNX_EXPORT)
    models = Models(session := session_of(tmp_path, []))
    store = session.federation.models
    before = {key: store.get(key) for key in store.keys("models/")}
    with monkeypatch.context() as patch:
        patch.setattr(limits, "ONNX_BYTES", 10)
        with pytest.raises(UsageError, match="export a smaller model"):
            attached(tmp_path, str(file))
    whole = attached(tmp_path, str(file))
    assert {key: store.get(key) for key in before} == before

    file.write_text(TRAINER + ONNX_EXPORT.replace('weights["kernel"]', '-weights["kernel"]'))
    with pytest.raises(UsageError, match="of an earlier export, which answers differently"):
        attached(tmp_path, str(file))
    file.unlink()
    assert attached(tmp_path, "toy") == Catalogue(store).usable("toy", 1) == whole
    assert Catalogue(store).interface("toy", 1).labels == TWO

    registry = Registry(store, None, tmp_path)
    pool = load_pool(registry, 1, registry.read_version("toy", 1))
    (served,) = pool.run([lambda predictor: predictor.predict(X)], deadline=1e9)
    assert models.download("toy", tmp_path / "out").files == models.show("toy").files == whole.files
    on_device = OwnModel(tmp_path / "out", "toy").predict(X)[1]
    for found in (served, on_device, models.predict("toy", X)):
        np.testing.assert_allclose(found.values, softmax(ANSWERS), atol=1e-6)

    assert {entry.name for entry in select_device_files(whole)} == {
        keys.ONNX_FILE,
        keys.ONNX_SPEC_FILE,
        keys.SELF_TEST_FILE,
        keys.SPEC_FILE,
    }
    with pytest.raises(ReleaseRefused, match=r"models rollout FILE\.py 1"):
        select_device_files(find_model(session.federation, "toy", 1))

    assert models.verify("toy").intact
    store.put(next(entry.key for entry in whole.files if entry.name == keys.ONNX_FILE), b"other")
    assert [file.name for file in models.verify("toy").files if not file.intact] == [keys.ONNX_FILE]


PREDICTING = TRAINER.partition("def evaluate")[0] + 'def predict(weights, x):\n    return x @ weights["kernel"]\n'
FORGETFUL = ONNX_EXPORT.replace('weights["kernel"]', 'initial_weights()["kernel"]')
#: These answer the training data, but not the first of the four made-up examples, or none of them.
ONE_NAN = PREDICTING.replace("    return x @", "    x = x.copy()\n    x[: int(len(x) == 4)] = np.nan\n    return x @")
ALL_NAN = ONE_NAN.replace("int(len(x) == 4)", "4 * (len(x) == 4)")


@pytest.mark.parametrize(
    ("source", "refusal"),
    [
        (PREDICTING + ONNX_EXPORT, None),
        (PREDICTING.replace('["kernel"]\n', '["kernel"] + 7\n') + ONNX_EXPORT, None),
        (PREDICTING + FORGETFUL, "does not answer as predict does"),
        (PREDICTING.replace("return x @", "return x / 100 @") + ONNX_EXPORT, "scales its input as predict does"),
        (TRAINER + FORGETFUL, "the same answers whatever weights export gets"),
        (ONE_NAN + ONNX_EXPORT, None),
        (ONE_NAN + FORGETFUL, "does not answer as predict does"),
        (ALL_NAN + FORGETFUL, "the same answers whatever weights export gets"),
    ],
    ids=[
        *("equal", "other logits of the same probabilities", "forgets", "scales", "forgets without predict"),
        *("equal but for a NaN", "forgets, with a NaN", "forgets, with only NaN"),
    ],
)
def test_a_graph_is_attached_only_if_it_answers_as_its_trainer(tmp_path, source, refusal):
    simulated(tmp_path, source)
    session = session_of(tmp_path, [])
    manifest = find_model(session.federation, "toy")
    exporter = open_exporter(session, manifest, str(tmp_path / "toy.py"))
    if refusal is None:
        assert attach_onnx(session.federation, manifest, exporter, compare=True) != manifest
        return
    with pytest.raises(TaskInvalid, match=refusal):
        attach_onnx(session.federation, manifest, exporter, compare=True)
    assert session.federation.models.find(keys.model_file("toy", 1, keys.ONNX_SPEC_FILE)) is None
    with pytest.raises(UsageError, match="has failed its check"):
        edgetrain.predict(tmp_path / "run", X)


@pytest.mark.parametrize("sides", [[1, 3, 2, 4], ["batch", 2, 4, 3], [3, 2, 4], ["n", "c", "h", "w"]])
def test_a_graph_with_an_image_input_gets_the_scaled_centre_of_an_image(tmp_path, sides):
    image = ImageInput(size=(2, 4), resize=4, mean=(0.1, 0.2, 0.3), std=(0.5,))
    steps = [("Flatten", None, {"axis": 0}), ("MatMul", kernel := np.random.default_rng(0).normal(size=(24, 3)) / 5)]
    predictor = predictor_of(tmp_path, spec_of(None), sides, steps, image=image)
    pixels = np.random.default_rng(1).integers(256, size=(4, 8, 3), dtype=np.uint8)
    scaled = (pixels[1:3, 2:6] / 255 - image.mean) / 0.5
    arranged = scaled if sides[-1] == 3 else scaled.transpose(2, 0, 1)
    assert (predictor.interface.takes, predictor.interface.shape) == ("pictures", (2, 4, 3))
    np.testing.assert_allclose(predictor.predict([pixels]).values[0], softmax(arranged.ravel() @ kernel), atol=1e-6)
    assert predictor.predict([np.zeros((1, 4000, 3), np.uint8)]).values.shape == (1, 3)


def test_an_image_input_has_to_fit_its_graph(tmp_path):
    with pytest.raises(ProgramInvalid, match=r"such as \[1, 3, 8, 8\]"):
        predictor_of(tmp_path, spec_of(None), [1, 3, 2, 4], ["Flatten"], image=ImageInput(size=(8, 8)))
