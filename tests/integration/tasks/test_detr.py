"""The real DETR, from the Hugging Face hub."""

import hashlib
import os
from pathlib import Path

import pytest

from benchmarks.accuracy.pretrained import measure
from edgetrain import keys
from edgetrain.cli.demos.photographs import photograph
from edgetrain.errors import PackageMissing
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.inference.self_test import load_tested
from edgetrain.operating.setup import converted_detr
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr


@pytest.fixture(scope="module")
def model(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Convert the model into an empty folder. The weights come from the cache of the hub's client, if it has them."""
    folder = tmp_path_factory.mktemp("detr")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(converted_detr, "writable_folder", lambda _name: folder)
        try:
            converted_detr.detr_files(print)
        except PackageMissing as error:
            if "could not be downloaded" not in str(error):
                raise
            pytest.skip(str(error))
    return folder


def test_the_conversion_has_the_checksum_that_the_cache_expects(model):
    assert hashlib.sha256((model / keys.MODEL_FILE).read_bytes()).hexdigest() == detr.MODEL_SHA256


def test_it_passes_its_self_test_and_finds_a_cup_and_a_spoon(model):
    (model / keys.GOLDEN_FILE).write_bytes(objects.golden_image())
    detector = load_tested(model, detr.GOLDEN).detector
    found = detector.detect(read_image(photograph("coffee")).rgb)
    assert {"cup", "spoon"} <= {detector.spec.labels[detection.label] for detection in found}


def test_its_ap_on_cocos_validation_images(request):
    datasets = os.environ.get("EDGETRAIN_DATASETS")
    if not datasets or not (folder := Path(datasets, "tiny_coco_dataset", "tiny_coco")).is_dir():
        pytest.skip("EDGETRAIN_DATASETS does not name a folder with a clone of lizhogn/tiny_coco_dataset")
    assert measure(request.getfixturevalue("model"), folder, "val2017").ap >= 0.44
