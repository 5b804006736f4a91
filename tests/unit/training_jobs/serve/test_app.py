"""The container's responses, with fake detectors."""

import base64
import io
import json
import threading
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image
from werkzeug.test import Client

from edgetrain import limits
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import Answers
from training_jobs.serve.app import ServingApplication
from training_jobs.serve.pool import PredictorPool
from training_jobs.serve.reading import ATTRIBUTES_HEADER
from training_jobs.serve.versions import Version


def make_image(width: int, height: int = 1, kind: str = "JPEG") -> bytes:
    written = io.BytesIO()
    Image.fromarray(np.full((height, width, 3), 200, np.uint8)).save(written, kind)
    return written.getvalue()


class Widths:
    """Detects one object in every image, whose class is the image's width. Blocks while `gate` is closed."""

    def __init__(self, gate: threading.Event) -> None:
        self.gate = gate
        self.entered = threading.Event()
        self.asked: list[tuple[float | None, int | None]] = []

    def detect_objects(self, rgb, min_score, max_detections, *, count):
        self.entered.set()
        self.gate.wait(30)
        self.asked.append((min_score, max_detections))
        if rgb.shape[1] == 13:
            raise RuntimeError("the model broke")
        outliers = [SimpleNamespace(remark="too dark")] if rgb.shape[1] == 77 else []
        found = ((Detection(rgb.shape[1], 0.5, 0.0, 0.0, 1.0, 1.0),),)
        return Answers(None, None, found, outliers=outliers, cut_scores=(0.4 if rgb.shape[1] == 78 else None,))


class Served:
    def __init__(self, *, size: int = 1, waiting: int = 4, seconds: float = 30) -> None:
        self.gate = threading.Event()
        self.gate.set()
        self.detectors: list[Widths] = []
        self.lines: list[dict] = []
        self.interface = SimpleNamespace(most_instances=limits.MAX_INSTANCES)
        predictors = [
            SimpleNamespace(
                detector=True, reference=None, interface=self.interface, detect_objects=self._make().detect_objects
            )
            for _ in range(size)
        ]
        pool = PredictorPool(Version("objects", 7), predictors, 0)
        application = ServingApplication(
            SimpleNamespace(live=lambda *_: pool),
            task="objects",
            log=lambda event, **facts: self.lines.append({"event": event, **facts}),
            waiting=waiting,
            seconds=seconds,
        )
        self.client = Client(application)

    def _make(self) -> Widths:
        self.detectors.append(Widths(self.gate))
        return self.detectors[-1]

    def invoke(self, body: bytes, kind: str = "image/jpeg", **headers: str):
        return self.client.post("/invocations", data=body, content_type=kind, headers=headers)


@pytest.fixture
def served():
    return Served()


def prediction(width: int) -> dict:
    return {"prediction": [[width, 0.5, 0.0, 0.0, 1.0, 1.0]]}


def test_ping(served):
    assert served.client.get("/ping").status_code == 200


@pytest.mark.parametrize(("body", "kind"), [(make_image(5), "image/jpeg"), (make_image(5, kind="PNG"), "image/png")])
def test_an_image(served, body, kind):
    answer = served.invoke(body, kind)
    assert (answer.status_code, answer.mimetype, answer.json) == (200, "application/json", prediction(5))
    assert answer.headers[ATTRIBUTES_HEADER] == "task=objects;version=7"
    assert served.detectors[0].asked == [(None, None)]


def test_wishes_reach_the_detector(served):
    served.invoke(make_image(5), **{ATTRIBUTES_HEADER: "min_score=0.25;max_detections=3"})
    assert served.detectors[0].asked == [(0.25, 3)]


def test_the_attributes_may_end_the_content_type_and_a_callers_own_do_not_count(served):
    ours = "min_score=0.25;max_detections=3"
    with_header = served.invoke(make_image(5), **{ATTRIBUTES_HEADER: ours})
    answer = served.invoke(make_image(5), f'image/jpeg; attributes="test=1"; attributes="{ours}"')
    assert (answer.json, answer.content_type) == (
        with_header.json,
        'application/json; attributes="task=objects;version=7"',
    )
    assert served.invoke(make_image(5), 'image/jpeg; attributes="min_score=2"').status_code == 400


def test_a_batch_is_answered_in_its_order():
    served = Served(size=2)
    widths = [9, 4, 7, 5]
    instances = [{"data": base64.b64encode(make_image(width)).decode()} for width in widths]
    answer = served.invoke(json.dumps({"instances": instances}).encode(), "application/json")
    assert answer.json == {"predictions": [prediction(width) for width in widths]}


@pytest.mark.parametrize(
    ("body", "kind", "status", "code"),
    [
        (b"", "image/jpeg", 400, "picture_empty"),
        (b"hello", "image/jpeg", 400, "picture_type"),
        (make_image(64, 64)[:-200], "image/jpeg", 400, "picture_damaged"),
        (make_image(limits.IMAGE_SIDE + 1), "image/jpeg", 413, "picture_dimensions"),
        (b"x" * (limits.IMAGE_BYTES + 1), "image/jpeg", 413, "too_large"),
        (make_image(5), "image/webp", 415, "unsupported_media_type"),
    ],
)
def test_what_cannot_be_decoded_is_a_sentence(served, body, kind, status, code):
    answer = served.invoke(body, kind)
    assert (answer.status_code, answer.json["error"]["code"]) == (status, code)
    assert answer.json["error"]["message"]
    assert set(answer.json) == {"error"}


def test_one_bad_image_refuses_its_batch(served):
    instances = [{"data": base64.b64encode(body).decode()} for body in (make_image(5), b"hello")]
    answer = served.invoke(json.dumps({"instances": instances}).encode(), "application/json")
    assert (answer.status_code, answer.json["error"]["code"]) == (400, "picture_type")


def test_a_model_that_fails_does_not_end_the_container(served):
    answer = served.invoke(make_image(13))
    assert (answer.status_code, answer.json["error"]["code"]) == (500, "internal")
    assert "the model broke" not in answer.text
    assert (served.lines[0]["event"], served.lines[0]["error"]) == ("failure", "RuntimeError")
    assert "test_app.py:" in served.lines[0]["traceback"][-1]
    assert "the model broke" not in str(served.lines), "a message may quote the input"
    assert served.invoke(make_image(5)).status_code == 200


def test_slow_requests_are_asked_to_retry():
    served = Served(seconds=0.05)
    served.gate.clear()
    answer = served.invoke(make_image(5))
    assert (answer.status_code, answer.json["error"]["code"]) == (503, "busy")
    assert int(answer.headers["Retry-After"]) >= 1
    served.gate.set()
    assert served.invoke(make_image(6)).json == prediction(6)


def test_waiting_counts():
    """The only detector is busy, so a waiting request also receives 503, and is not processed later."""
    served = Served(seconds=0.05)
    served.gate.clear()
    assert [served.invoke(make_image(width)).status_code for width in (5, 6)] == [503, 503]
    served.gate.set()
    assert served.invoke(make_image(7)).status_code == 200
    assert len(served.detectors[0].asked) == 2  # 5 and 7: 6 had not begun


def test_no_more_wait_than_may():
    served = Served(waiting=1)
    served.gate.clear()
    answers = []
    first = threading.Thread(target=lambda: answers.append(served.invoke(make_image(5)).status_code))
    first.start()
    assert served.detectors[0].entered.wait(30)
    assert served.invoke(make_image(6)).status_code == 503
    served.gate.set()
    first.join()
    assert answers == [200]


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [("GET", "/invocations", 405), ("POST", "/ping", 405), ("GET", "/", 404), ("POST", "/models", 404)],
)
def test_other_paths_and_methods(served, method, path, status):
    answer = served.client.open(path, method=method)
    assert (answer.status_code, set(answer.json)) == (status, {"error"})


def test_only_json_is_answered(served):
    assert served.invoke(make_image(5), Accept="application/json").status_code == 200
    assert served.invoke(make_image(5), Accept="*/*").status_code == 200
    assert served.invoke(make_image(5), Accept="text/csv").status_code == 406


def test_each_invocation_is_one_line(served):
    served.invoke(make_image(5))
    served.client.get("/ping")
    (line,) = served.lines
    assert (line["event"], line["status"], line["bytes"]) == ("invocation", 200, len(make_image(5)))


def test_an_outlier_gets_a_note(served):
    assert served.invoke(make_image(77)).json == prediction(77) | {"notes": ["too dark"]}


def test_a_batch_keeps_to_the_limit_of_its_model():
    served = Served()
    image = {"data": base64.b64encode(make_image(5)).decode()}
    served.interface.most_instances = 2
    fitting, refused = (
        served.invoke(json.dumps({"instances": [image] * n}).encode(), "application/json") for n in (2, 3)
    )
    assert (fitting.status_code, refused.status_code) == (200, 413)
    assert "expected at most 2; send them in several requests" in refused.text


def test_an_answer_that_is_cut_off_has_a_note(served):
    (note,) = served.invoke(make_image(78)).json["notes"]
    assert note.startswith("The answer for this image is cut off after the best 1 object")
