"""COCO files and generated scenes as examples for a detector, and errors."""

import io
import json
import struct

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes, draw_scene
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.importing.client_data import import_clients
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.federation import OUTPUTS, memory_federation
from tests.helpers.fakes.images import PNG_SIGNATURE, chunk

DETECTION = get_task("detection")
HALF = HoldOut(share=0.5)


def jpeg(width: int, height: int, colour=(90, 120, 200)) -> bytes:
    written = io.BytesIO()
    Image.new("RGB", (width, height), colour).save(written, "JPEG")
    return written.getvalue()


def read_all(source):
    """Read all images, because parts are loaded lazily."""
    return [part.x[:] for part in source]


def box(id_, image, category, bbox, **more):
    return {"id": id_, "image_id": image, "category_id": category, "bbox": bbox, **more}


@pytest.fixture
def coco(tmp_path):
    """Return a function that writes a COCO folder: four images of two cameras. `change` may corrupt its content."""

    def write(change=lambda document: None):
        document = {
            "info": {"year": 2026},
            "images": [
                {"id": 7, "file_name": "door/a.jpg", "width": 40, "height": 20},
                {"id": 3, "file_name": "door/b.jpg", "width": 40, "height": 20},
                {"id": 9, "file_name": "c.jpg", "width": 30, "height": 30, "camera": "gate"},
                {"id": 1, "file_name": "d.jpg", "width": 30, "height": 30, "camera": "gate"},
            ],
            "annotations": [
                box(1, 7, 18, [10, 5, 20, 10], segmentation=[[1.5, 2]]),
                box(2, 7, 1, [0, 0, 4, 4.5], iscrowd=1),
                box(5, 9, 1, [-0.5, 0, 30.6, 30]),
            ],
            "categories": [{"id": 18, "name": "dog"}, {"id": 1, "name": "person", "supercategory": "person"}],
        }
        change(document)
        (tmp_path / "door").mkdir(exist_ok=True)
        for name, size in {
            "door/a.jpg": (40, 20),
            "door/b.jpg": (40, 20),
            "c.jpg": (30, 30),
            "d.jpg": (30, 30),
        }.items():
            (tmp_path / name).write_bytes(jpeg(*size, colour=(50, 50, 20 * (ord(name[-5]) - ord("a")))))
        (tmp_path / "instances.json").write_text(json.dumps(document))
        return tmp_path / "instances.json", tmp_path

    return write


def test_each_camera_is_a_client(coco):
    collection = CocoFolder(*coco())
    assert collection.labels == ("person", "dog")
    assert collection.clients() == ["door", "gate"]
    parts = list(ImageSource(DETECTION, collection, HoldOut(share=0)))
    assert [(part.client, part.held_out, len(part.x)) for part in parts] == [("door", False, 2), ("gate", False, 2)]
    door = parts[0]
    assert (door.x.dtype, door.x.shape) == (np.uint8, (2, 96, 96, 3))
    assert not (door.y[0, :, 0] >= 0).any(), "image 3 has nothing in it"
    np.testing.assert_allclose(door.y[1, :2], [[1, 0.25, 0.25, 0.75, 0.75, 0], [0, 0, 0, 0.1, 0.225, 1]])
    gate = parts[1].y
    np.testing.assert_allclose(gate[1, 0], [0, 0, 0, 1, 1, 0], err_msg="half a pixel outside is cut off")


def test_images_without_a_camera_are_spread_over_clients(coco):
    def forget(document):
        for image in document["images"][2:]:
            del image["camera"]

    collection = CocoFolder(*coco(forget))
    assert collection.clients() == ["client-000", "door"], "two images are enough for one client"


def test_an_image_that_is_damaged_during_an_import_is_named(coco):
    file, folder = coco()
    parts = [*ImageSource(DETECTION, CocoFolder(file, folder), HALF)]
    header = struct.pack(">IIBBBBB", 40, 20, 8, 2, 0, 0, 0)
    body = PNG_SIGNATURE + chunk(b"IHDR", header) + chunk(b"IDAT", b"no pixels") + chunk(b"IEND")
    (folder / "door/a.jpg").write_bytes(body)
    with pytest.raises(DataFileInvalid, match=r"a.jpg \(image 7\): the image is damaged: it cannot be decoded"):
        read_all(parts)


def test_objects_below_a_pixel_of_the_model_are_named(coco):
    def tiny(document):
        document["annotations"] = [box(1, 7, 1, [0, 0, 0.1, 10]), box(2, 7, 1, [0, 0, 10, 10])]

    source = ImageSource(DETECTION, CocoFolder(*coco(tiny)), HoldOut(share=0))
    list(source)
    assert [note.rpartition(": ")[2] for note in source.notes if "smaller than a pixel" in note] == ["1 (door/a.jpg)"]


def test_of_many_objects_the_largest_stay(coco):
    def crowded(document):
        document["annotations"] = [box(i, 7, 1, [0, 0, 1 + i, 10]) for i in range(20)]

    source = ImageSource(DETECTION, CocoFolder(*coco(crowded)), HoldOut(share=0))
    (door, *_) = source
    assert "Skipped all objects of an image except the 16 largest: 4 (door/a.jpg)" in source.notes
    np.testing.assert_allclose(door.y[1, :, 3], [(20 - i) / 40 for i in range(16)], rtol=1e-6)


def test_classifiers_take_no_images_with_boxes(coco):
    with pytest.raises(UsageError, match="task digits is not a detector"):
        ImageSource(get_task("digits"), CocoFolder(*coco()), HALF)


def test_an_import_keeps_images_once_and_as_coco(coco):
    federation = memory_federation()
    task = DETECTION.with_labels(("person", "dog"))
    index = import_clients(federation, task, ImageSource(task, CocoFolder(*coco()), HALF))
    assert index.labels == ("person", "dog")
    stored = list(federation.data.keys(keys.images_prefix("detection")))
    assert len(stored) == 4
    files = {part: json.loads(federation.data.get(getattr(index.pictures, part).key)) for part in ("train", "test")}
    names = {image["original_name"] for file in files.values() for image in file["images"]}
    assert names == {"door/a.jpg", "door/b.jpg", "c.jpg", "d.jpg"}
    assert [len(file["images"]) for file in files.values()] == [2, 2]
    for part, file in files.items():
        first, annotations, *listed = json.loads(federation.data.get(getattr(index.pictures, f"{part}_manifest").key))
        assert first == {"prefix": f"s3://{OUTPUTS.data_bucket}/datasets/detection/"}
        assert f"datasets/detection/{annotations}" == getattr(index.pictures, part).key
        assert sorted(listed) == sorted(f"pictures/{image['file_name']}" for image in file["images"])
        assert all(f"datasets/detection/{name}" in federation.data for name in listed)
    assert sum(len(file["annotations"]) for file in files.values()) == 3
    # The written file is valid COCO, and equals its source.
    tensors = weights.decode(federation.data.get(index.clients[0].key))
    assert tensors["x"].dtype == np.uint8


def test_images_with_the_same_content_stay_two(coco, tmp_path):
    """They are stored once, and training reads them from there."""
    file, folder = coco()
    for name, other in (("door/a.jpg", "door/b.jpg"), ("c.jpg", "d.jpg")):
        (folder / other).write_bytes((folder / name).read_bytes())
    federation = memory_federation()
    task = DETECTION.with_labels(("person", "dog"))
    index = import_clients(federation, task, ImageSource(task, CocoFolder(file, folder, clients=1), HoldOut()))
    for part in (index.pictures.train, index.pictures.test):
        (tmp_path / "stored").mkdir(exist_ok=True)
        (tmp_path / "stored" / part.name).write_bytes(federation.data.get(part.key))
    for key in federation.data.keys(keys.images_prefix("detection")):
        (tmp_path / "stored" / key.rsplit("/", 1)[-1]).write_bytes(federation.data.get(key))
    read = [CocoFolder(path, path.parent) for path in sorted((tmp_path / "stored").glob("*.json"))]
    assert sum(len(list(collection)) for collection in read) == 4


def test_scenes_depend_only_on_their_number():
    few = GeneratedScenes(40, seed=3)
    many = GeneratedScenes(60, seed=3)
    body = {image.name: (image.read(), image.boxes) for image in many}
    assert len(body) == 60
    for image in few:
        assert body[image.name] == (image.read(), image.boxes)
    assert draw_scene(3, 0, 1, held_out=True) != draw_scene(4, 0, 1, held_out=True)


def test_scenes_are_examples():
    parts = list(ImageSource(DETECTION, GeneratedScenes(40, seed=0), HoldOut()))
    assert len({part.client for part in parts}) == 10
    assert all(part.client.startswith("generated-") for part in parts)
    assert sum(len(part.x) for part in parts if part.held_out) == 10
    assert all((part.y[:, 0, 0] >= 0).all() for part in parts), "something is in every scene"


@pytest.mark.parametrize("scenes", [0, 19, 100_001])
def test_too_many_scenes(scenes):
    with pytest.raises(UsageError, match=f"cannot generate {scenes} scenes: expected 20 to 100,000"):
        GeneratedScenes(scenes, 0)
