"""Annotations with extreme numbers or sizes are read without a warning, or refused before the work."""

import json

import pytest

from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.voc import VocFolder
from edgetrain.datasets.boxes.yolo import YoloFolder
from edgetrain.errors import DataFileInvalid
from tests.helpers.fakes.box_sets import YOLO, write_files
from tests.helpers.fakes.images import jpeg

pytestmark = pytest.mark.filterwarnings("error")


def read_coco(folder, box, width=40):
    document = {
        "categories": [{"id": 1, "name": "cat"}],
        "images": [{"id": 1, "file_name": "a.jpg", "width": width, "height": 30}],
        "annotations": [
            {"id": number, "image_id": 1, "category_id": 1, "bbox": one, "area": 100}
            for number, one in enumerate([[20, 20, 10, 10], box])
        ],
    }
    write_files(folder, {"a.json": json.dumps(document), "a.jpg": jpeg(40, 30)})
    return CocoFolder(folder / "a.json")


def test_a_huge_box_is_cut_to_its_image(tmp_path):
    [image] = read_coco(tmp_path, [2, 3, 1.7e308, 1.7e308])
    assert {(box.xmin, box.ymin, box.width, box.height) for box in image.boxes} == {(20, 20, 10, 10), (2, 3, 38, 27)}


def test_an_image_with_a_huge_width_is_skipped_for_its_shape(tmp_path):
    folder = read_coco(tmp_path, [2, 3, 10, 10], width="9" * 400)
    assert not [*folder]
    assert any("whose shape differs" in note for note in folder.notes)


REFUSED = {
    "more than 100 levels of elements": (VocFolder, {"a.xml": "<a>" * 101}),
    "is binary: expected text": (VocFolder, {"a.xml": b"\xe9\0\0\xff"}),
    "line 1: it has more than 1,000,000 characters": (YoloFolder, {"a.txt": "0 " * 500_001}),
    "is too long for a description": (YoloFolder, {"data.yaml": "names: [" + "a," * 500_000}),
    "it has more than 100 levels": (YoloFolder, {"data.yaml": "names: " + "[" * 101 + "]" * 101}),
    "the YAML is invalid": (YoloFolder, {"data.yaml": 'names: ["\\U99999999"]'}),
    "YAML is invalid": (YoloFolder, {"data.yaml": 'names: ["\\U00110000"]'}),
}


@pytest.mark.parametrize("reason", REFUSED)
def test_a_file_is_refused_with_the_reason(tmp_path, reason):
    read, files = REFUSED[reason]
    write_files(tmp_path, {"a.jpg": None, "a.txt": YOLO, "data.yaml": "names: [cat, dog]", **files})
    with pytest.raises(DataFileInvalid, match=reason):
        read(tmp_path)
