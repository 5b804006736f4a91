"""Annotations in another format than the option's are refused with the format's name and the remedy."""

import json

import pytest

from edgetrain.datasets.boxes.formats import COCO, format_of_file
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.box_sets import YOLO, coco, voc, write_files

#: The option that reads a format, or its name -> a file, its content, and a part of the message.
FORMATS = {
    "coco": ("train.json", coco("a.jpg"), "COCO format: use --coco"),
    "voc": ("a.xml", voc(), "Pascal VOC format: use --voc"),
    "yolo": ("a.txt", YOLO, "YOLO format: use --yolo"),
    "labelme": ("a.json", '{"version": "5.0", "shapes": [], "imagePath": "a.jpg"}', "labelme2coco"),
    "CVAT": ("annotations.xml", '<annotations><image name="a.jpg"/></annotations>', "CVAT's own XML format: export"),
    "CreateML": ("train.json", '[{"image": "a.jpg", "annotations": [{"coordinates": {}}]}]', "CreateML format: conv"),
    "Label Studio": ("p.json", '[{"annotations": [{"completed_by": 1}]}]', "Label Studio's own format: export"),
    "TFRecord": ("train.tfrecord", b"\x01\x00", "TFRecord format: convert"),
    "Open Images": ("boxes.csv", "ImageID,Source,LabelName,Confidence,XMin,XMax,YMin,YMax\n", "of Open Images"),
    "TensorFlow": ("a.csv", "filename,class,xmin,ymin,xmax,ymax\n".encode("utf-16"), "TensorFlow's CSV format"),
    "KITTI": ("a.txt", "Car 0.00 0 -1.58 587.01 173.33 614.12 200.12 1.65 1.67 3.64 -0.65 1.71 46.70 -1.59", "KITTI"),
    "an archive": ("set.zip", b"PK", "an archive: unpack it"),
}
OPTIONS = ("coco", "voc", "yolo", "images")


@pytest.mark.parametrize(("option", "name"), [(o, name) for o in OPTIONS for name in FORMATS if o != name])
def test_another_format_is_named(tmp_path, option, name):
    file, content, sentence = FORMATS[name]
    write_files(tmp_path, {file: content, "a.jpg": None})
    for path in (tmp_path,) if option == "images" else (tmp_path, tmp_path / file):
        with pytest.raises(UsageError, match=sentence):
            DataOptions(**{option: path}).data(get_task("detection"), 0)


def test_no_classifier_is_generated_for_a_detectors_data(tmp_path, monkeypatch):
    monkeypatch.chdir(write_files(tmp_path, {"set/train/images/a.jpg": None, "set/train/labels/a.txt": YOLO}))
    with (
        pytest.raises(UsageError, match="use --yolo"),
        open_or_generate_task("pets", DataOptions(images=tmp_path / "set")),
    ):
        pass
    assert not (tmp_path / "pets.py").exists()


def test_a_coco_file_may_begin_with_very_many_categories(tmp_path):
    categories = [{"id": number, "name": "x" * 100} for number in range(1000)]
    (file := tmp_path / "a.json").write_text(json.dumps({"categories": categories, "images": []}))
    assert format_of_file(file) is COCO
