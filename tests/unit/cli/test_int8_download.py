"""`edgetrain models download --format int8`, and the folder that it writes."""

import csv
import io
import json

import pytest

import edgetrain
from edgetrain import keys
from edgetrain.cli.display import int8
from edgetrain.cloud.registry import describe_local_files
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.documents.models import DownloadDocument, Int8Document
from edgetrain.exporting import int8_download, int8_images
from edgetrain.importing.client_data import import_clients
from tests.helpers.cli.devices import cloud  # noqa: F401 (a fixture)
from tests.helpers.fakes import squares
from tests.helpers.fakes.devices import API

pytestmark = pytest.mark.tensorflow

WORDS = ("models", "download", "squares", "--format", "int8")


def publish(models, files=None, task="squares", **lineage):
    files = files or squares.files()
    entries = tuple(
        one.model_copy(update={"key": keys.model_file(task, 1, one.name)}) for one in describe_local_files(files)
    )
    for entry in entries:
        models.put(entry.key, files[entry.name])
    manifest = Manifest(task=task, version=1, created_at="2026-01-01", files=entries, metrics={}, lineage=lineage)
    models.put(keys.model_file(task, 1, keys.MANIFEST_FILE), manifest.model_dump_json().encode())


def with_splits(folder):
    for name, numbers in (("train", range(1, 13)), ("test", range(20, 26))):
        squares.write_images(folder / name, numbers, folder / f"{name}.json")
    return folder


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def index(federation, tmp_path):
    task = make_reader_task(TaskSpec.model_validate_json(squares.files()[keys.SPEC_FILE]))
    return import_clients(
        federation, task, open_folder(with_splits(tmp_path / "data"), FolderOptions(clients=3)).source(task)
    )


def test_it_is_calibrated_on_training_images_and_measured_on_the_test_set(edgetrain_, federation, index, monkeypatch):
    publish(federation.models, dataset_id=index.dataset_id)
    seen = []
    convert = int8_download.to_int8
    monkeypatch.setattr(int8_download, "to_int8", lambda network, x: convert(network, seen.extend(x) or x))
    monkeypatch.setattr(int8_images, "CALIBRATION", 8)
    done = DownloadDocument.model_validate(edgetrain_(*WORDS, "--json").document)
    training = {squares.make_image(number)[0].tobytes() for number in range(1, 13)}
    assert len({image.tobytes() for image in seen} & training) == done.int8.calibration_pictures == 8
    assert (done.int8.test_pictures, done.int8.metrics["ap50"], done.int8.float_metrics["ap50"]) == (6, 1, 1)
    assert keys.LICENSE_FILE in {entry.name for entry in done.files}
    printed = edgetrain_(*WORDS)
    assert "squares version 1 is in models/squares/1-int8" in printed.stdout
    assert ["int8", "1.000", f"{done.int8.metrics['ap']:.3f}"] in [line.split() for line in printed.stdout.splitlines()]
    assert "no accelerator was tried" in printed.stderr
    (row,) = csv.DictReader(io.StringIO(edgetrain_("predict", "models/squares/1-int8", "data/test/21.png").stdout))
    detector = edgetrain.LocalDetector("models/squares/1-int8")
    assert [one.label for one in detector.detect("data/test/21.png")] == [row["prediction"]] == ["green"]


def test_the_current_data_replace_those_that_are_gone(edgetrain_, federation, index):
    publish(federation.models, dataset_id="gone")
    assert edgetrain_(*WORDS, "--json").document["int8"]["calibration_pictures"] == 12


@pytest.mark.parametrize(
    ("write", "counts"),
    [
        (with_splits, (12, 6)),
        (lambda folder: squares.write_images(folder, range(1, 10), folder / "annotations.json"), (5, 4)),
        (lambda folder: squares.write_images(folder, range(1, 4)), (3, 0)),
    ],
)
def test_images_that_are_not_in_the_cloud(edgetrain_, federation, tmp_path, write, counts):
    publish(federation.models, dataset_id="at-sites")
    assert "the cloud has no images of version 1 of task squares" in edgetrain_(*WORDS).sentence
    assert not (tmp_path / "models").exists()
    words = (*WORDS, "--pictures", str(write(tmp_path / "own")))
    result = edgetrain_(*words, "--json").document["int8"]
    assert (result["calibration_pictures"], result["test_pictures"]) == counts
    assert result["metrics"].get("ap50") == (1 if counts[1] else None)
    assert ("AP was not measured" in edgetrain_(*words).stderr) == (not counts[1])


def test_a_version_that_protects_single_examples_is_not_calibrated_on_them(edgetrain_, federation, index):
    publish(federation.models, dataset_id=index.dataset_id, example_uses={})
    assert "its epsilon would not cover a calibration" in edgetrain_(*WORDS).sentence


def test_refusals(edgetrain_, federation, index, tmp_path):
    publish(federation.models, dataset_id=index.dataset_id, epsilon=2.0)
    assert "its epsilon would not cover a calibration" in edgetrain_(*WORDS).sentence
    assert edgetrain_(*WORDS, "--pictures", "data").code == 0
    assert "images are for calibrating the format int8" in edgetrain_(*WORDS[:3], "--pictures", "data").sentence
    assert "nowhere does not exist" in edgetrain_(*WORDS, "--pictures", "nowhere").sentence
    (tmp_path / "bad").mkdir()
    assert "bad has no images" in edgetrain_(*WORDS, "--pictures", "bad").sentence
    (tmp_path / "bad" / "a.jpg").write_bytes(b"no picture")
    assert "a.jpg" in edgetrain_(*WORDS, "--pictures", "bad").sentence
    assert "has no models of single clients" in edgetrain_(*WORDS, "--client", "a").sentence
    publish(federation.models, task="objects")
    assert "version 1 of task objects is pretrained" in edgetrain_("models", "download", "objects", *WORDS[3:]).sentence
    publish(federation.models, {keys.MODEL_FILE: b"a classifier"})
    assert "int8 is for detectors" in edgetrain_(*WORDS).sentence


@pytest.mark.parametrize(("ap", "warning"), [(0.481, None), (0.469, "int8 loses 3.1 points of AP, more than 2")])
def test_a_large_loss_is_pointed_out(capsys, ap, warning):
    metrics = {"metrics": {"ap50": 0.9, "ap": ap}, "float_metrics": {"ap50": 0.9, "ap": 0.5}}
    int8.show(Int8Document(calibration_pictures=9, test_pictures=9, **metrics))
    notes = " ".join(capsys.readouterr().err.split())
    assert warning in notes if warning else "loses" not in notes


def test_a_device_runs_the_folder_in_place_of_the_roll_out(edgetrain_, cloud, tmp_path):  # noqa: F811
    publish(cloud.versions)
    assert edgetrain_(*WORDS, "--pictures", str(with_splits(tmp_path / "data")), "--out", "small").code == 0
    edgetrain_("device", "enrol", "--api", API, "--code", cloud.code())
    cloud.rollouts.roll_out(cloud.publish(2, task="squares"), 100)
    words = ("device", "run", "--once", "--task", "squares", "--camera", "data/test/21.png")
    ran = edgetrain_(*words, "--model", "small")
    (line,) = [json.loads(line) for line in ran.stdout.splitlines() if "_aws" not in line]
    assert (line["version"], [one["label"] for one in line["objects"]]) == (1, ["green"])
    assert ran.stderr.count("version 2 is rolled out, but --model keeps version 1 running") == 1
    assert "version 2 runs" in edgetrain_(*words).stderr
    assert "expected --task squares" in edgetrain_("device", "run", "--model", "small").sentence
    assert "has no manifest.json" in edgetrain_(*words, "--model", "data").sentence
    assert "add --model DIR" in edgetrain_(*words, "--delegate", "libnone.so").sentence
    missing = edgetrain_(*words, "--model", "small", "--delegate", "libnone.so")
    assert "the delegate libnone.so cannot be loaded" in missing.sentence
    test = json.loads((file := tmp_path / "small" / keys.SELF_TEST_FILE).read_text())
    file.write_text(json.dumps(test | {"answer": [-number for number in test["answer"]]}))
    assert "the self-test failed" in edgetrain_(*words, "--model", "small").sentence


def test_a_saved_detector_gets_a_folder_next_to_it(edgetrain_, federation, tmp_path):
    publish(federation.models, dataset_id="at-sites")
    edgetrain_("models", "download", "squares", "--out", "kept")
    before = (tmp_path / "kept" / keys.MODEL_FILE).read_bytes()
    assert "a saved model has no images" in edgetrain_("models", "download", "kept", "--format", "int8").sentence
    done = edgetrain.export("kept", format="int8", images=with_splits(tmp_path / "own"), progress=False)
    assert (done.folder, done.int8.metrics["ap50"]) == (str(tmp_path / "kept-int8"), 1)
    assert [one.label for one in edgetrain.LocalDetector("kept-int8").detect("own/test/21.png")] == ["green"]
    assert (tmp_path / "kept" / keys.MODEL_FILE).read_bytes() == before
