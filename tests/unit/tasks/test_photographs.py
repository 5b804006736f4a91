"""The detector for photographs: its backbone, its files, and what it learns from a real photograph."""

import io

import numpy as np
import pytest
from ai_edge_litert import schema_py_generated as schema
from ai_edge_litert.interpreter import Interpreter, OpResolverType
from PIL import Image

import edgetrain
from edgetrain import keys
from edgetrain.contracts import DetectorSpec, TensorSpec
from edgetrain.datasets.options import DataOptions
from edgetrain.inputs.images.decoding import resize
from edgetrain.models.runtime.frozen import measure
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.tasks import backbones
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.compiler.half_precision import CONVOLUTIONS, operator_of
from edgetrain.tasks.pretrained import mobilenet
from edgetrain.tasks.registry import get_task
from tools.coins import write_set

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize("wide", [False, True])
def test_the_backbone_computes_what_the_pretrained_detector_computes(wide):
    file = objects.pretrained_files()[keys.MODEL_FILE]
    side = objects.INPUT.height
    cat = resize(np.asarray(Image.open(io.BytesIO(objects.golden_image()))), side, side)[None].astype(np.float32)
    plain = OpResolverType.BUILTIN_WITHOUT_DEFAULT_DELEGATES
    original = Interpreter(
        model_content=file, experimental_preserve_all_tensors=True, experimental_op_resolver_type=plain
    )
    original.allocate_tensors()
    original.set_tensor(original.get_input_details()[0]["index"], cat / np.float32(127.5) - 1)
    original.invoke()
    model = schema.ModelT.InitFromPackedBuf(file, 0)
    kinds = (*CONVOLUTIONS, schema.BuiltinOperator.ADD)
    layers = [operator for operator in model.subgraphs[0].operators if operator_of(model, operator) in kinds]
    fine, middle, deeper, *coarse = (
        original.get_tensor(int(layers[number].outputs[0])) / deviation
        for number, deviation in (mobilenet.WIDE_OUTPUTS if wide else mobilenet.OUTPUTS).items()
    )
    maps = (mobilenet.network(side, wide=True) if wide else backbones.mobilenet(side))(cat)
    for found, wanted in zip(maps, (fine, np.concatenate([middle, deeper], -1), *coarse), strict=True):
        np.testing.assert_allclose(found, wanted, atol=2e-3)
        assert 0.5 < np.std(wanted) < 2


@pytest.fixture(scope="module")
def federated(tmp_path_factory):
    """Return the folder and the result of a short run with the default settings:
    three cameras with twelve images each.
    """
    folder = tmp_path_factory.mktemp("coins")
    task = get_task("detection")
    source = DataOptions(yolo=write_set(folder / "set"), clients=3).data(task, 0)
    return folder / "run", edgetrain.simulate(
        task, data=source, model="mobilenet", rounds=20, folder=folder / "run", processes=1
    )


def test_a_few_dozen_photographs_give_a_good_detector(federated):
    metrics = federated[1].run.model.metrics
    assert metrics["ap50"] > 0.9
    assert metrics["ap"] > 0.5
    assert metrics["constant_ap50"] < 0.2


def test_a_run_says_how_good_its_detector_is_and_shows_its_worst_images(federated):
    result = federated[1]
    quality = result.verdict.quality
    assert not result.verdict.is_poor
    assert quality.test.ap50 == pytest.approx(result.run.model.metrics["ap50"])
    assert (quality.chosen_on, quality.training.found_share > 0.8, bool(quality.test.classes)) == (
        "validation",
        True,
        True,
    )
    assert result.verdict.summary in result.report.replace("\u00a0", " ")
    assert 'aria-label="Validation image ' in result.report_with_examples


def test_a_run_has_the_tasks_defaults_and_small_updates_that_verify(federated):
    from edgetrain.storage.folder import FolderStore

    folder = federated[0]
    run = federated[1].run
    assert (run.input.strategy.name, run.client.mirror, run.client.shared_moments) == ("fedavgm", True, True)
    assert max(file.stat().st_size for file in folder.glob("runs/runs/*/rounds/*/updates/*")) < 1_000_000
    assert verify_run(FolderStore(folder / "runs"), FolderStore(folder / "models"), run.run_id).findings == ()


def test_the_published_file_is_small_loses_nothing_and_has_its_notice_and_threshold(federated):
    from edgetrain.contracts import EvaluatedRound, Manifest, TaskSpec
    from edgetrain.federated.weights import decode

    folder = federated[0]
    run = federated[1].run
    version = (folder / "models" / run.model.key).parent
    spec = TaskSpec.model_validate_json((version / keys.SPEC_FILE).read_bytes())
    (test,) = (decode(file.read_bytes()) for file in folder.glob("data/datasets/detection/*/test.safetensors"))
    assert (version / keys.MODEL_FILE).stat().st_size < 5_000_000
    assert measure(version, spec, test["x"], test["y"]).metrics["ap"] == pytest.approx(
        run.model.metrics["ap"], abs=1e-3
    )
    assert list(federated[1].weights) == [tensor.name for tensor in spec.weights]
    assert "MediaPipe Authors" in (version / keys.LICENSE_FILE).read_text()
    last = EvaluatedRound.model_validate_json((folder / "runs" / keys.evaluated_round(run.run_id, 20)).read_bytes())
    assert DetectorSpec.model_validate_json((version / keys.DETECTOR_FILE).read_bytes()).min_score == last.min_score
    manifest = Manifest.model_validate_json((version / keys.MANIFEST_FILE).read_bytes())
    assert last.min_score <= manifest.lineage.doubt_score == last.doubt_score
    before = EvaluatedRound.model_validate_json((folder / "runs" / keys.evaluated_round(run.run_id, 19)).read_bytes())
    assert before.min_score is None


def test_each_model_has_its_own_input_and_keeps_the_datas_classes_and_room():
    small = get_task("detection").with_labels(("a", "b")).with_objects(17)
    large = small.with_model("mobilenet")
    assert list(small.models()) == ["centrenet", "mobilenet", "mobilenet-large", "dinov2"]
    assert (small.x.shape, small.loss) == ((96, 96, 3), "centres")
    assert list(large.models()) == ["mobilenet", "centrenet", "mobilenet-large", "dinov2"]
    assert (large.x.shape, large.loss) == ((320, 320, 3), "regions")
    for task in (
        large,
        large.with_model("centrenet"),
        get_task("detection").with_labels(("a", "b")).with_shapes(large.x, large.y),
    ):
        assert (task.name, task.labels, task.y[0].shape) == ("detection", ("a", "b"), (32, 6))
    assert small.with_shapes(large.x, large.y).x == large.x


@pytest.mark.parametrize(("most", "room"), [(0, 16), (16, 16), (17, 32), (100, 128), (5000, 256)])
def test_the_room_for_objects_follows_the_data(most, room):
    assert Detection().with_objects(200).with_objects(most).y[0].shape == (room, 6)


def test_a_users_detector_keeps_its_network_and_its_own_room():
    class Mine(Detection):
        name = "mine"
        y = (TensorSpec(name="y", shape=(5, 6)),)

    assert (list(Mine().models()), Mine().model_for(is_generated=False)) == (["centrenet"], None)
    assert Mine().with_objects(40).y[0].shape == (5, 6)
