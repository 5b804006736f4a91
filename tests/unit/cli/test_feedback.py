"""`edgetrain feedback`: list corrections, and review them."""

import hashlib
import json
from pathlib import Path

import numpy as np
import pytest
from jsonschema import validate
from PIL import Image

import edgetrain.operating.feedback
from edgetrain import keys
from edgetrain.cli import cloud
from edgetrain.errors import ObjectsInvalid, UsageError
from edgetrain.server.state.central.feedback import FeedbackStore
from tests.helpers.fakes.feedback import FakeFeedback, waiting_feedback
from tests.helpers.fakes.images import gradient, jpeg

REFERENCE = Path(__file__).parents[3] / "docs" / "reference"
CAT = (1, 0.1, 0.2, 0.5, 0.75)


@pytest.fixture
def store(monkeypatch, federation, tmp_path) -> FeedbackStore:
    """Return the feedback store in the cloud of the data directory, with two pending cats. The older one is `b`."""
    monkeypatch.chdir(tmp_path)
    made = FakeFeedback().store
    monkeypatch.setattr(edgetrain.operating.feedback, "connect_feedback", lambda _connection: made)
    for name, sent in (("a", "2026-01-03"), ("b", "2026-01-02")):
        body = jpeg(400, 300)
        sha256 = hashlib.sha256(body).hexdigest()
        made.add(waiting_feedback(name, sha256=sha256, created_at=sent), body, media_type="image/jpeg")
    return made


def check(document, name):
    validate(document, json.loads((REFERENCE / f"{name}.schema.json").read_text()))


def test_what_waits_is_listed_oldest_first(edgetrain_, store):
    document = edgetrain_("feedback", "list", "--json").document
    check(document, "feedback")
    assert [item["id"] for item in document["feedback"]] == ["b", "a"]
    assert document["feedback"][0]["objects"][0]["label"] == "cat"
    assert edgetrain_("feedback", "list").stdout.splitlines()[1].split() == [
        "b",
        "pending",
        "2026-01-02",
        "person",
        "cat",
        "objects",
    ]
    assert "There is no accepted feedback" in edgetrain_("feedback", "list", "--status", "accepted").stderr
    assert (
        "There is no feedback for task digits"
        in edgetrain_("feedback", "list", "--task", "digits", "--status", "all").stderr
    )


def test_feedback_of_any_task_is_found_without_its_name(edgetrain_, store, federation):
    federation.models.put(f"{keys.models_prefix()}coco/1/manifest.json", b"{}")
    body = jpeg(40, 30)
    for name in "cd":
        row = waiting_feedback(name, task="coco", sha256=hashlib.sha256(body).hexdigest(), created_at="2026-01-02T12")
        store.add(row, body, media_type="image/jpeg")

    def list_ids(*options):
        return [item["id"] for item in edgetrain_("feedback", "list", "--json", *options).document["feedback"]]

    assert (list_ids(), list_ids("--task", "objects")) == (["b", "c", "d", "a"], ["b", "a"])
    assert edgetrain_("feedback", "show", "c", "--json").document["feedback"]["task"] == "coco"
    assert "no feedback 'c' of task objects" in edgetrain_("feedback", "reject", "c", "--task", "objects").sentence
    assert edgetrain_("feedback", "accept", "c", "a").stdout == "c is accepted: cat\na is accepted: cat\n"
    assert edgetrain_("feedback", "reject", "d").stdout == "d is rejected: cat\n"
    assert edgetrain_("feedback", "delete", "c").stdout == "c is deleted: cat\n"
    assert "no feedback 'c' of any task" in edgetrain_("feedback", "show", "c").sentence


def test_deleted_feedback_leaves_no_version_of_its_image(edgetrain_, store):
    image = store.get("objects", "a").picture_key
    store._data.put(image, b"a second version")
    assert edgetrain_("feedback", "delete", "a").stdout == "a is deleted: cat\n"
    assert [one.key for one in store._data.versions("")] == [store.get("objects", "b").picture_key]
    assert "there is no feedback 'a'" in edgetrain_("feedback", "delete", "a").sentence


def test_show_draws_the_boxes(edgetrain_, store, tmp_path):
    outcome = edgetrain_("feedback", "show", "a", "--json")
    check(outcome.document, "feedback_shown")
    drawn = Image.open(tmp_path / "feedback" / "a.jpg")
    assert outcome.document["out"] == str(tmp_path / "feedback" / "a.jpg")
    assert drawn.size == (400, 300)
    plain = gradient(400, 300)
    assert drawn.getpixel((39, 150)) != plain.getpixel((39, 150)), "the left edge of the box"
    assert max(abs(a - b) for a, b in zip(drawn.getpixel((300, 150)), plain.getpixel((300, 150)), strict=True)) < 12
    table = edgetrain_("feedback", "show", "a", "--out", "x.png").stdout
    assert table.splitlines()[-1].split() == ["cat", "0.100", "0.200", "0.500", "0.750"]
    assert Image.open("x.png").format == "PNG"


def test_several_are_decided_at_once(edgetrain_, store):
    outcome = edgetrain_("feedback", "reject", "a", "b", "a", "--json")
    check(outcome.document, "feedback")
    assert [(item["id"], item["status"]) for item in outcome.document["feedback"]] == [
        ("a", "REJECTED"),
        ("b", "REJECTED"),
    ]
    assert edgetrain_("feedback", "reject", "a").stdout == "a is rejected: cat\n", "the same again changes nothing"
    refused = edgetrain_("feedback", "accept", "a")
    assert (refused.code, "a was rejected at" in refused.sentence) == (2, True)


def test_decisions_before_an_invalid_one_remain_and_are_reported(edgetrain_, store):
    outcome = edgetrain_("feedback", "accept", "b", "c", "a")
    assert (outcome.code, outcome.stdout) == (2, "b is accepted: cat\n")
    assert "there is no feedback 'c'" in outcome.sentence
    assert [row.id for row in store.accepted("objects")] == ["b"]


@pytest.mark.parametrize("kind", [0, 0.0, "0", "person", "Person"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_reviewers_boxes(edgetrain_, store, kind, encoding):
    Path("boxes.json").write_text(json.dumps([[kind, 0, 0, 1, 1]]), encoding=encoding)
    assert edgetrain_("feedback", "accept", "a", "--boxes", "boxes.json").stdout == "a is accepted: person\n"
    assert store.get("objects", "a").objects == ((0, 0.0, 0.0, 1.0, 1.0),)


@pytest.mark.parametrize(
    ("boxes", "message"),
    [
        (None, "cannot be read"),
        ("{", "boxes.json is not JSON: line 1, column 2: Expecting property name"),
        ('{"a": 1}', "objects is not a list"),
        ('[["dog", 0, 0, 1, 1]]', "'dog' is not a label: expected one of person, cat"),
        ("[[0, NaN, 0, 1, 1]]", "boxes.json is not JSON: NaN is not a valid number in JSON"),
        ("[[0, 0, 0, 640, 480]]", "expected fractions of its width and height"),
    ],
)
def test_boxes_that_cannot_be(edgetrain_, store, boxes, message):
    if boxes is not None:
        Path("boxes.json").write_text(boxes)
    outcome = edgetrain_("feedback", "accept", "a", "--boxes", "boxes.json")
    assert (outcome.code, message in outcome.sentence) == (2, True), outcome.sentence
    assert store.get("objects", "a").status == "PENDING"


def test_boxes_are_of_one_image(edgetrain_, store):
    outcome = edgetrain_("feedback", "accept", "a", "b", "--boxes", "boxes.json")
    assert (outcome.code, "expected one ID, not 2" in outcome.sentence) == (2, True)


@pytest.mark.parametrize("boxes", [[("cat", 0, 0, 0.5, np.float32(1))], np.array([[1, 0, 0, 0.5, 1]])])
def test_the_same_from_python(store, tmp_path, boxes):
    feedback = cloud.deployment("local", tmp_path / "cloud", None).feedback
    assert feedback.show("a").image == jpeg(400, 300)
    with pytest.raises(ObjectsInvalid, match="outside the image"):
        feedback.accept("a", boxes=[("cat", 0, 0, 200, 100)])
    assert [(box.label, box.xmax) for box in feedback.accept("a", boxes=boxes).objects] == [("cat", 0.5)]
    assert [[one.id for one in feedback.list(status=status)] for status in ("pending", "accepted")] == [["b"], ["a"]]
    with pytest.raises(UsageError, match="status is 'new': expected one of pending, accepted, rejected, all"):
        feedback.list(status="new")
