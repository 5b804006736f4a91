"""Convert the API's responses."""

import pytest

from edgetrain.common.http import Reply
from edgetrain.errors import ApiRefused, ApiUnavailable
from tests.helpers.fakes.detections import FakeApi

ROWS = [[1, 0.9, 0.1, 0.2, 0.3, 0.4], [7, 0.5, 0.0, 0.0, 1.0, 1.0]]


def test_an_image_and_its_labels():
    headers = {"x-model-version": "3", "x-picture-id": "an-id"}
    api = FakeApi((200, [{"prediction": ROWS}], headers), (200, {"labels": ["cat", "dog"]}))
    result = api.detect(min_score=0.25, max_detections=5)
    assert [(detection.label, detection.score, detection.xmax) for detection in result.detections] == [
        ("dog", 0.9, 0.3),
        ("class 7", 0.5, 1.0),
    ]
    assert (result.model_version, result.picture_id, result.width, result.height) == (3, "an-id", 40, 30)
    assert api.asked == [
        (
            "POST",
            "https://api.example/api/detections?task=objects&min_score=0.25&max_detections=5",
            {"Authorization": "Bearer token", "Accept": "application/json", "Content-Type": "image/png"},
            b"file",
        ),
        (
            "GET",
            "https://api.example/api/labels/objects?version=3",
            {"Authorization": "Bearer token", "Accept": "application/json"},
            None,
        ),
    ]


def test_labels_are_those_of_the_version_that_answered():
    api = FakeApi(
        (200, [{"prediction": ROWS}], {"x-model-version": "1"}),
        (200, {"version": 1, "labels": ["cat", "dog"]}),
    )
    assert api.detect().detections[0].label == "dog"
    assert api.asked[-1][1].endswith("/labels/objects?version=1")


def test_nothing_found_needs_no_labels():
    api = FakeApi((200, [{"prediction": []}]))
    assert api.detect().detections == ()
    assert api.asked[0][1].endswith("/detections?task=objects")


OURS = {"error": {"code": "picture_type", "message": "neither JPEG nor PNG"}}


@pytest.mark.parametrize(
    ("reply", "error", "words"),
    [
        ((401, {"message": "Unauthorized"}), ApiRefused, "edgetrain token"),
        ((403, {"message": "Forbidden"}), ApiRefused, "edgetrain/detect"),
        ((404, {"message": "Not Found"}), ApiRefused, "404.*Not Found"),
        ((415, OURS), ApiRefused, "neither JPEG nor PNG"),
        ((302, b""), ApiRefused, "302"),
        ((429, {"message": "Too Many Requests"}), ApiUnavailable, "later"),
        ((503, OURS, {"retry-after": "7"}), ApiUnavailable, "in 7 s"),
        ((502, b"<html>"), ApiUnavailable, "no reason given"),
        ((200, b"<html>"), ApiRefused, "not an Edgetrain API"),
        ((200, {"prediction": []}), ApiRefused, "not an Edgetrain API"),
        ((200, [{"prediction": [[1, "much"]]}]), ApiRefused, "not an Edgetrain API"),
        ((200, [{"prediction": [[-1, 0.5, 0, 0, 1, 1]]}]), ApiRefused, "malformed detection"),
    ],
)
def test_what_goes_wrong(reply, error, words):
    with pytest.raises(error, match=words):
        FakeApi(reply, (200, {"labels": []})).detect()


def test_invalid_labels():
    with pytest.raises(ApiRefused, match="not an Edgetrain API"):
        FakeApi((200, [{"prediction": ROWS}]), (200, {"labels": 3})).detect()


@pytest.mark.parametrize("body", [b"", b"[1]", b'{"error": "text"}', b'{"message": 5}'])
def test_no_reason(body):
    assert Reply(400, {}, body).read_problem()[1] == "no reason given"
