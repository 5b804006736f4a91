"""POST /detections: the endpoint's input, the stored image, and errors of services."""

import io
import threading
from uuid import UUID

import numpy as np
import pytest
from PIL import Image

from edgetrain.errors import ServiceBusy
from edgetrain.server.api.messages import Prediction
from tests.helpers.api.bad_requests import AS_JPEG, DETECTIONS, JSON, make_image
from tests.helpers.api.gateway import Answer, Api
from tests.helpers.fakes.api import ROWS, FakeImages, detector
from tests.helpers.fakes.images import exif, file_of, gradient, jpeg, png


def detect(api: Api, body: bytes = jpeg(), query: str = "", **fields: str) -> Answer:
    return api.ask("POST", f"{DETECTIONS}{query}", headers=JSON, body=make_image(body, **fields))


def test_detections_are_returned_best_first_with_version_and_image_id(api: Api) -> None:
    answer = detect(api)
    assert answer.status == 200
    assert answer.json == [{"prediction": ROWS}]
    Prediction.model_validate_json(answer.body[1:-1])
    assert answer.headers["X-Model-Version"] == "3"
    assert UUID(answer.headers["X-Picture-Id"]).version == 4
    assert answer.headers["Cache-Control"] == "no-store"


def test_nothing_found_is_an_empty_list(api: Api) -> None:
    api.endpoints.rows = []
    api.endpoints.version = None
    answer = detect(api)
    assert answer.json == [{"prediction": []}]
    assert "X-Model-Version" not in answer.headers


def test_the_best_score_is_measured_for_its_task(api: Api) -> None:
    detect(api)
    api.endpoints.rows = []
    detect(api)
    best = 100 * max(row[1] for row in ROWS)
    assert [(measure.task, measure.value) for measure in api.measures.take()] == [("objects", best), ("objects", 0)]


def test_the_image_is_kept_as_it_was_sent(api: Api) -> None:
    large = jpeg(3000, 2000, exif=exif(6))
    answer = detect(api, large, name="holiday.jpg")
    assert api.images.kept == {
        f"incoming/{answer.headers['X-Picture-Id']}.jpg": (large, "image/jpeg", "holiday.jpg"),
    }
    detect(api, png(30, 20), name="x.jpg")
    assert [key[-4:] for key in api.images.kept] == [".jpg", ".png"], "by content, not by name"
    assert api.images.kept[list(api.images.kept)[1]][1:] == ("image/png", "x.jpg")


def test_without_storage_there_is_no_id(api: Api) -> None:
    api.images = None
    answer = detect(api)
    assert answer.status == 200
    assert "X-Picture-Id" not in answer.headers


def test_the_endpoint_sees_a_small_upright_jpeg(api: Api) -> None:
    """A phone held upright stores rotated pixels with an orientation tag, which is applied before the detection."""
    lying = gradient(3000, 2000).transpose(
        Image.Transpose.ROTATE_90
    )  # upright, it is 3000 x 2000, and red increases to the right
    detect(api, file_of(lying, "JPEG", quality=95, exif=exif(6)))
    ((task, seen, media_type, _, _),) = api.endpoints.asked
    assert (task, media_type) == ("objects", "image/jpeg")
    shown = Image.open(io.BytesIO(seen))
    assert shown.size == (1024, 683)
    assert shown.getexif().get(0x0112, 1) == 1
    pixels = np.asarray(shown).astype(int)
    assert pixels[300, 1000, 0] - pixels[300, 20, 0] > 200, "red grows to the right"
    assert abs(pixels[20, 500, 0] - pixels[660, 500, 0]) < 10


def test_a_small_image_goes_through_untouched(api: Api) -> None:
    small = jpeg(400, 300)
    detect(api, small)
    assert api.endpoints.asked[0][1] == small


@pytest.mark.parametrize(
    ("query", "wishes"),
    [
        ("", (None, None)),
        ("?min_score=0.25&max_detections=7", (0.25, 7)),
        ("?min_score=0", (0.0, None)),
        ("?min_score=1&max_detections=100", (1.0, 100)),
        ("?task=objects&min_score=5e-1", (0.5, None)),
    ],
)
def test_wishes_reach_the_endpoint(api: Api, query: str, wishes: tuple[float | None, int | None]) -> None:
    assert detect(api, query=query).status == 200
    assert api.endpoints.asked[0][3:] == wishes


def test_a_task_is_chosen_from_the_served_ones(api: Api) -> None:
    api.endpoints.tasks = ("objects", "tools")
    assert detect(api, query="?task=tools").status == 200
    assert api.endpoints.asked[0][0] == "tools"
    refused = detect(api, query="?task=cats")
    assert refused.json["error"]["message"].endswith("`edgetrain models promote cats`")


def test_a_detector_on_the_shared_endpoint_answers_and_has_labels(api: Api) -> None:
    api.endpoints.shared = ("cats",)
    for version, label in enumerate(("tabby", "siamese"), 1):
        api.versions.publish("cats", version, {"model.tflite": b"m", "detector.json": detector(label)})
    api.versions.promote("cats", 1)
    answer = detect(api, query="?task=cats")
    assert answer.json == [{"prediction": api.endpoints.rows}]
    assert [*api.images.kept] == [f"incoming/{answer.headers['X-Picture-Id']}.jpg"]
    assert api.get("/labels/cats").json["labels"] == ["tabby"]


def test_a_name_that_is_no_task_does_not_become_a_metric(api: Api) -> None:
    assert detect(api, query="?task=made-up").status == 404
    assert not api.measures.take()


def test_a_raw_body_is_the_image(api: Api) -> None:
    body = jpeg()
    assert api.ask("POST", DETECTIONS, headers=AS_JPEG, body=body).status == 200
    ((kept, _, name),) = api.images.kept.values()
    assert (kept, name) == (body, "")


# --- unavailable services


@pytest.mark.parametrize("code", ["endpoint_busy", "endpoint_failed", "endpoint_unavailable", "too_slow"])
def test_an_endpoint_without_an_answer_is_a_503_with_a_retry_time(api: Api, code: str) -> None:
    api.endpoints.raises = ServiceBusy("the endpoint sleeps", code=code, retry_after=7)
    answer = detect(api)
    assert (answer.status, answer.error) == (503, code)
    assert answer.headers["Retry-After"] == "7"
    assert "X-Picture-Id" not in answer.headers


def test_an_image_that_cannot_be_stored_is_not_looked_at(api: Api) -> None:
    api.images = FakeImages(raises=ServiceBusy("no", code="storage_unavailable", retry_after=5))
    answer = detect(api)
    assert (answer.status, answer.error, answer.headers["Retry-After"]) == (503, "storage_unavailable", "5")
    assert api.endpoints.asked == []


def test_an_endpoint_that_takes_too_long_is_given_up(api: Api) -> None:
    """This needs no clock: the endpoint waits until the caller has its response."""
    answered = threading.Event()

    def wait(*_arguments: object, **_named: object) -> None:
        assert answered.wait(60)

    api.endpoints.detect = wait  # type: ignore[method-assign, assignment]
    api.seconds = 0.05
    try:
        answer = detect(api)
    finally:
        answered.set()
    assert (answer.status, answer.error) == (503, "too_slow")
    assert answer.headers["Retry-After"] == "10"
    assert answer.json["error"]["message"] == "no response within 0.05 seconds"


def test_an_unexpected_exception_becomes_lambdas_error(api: Api) -> None:
    api.endpoints.raises = TimeoutError("not ours")
    with pytest.raises(TimeoutError, match="not ours"):
        detect(api)


def test_the_endpoints_notes_are_passed_on(api: Api) -> None:
    api.endpoints.notes = ("too dark",)
    assert Prediction.model_validate_json(detect(api).body[1:-1]).notes == ("too dark",)
