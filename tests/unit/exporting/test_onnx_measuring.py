"""A trainer's `model.onnx` is measured as requests use it, and the finding stays with the version."""

from contextlib import chdir
from pathlib import Path

import numpy as np
import onnx
import pytest
from PIL import Image

import edgetrain
from edgetrain import keys
from edgetrain.clients.device.models import _failure
from edgetrain.cloud.registry import find_model
from edgetrain.contracts import Lineage
from edgetrain.errors import ProgramInvalid, TaskInvalid, UsageError
from edgetrain.exporting.exports import open_exporter
from edgetrain.exporting.onnx_records import measure_on_test_set, store_onnx_check
from edgetrain.models.evaluation.comparison import warn_about
from edgetrain.models.evaluation.onnx_checks import UNMEASURED, read_onnx_check
from edgetrain.models.inference.onnx_model import OnnxModel
from edgetrain.operating.versions.attaching import attach_onnx
from edgetrain.sdk.runs.evaluating import evaluate_versions
from edgetrain.server.api.models.catalogue import Catalogue
from tests.helpers.fakes.trainers import DETECTOR, session_of, write_dogs, write_graph
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

FIXED = """import numpy as np
from PIL import Image
from tests.helpers.fakes.trainers import write_graph
def train(weights, data):
    return weights
"""
#: It resizes in another way than requests do.
IMAGES = f"""{FIXED}labels = ["dark", "light"]
image_input = {{"size": 4, "mean": 0.5}}
def read(folder):
    files = sorted(folder.glob("*/*.png"))
    return [(np.ravel(Image.open(one).resize((4, 4), 0)) / 255 - 0.5, labels.index(one.parent.name)) for one in files]
def initial_weights():
    return {{"w": np.ones((48, 1)) * [-1, 1]}}
def predict(weights, data):
    yield np.array([x for x, _ in data]) @ weights["w"], [y for _, y in data]
def export(weights, folder):
    write_graph(folder, [1, 3, 4, 4], ["Flatten", ("MatMul", weights["w"])])
"""
WRONG = IMAGES.replace(', "mean": 0.5', "")
AGREES = "model.onnx is as good as the trainer on"
DIFFERS = "Warning: the served model.onnx differs from the trainer"


def write_images(folder: Path) -> Path:
    rng = np.random.default_rng(1)
    for client in ("north", "south"):
        for label, shade in (("dark", 118), ("light", 137)):
            (place := folder / "data" / client / label).mkdir(parents=True)
            for number in range(20):
                pixels = rng.normal(rng.normal(shade, 6), 20, (9, 13, 3))
                Image.fromarray(np.uint8(pixels)).save(place / f"{number}.png")
    return folder / "data"


def simulate(folder: Path, source: str, data, **options) -> tuple[edgetrain.Result, str]:
    (folder / "toy.py").write_text(source)
    options |= {"rounds": 1, "processes": 1, "say": (notes := []).append, "folder": folder / "run"}
    return edgetrain.simulate(folder / "toy.py", data=data, **options), " ".join(notes)


def attach_and_warn(folder: Path) -> str | None:
    session = session_of(folder, [])
    manifest = find_model(session.federation, "toy")
    catalogue = Catalogue(session.federation.models)
    whole = attach_onnx(
        session.federation, manifest, open_exporter(session, manifest, f"{folder}/toy.py"), compare=True
    )
    return warn_about(whole, None, catalogue.read_onnx_caveats(whole))


def evaluate(folder: Path, data: Path):
    return evaluate_versions(session_of(folder, []), folder / "toy.py", None, data, {})


def test_a_wrong_image_input_is_a_warning_everywhere(tmp_path):
    result, said = simulate(tmp_path, WRONG, data := write_images(tmp_path))
    (caveat,) = result.verdict.caveats
    assert caveat.startswith(f"{DIFFERS}: on the same 80 examples, its accuracy is 50.0 %")
    assert ("`image_input`" in caveat, caveat in said, DIFFERS in result.report) == (True, True, True)
    with chdir(tmp_path):
        on_files = edgetrain.evaluate("run", data / "north")
    assert f"{DIFFERS}: on the same 40 examples" in on_files.verdict.summary
    assert {name: one.examples for name, one in on_files.classes.items()} == {"dark": 20, "light": 20}
    for file in data.glob("north/dark/*"):
        file.unlink()
    for file in data.glob("north/light/*"):
        Image.new("RGB", (4, 4), "white").save(file)
    (only,) = evaluate(tmp_path, data / "north").verdict.caveats  # its one answer is right for the rest
    assert only.startswith("The test set lacks 1 of the 2 classes (dark)")
    assert "is not measured: all examples have one class" in evaluate(tmp_path, data / "north").notes[-1]
    Image.new("RGB", (4, 4)).save(data / "north/dark/black.png")
    assert AGREES in evaluate(tmp_path, data / "north").notes[-1]  # which does not withdraw the warning
    assert attach_and_warn(tmp_path) == caveat


def test_image_input_can_be_corrected_and_other_resizing_is_no_alarm(tmp_path):
    simulate(tmp_path, WRONG, data := write_images(tmp_path))
    (tmp_path / "run/data" / keys.dataset_pointer("toy")).unlink()  # as in a deployment
    (tmp_path / "toy.py").write_text(IMAGES)
    assert attach_and_warn(tmp_path).endswith(UNMEASURED)
    Image.new("RGB", (4, 4)).save(data / "south/dark/unread.jpg")
    assert f"{AGREES} 40 examples" in evaluate(tmp_path, data / "south").notes[-1]
    assert attach_and_warn(tmp_path) is None
    (data / "south/dark/deep").mkdir()
    Image.new("RGB", (4, 4)).save(data / "south/dark/deep/unread.png")
    assert "is not measured: read returns 40 items" in evaluate(tmp_path, data / "south").notes[-1]
    (tmp_path / "toy.py").write_text(IMAGES.replace("[-1, 1]", "[1, -1]"))
    with pytest.raises(UsageError, match="has changed since the version was trained"):
        evaluate(tmp_path, data / "north")


def test_a_read_with_its_own_split_is_measured_but_not_in_private(tmp_path):
    source = WRONG.replace("read(folder)", "read(folder, split)").replace('png"))', 'png"))[split == "test" :: 2]')
    result, said = simulate(tmp_path, source, write_images(tmp_path))
    assert f"{DIFFERS}: on the same 80 examples" in said
    federation = (session := session_of(tmp_path, notes := [])).federation
    private = find_model(federation, "toy").model_copy(update={"lineage": Lineage(epsilon=1.0)})
    exporter = open_exporter(session, private, f"{tmp_path}/toy.py")
    weights = result.weights
    assert measure_on_test_set(federation, private, exporter, lambda: exporter.export_onnx(weights), weights) is None
    assert "a private run publishes nothing else" in notes[-1]
    store_onnx_check(federation.models, private, read_onnx_check(private, federation.models.get))
    assert attach_and_warn(tmp_path).startswith(f"{DIFFERS}. Check")


def test_a_mean_in_pixels_is_refused(tmp_path):
    with pytest.raises(TaskInvalid, match=r"the mean 127\.5.*divide mean and std by 255"):
        simulate(tmp_path, IMAGES.replace('"mean": 0.5', '"mean": 127.5'), tmp_path)


ARRAYS = f"""{FIXED}labels, kind = ["a", "b"], KIND
def initial_weights():
    return {{"w": np.eye(2)}}
def export(weights, folder):
    write_graph(folder, [1, 2], [("MatMul", weights["w"] * FACTOR)])
"""
ITEMS = """def read(folder):
    return [(x, LABEL) for x in np.random.default_rng(0).normal(size=(200, 2))]
def predict(weights, data):
    x = np.array([x for x, _ in data])
    yield 1 / (1 + np.exp(-x)) if kind == "multilabel" else x, np.array([y for _, y in data])
"""


@pytest.mark.parametrize(
    ("kind", "label"), [("classification", "x.argmax()"), ("multilabel", "x > 0"), ("regression", "x")]
)
def test_the_items_of_read_are_sent_as_arrays_and_get_the_constant_answer(tmp_path, kind, label):
    source = (ARRAYS + ITEMS).replace("KIND", repr(kind)).replace("LABEL", label)
    result, said = simulate(tmp_path, source.replace("FACTOR", "1.001"), {"a": tmp_path, "b": tmp_path})
    assert AGREES in said
    assert result.verdict.assessment.baseline
    (tmp_path / "toy.py").write_text(source.replace("FACTOR", "-1"))
    assert attach_and_warn(tmp_path).startswith(DIFFERS)


def test_an_imported_table_measures_the_export_of_a_trainer_with_only_evaluate(tmp_path):
    source = ARRAYS.replace("KIND", '"classification"').replace("weights, data", "weights, x, y")
    source += (
        'example_shape = (2,)\ndef evaluate(weights, x, y):\n    return {"loss": 1, "accuracy": '
        "np.mean(x.argmax(1) == y)}\n"
    )
    rows = np.random.default_rng(0).normal(size=(400, 2)).tolist()
    (table := tmp_path / "rows.csv").write_text("p,q,label\n" + "".join(f"{p},{q},{'ab'[q > p]}\n" for p, q in rows))
    assert AGREES in simulate(tmp_path, source.replace("FACTOR", "1"), table, clients=2)[1]
    (tmp_path / "toy.py").write_text(source.replace("FACTOR", "-1"))
    assert "its accuracy is 0.0 %, and the trainer's 100.0 %" in attach_and_warn(tmp_path)


def test_a_detector_that_agrees_only_on_made_up_images_is_found(tmp_path):
    source = DETECTOR.replace("[rows(weights)] * len(x)", "[rows(weights)[: len(x) != 4]] * len(x)")
    assert AGREES in simulate(tmp_path, source, write_dogs(tmp_path / "data", "voc", missed=0), clients=2)[1]
    (tmp_path / "toy.py").write_text(
        source.replace("folder, rows(weights)", "folder, rows(weights) * [1, 1, 1, 1, 1, 0]")
    )
    assert "above the threshold is 0.0 %, and the trainer's 100.0 %" in attach_and_warn(tmp_path)


@pytest.mark.parametrize(
    ("ir", "opset", "end"), [(99, 17, r"supported IR version: \d+$"), (8, 99, r"till opset \d+\.$")]
)
def test_a_device_reports_which_version_its_onnx_runtime_supports(tmp_path, ir, opset, end):
    graph = onnx.load(file := write_graph(tmp_path, [1, 3], ["Relu"]))
    graph.ir_version = ir
    graph.opset_import[0].version = opset
    onnx.save(graph, file)
    with pytest.raises(ProgramInvalid, match=end) as raised:
        OnnxModel(file)
    assert _failure(1, 1, reason := str(raised.value)).reason == reason
    assert _failure(1, 1, "long " * 99 + reason).reason.endswith(reason[-80:])
