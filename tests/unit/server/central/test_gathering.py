"""Add accepted feedback to a detector's training data."""

import hashlib
import io
import json
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys
from edgetrain.contracts import SOURCES, DataIndex, DatasetPointer, Feedback
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.synthetic.scenes import GeneratedScenes, draw_scene
from edgetrain.errors import InvalidRunInput
from edgetrain.importing.client_data import import_clients
from edgetrain.server.central.held_out_feedback import find_held_out
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.federation import memory_federation

DETECTION = get_task("detection")


@pytest.fixture
def detection(central):
    """Return the stores with twenty additional scenes."""
    federation = memory_federation()
    import_clients(federation, DETECTION, ImageSource(DETECTION, GeneratedScenes(20, 0), HoldOut()))
    for key, bodies in federation.data.objects.items():
        central.stores.data.put(key, bodies[0])
    return central


def accept(central, number, objects=((3, 0.1, 0.2, 0.5, 0.6),), body=None, at="2026-01-01"):
    body = body or draw_scene(9, 0, number, held_out=False)[0]
    feedback_id = f"f{len(central.feedback.rows)}"
    central.feedback.images[feedback_id] = body
    central.feedback.rows.append(
        Feedback(
            id=feedback_id,
            task="detection",
            picture_key=keys.feedback_image("detection", feedback_id, "jpg"),
            sha256=hashlib.sha256(body).hexdigest(),
            width=192,
            height=192,
            objects=objects,
            labels=(*DETECTION.labels, "unicorn"),
            model_version=1,
            source="device:porch",
            status="ACCEPTED",
            created_at="2026-01-01",
            reviewed_at=at,
        )
    )
    return body


def current(central) -> DataIndex:
    pointer = DatasetPointer.model_validate_json(central.stores.data.get(keys.dataset_pointer("detection")))
    return DataIndex.model_validate_json(central.stores.data.get(pointer.index_key))


def trained_on(central) -> dict:
    return json.loads(central.stores.data.get(current(central).pictures.train.key))


def test_what_was_accepted_is_trained_on(detection, tmp_path):
    before = current(detection)
    bodies = [accept(detection, number) for number in range(3)]
    started = detection.start(task="detection", min_feedback=3)
    after = current(detection)
    assert started.is_due
    assert after.dataset_id != before.dataset_id
    assert (after.clients, after.test, after.pictures.test) == (before.clients, before.test, before.pictures.test)
    document = trained_on(detection)
    added = [image for image in document["images"] if "feedback" in image]
    assert [image["feedback"] for image in added] == ["f0", "f1", "f2"]
    uri = started.job["InputDataConfig"][0]["DataSource"]["S3DataSource"]["S3Uri"]
    _, annotations, *images = json.loads(detection.stores.data.get(uri.removeprefix("s3://d/")))
    assert f"datasets/detection/{annotations}" == after.pictures.train.key
    # The whole data set can be read as COCO.
    for name in images:
        file = tmp_path / name
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(detection.stores.data.get(f"datasets/detection/{name}"))
    (tmp_path / "instances.json").write_text(json.dumps(document))
    read = {one.id: one for one in CocoFolder(tmp_path / "instances.json", tmp_path / "pictures")}
    assert len(read) == 10 + 3
    (box,) = read[added[0]["id"]].boxes
    assert (box.label, box.xmin, box.width) == (3, pytest.approx(19.2), pytest.approx(76.8))
    assert read[added[0]["id"]].read() == bodies[0]


def test_too_little_news_is_no_training(detection):
    accept(detection, 0)
    before = current(detection)
    started = detection.start(task="detection", min_feedback=2)
    assert (started.is_due, started.job) == (False, None)
    assert current(detection) == before


def test_what_was_learned_once_is_no_news(detection):
    accept(detection, 0)
    assert detection.start("first", task="detection", min_feedback=1).is_due
    assert not detection.start("second", task="detection", min_feedback=1).is_due
    accept(detection, 1)
    assert detection.start("third", task="detection", min_feedback=1).is_due
    assert len(trained_on(detection)["images"]) == 10 + 2


def test_a_repeated_request_continues_with_the_same_data(detection):
    accept(detection, 0)
    first = detection.start(task="detection", min_feedback=1)
    assert detection.start(task="detection", min_feedback=1) == first
    # The previous attempt ended before it wrote the training's record.
    del detection.stores.runs.objects[keys.training_file("first", keys.TRAINING_FILE)]
    assert detection.start(task="detection", min_feedback=1) == first


def test_of_two_decisions_the_later_one_counts_and_nothing_is_nothing(detection):
    body = accept(detection, 0, at="2026-01-02", objects=())
    accept(detection, 0, at="2026-01-01", body=body)
    detection.start(task="detection", min_feedback=1)
    document = trained_on(detection)
    (image,) = [image for image in document["images"] if "feedback" in image]
    assert image["feedback"] == "f0"
    assert not [annotation for annotation in document["annotations"] if annotation["image_id"] == image["id"]]


def resave(body, side, quality):
    file = io.BytesIO()
    Image.open(io.BytesIO(body)).resize((side, side)).save(file, "JPEG", quality=quality)
    return file.getvalue()


@pytest.mark.parametrize("encoding", [None, (192, 92), (144, 70), (400, 80)], ids=str)
def test_feedback_on_a_test_image_is_not_trained_on(detection, encoding):
    data = detection.stores.data
    name = json.loads(data.get(current(detection).pictures.test.key))["images"][0]["file_name"]
    body = data.get(keys.images_prefix("detection") + name)
    accept(detection, 0, body=body if encoding is None else resave(body, *encoding))
    accept(detection, 1)
    detection.start(task="detection", min_feedback=1)
    assert [image["feedback"] for image in trained_on(detection)["images"] if "feedback" in image] == ["f1"]
    assert current(detection).source["feedback"]["held_out"] == 1


@pytest.mark.parametrize("has_sources", [True, False])
def test_another_frame_of_a_test_clip_is_held_out_if_the_import_has_sources(has_sources):
    def film(clip, step):
        blocks = np.random.default_rng(clip).integers(30, 200, (6, 6, 3), np.uint8)
        scene = Image.fromarray(blocks).resize((80, 80), Image.Resampling.BICUBIC)
        scene.crop((2 * step, step, 2 * step + 64, step + 64)).save(file := io.BytesIO(), "JPEG")
        return file.getvalue()

    data = memory_federation().data
    images = [{"file_name": f"{clip}.jpg", **({SOURCES: clip} if has_sources else {})} for clip in range(20)]
    for clip, image in enumerate(images):
        data.put(keys.images_prefix("detection") + image["file_name"], film(clip, 0))
    sent = [SimpleNamespace(task="detection", sha256=clip) for clip in (3, 8, 30, 31)]
    assert find_held_out(data, images, sent, lambda one: film(one.sha256, 1)) == ({3, 8} if has_sources else set())


def test_an_image_of_the_data_is_corrected_and_unknown_classes_are_left_out(detection):
    known = trained_on(detection)["images"][0]
    body = detection.stores.data.get(f"datasets/detection/pictures/{known['file_name']}")
    accept(detection, 0, body=body, objects=((10, 0.1, 0.1, 0.2, 0.2), (1, 0.5, 0.5, 0.9, 0.9)))
    detection.start(task="detection", min_feedback=1)
    document = trained_on(detection)
    (image,) = [image for image in document["images"] if image["file_name"] == known["file_name"]]
    assert image["id"] != known["id"]
    assert [
        annotation["category_id"] for annotation in document["annotations"] if annotation["image_id"] == image["id"]
    ] == [2]


def test_classifiers_have_no_images_for_feedback(central):
    with pytest.raises(InvalidRunInput, match="task 'digits' has no image data"):
        central.start(min_feedback=1)


def test_an_imported_image_is_recognised_although_its_feedback_has_lost_the_metadata(detection):
    images = current(detection).pictures
    tested, trained = (
        json.loads(detection.stores.data.get(file.key))["images"][0] for file in (images.test, images.train)
    )
    rows = detection.feedback.rows
    for number, image in enumerate((tested, trained)):
        accept(detection, number)
        rows[-1] = rows[-1].model_copy(update={"sent_sha256": image["file_name"].partition(".")[0]})
    detection.start(task="detection", min_feedback=1)
    after = trained_on(detection)["images"]
    assert len(after) == 10
    assert [image["file_name"] for image in after if "feedback" in image] == [trained["file_name"]]
