"""`edgetrain detect`."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image, ImageDraw, ImageFont

import edgetrain.cloud.api_client
import edgetrain.cloud.outputs
import edgetrain.operating.users.tokens
from edgetrain import keys
from edgetrain.aws import cold_start
from edgetrain.cloud.session import Session
from edgetrain.documents.models import DetectedDocument, DetectionsDocument
from edgetrain.errors import ApiUnavailable, ServiceBusy
from edgetrain.models.detection import drawing
from edgetrain.operating.setup.converted_detr import _encode_spec
from edgetrain.server.state.central.endpoints import EndpointAnswer, not_promoted
from tests.helpers.fakes.detections import FakeApi
from tests.helpers.fakes.images import exif, file_of, gradient, jpeg

URL = "https://api.example/api"
CAT = [0, 0.9, 0.25, 0.25, 0.75, 0.75]


@pytest.fixture
def api(monkeypatch):
    """Replace the API by one that always detects a cat."""
    made = FakeApi((200, [{"prediction": [CAT]}]), (200, {"labels": ["Cat"]}))
    monkeypatch.setattr(edgetrain.cloud.api_client, "http_send", lambda: made)
    monkeypatch.setenv("EDGETRAIN_TOKEN", "a-token")
    monkeypatch.setenv("EDGETRAIN_API_URL", URL)
    return made


@pytest.fixture
def image(tmp_path):
    (tmp_path / "cat.jpg").write_bytes(jpeg(400, 300, exif=exif(6)))
    return str(tmp_path / "cat.jpg")


def test_what_is_printed(edgetrain_, api, image):
    outcome = edgetrain_("detect", image)
    assert outcome.code == 0
    assert outcome.stdout.split() == [
        "label",
        "score",
        "left",
        "top",
        "right",
        "bottom",
        "Cat",
        "0.90",
        *["0.250"] * 2,
        *["0.750"] * 2,
    ]
    assert api.asked[0][2]["Authorization"] == "Bearer a-token"


def test_json_and_the_drawing(edgetrain_, api, image, tmp_path):
    out = tmp_path / "boxes.png"
    document = DetectionsDocument.model_validate(edgetrain_("detect", image, "--out", str(out), "--json").document)
    assert [detection.label for detection in document.detections] == ["Cat"]
    assert (document.width, document.height, document.out) == (300, 400, str(out))
    with Image.open(out) as drawn:
        assert drawn.size == (300, 400), "upright"


def test_nothing_found(edgetrain_, api, image):
    api.replies[:] = [(200, [{"prediction": []}])]
    assert "No objects detected" in edgetrain_("detect", image).stdout


def test_a_machine_users_token(edgetrain_, api, image, process, tmp_path, monkeypatch):
    process.start(tmp_path / "cloud")
    monkeypatch.setattr(edgetrain.operating.users.tokens, "fetch_token", lambda _connection, name: f"of-{name}")
    assert edgetrain_("detect", image, "--user", "scanner").code == 0
    assert api.asked[0][2]["Authorization"] == "Bearer of-scanner"


def test_the_deployed_api_is_asked(edgetrain_, api, image, process, tmp_path, monkeypatch):
    monkeypatch.delenv("EDGETRAIN_API_URL")
    process.start(tmp_path / "cloud")
    monkeypatch.setattr(edgetrain.cloud.outputs, "read_outputs", lambda _client: {"ApiUrl": "http://here/api"})
    assert edgetrain_("detect", image).code == 0
    assert api.asked[0][1].startswith("http://here/api/detections")
    monkeypatch.setattr(edgetrain.cloud.outputs, "read_outputs", lambda _client: {})
    outcome = edgetrain_("detect", image, "--json")
    assert (outcome.code, outcome.document["error"]["code"]) == (2, "NotDeployed")


def test_nothing_is_sent_that_cannot_be_right(edgetrain_, api, image, tmp_path, monkeypatch):
    (tmp_path / "note.jpg").write_text("not an image")
    for words, result in [
        ([str(tmp_path / "none.jpg")], "none.jpg"),
        ([str(tmp_path)], "cannot be read"),
        ([str(tmp_path / "note.jpg")], "neither a JPEG nor a PNG"),
        ([image, "--out", "boxes.gif"], ".png"),
        ([image, "--min-score", "2"], "min-score"),
        ([image, "--token", "two words"], "edgetrain token"),
    ]:
        outcome = edgetrain_("detect", *words)
        assert outcome.code == 2, words
        assert result in outcome.sentence
    monkeypatch.delenv("EDGETRAIN_TOKEN")
    assert "--user" in edgetrain_("detect", image).sentence
    assert api.asked == []


def test_an_api_that_is_away(edgetrain_, api, image, monkeypatch):
    def away(*_asked):
        raise ApiUnavailable("nothing answers")

    monkeypatch.setattr(edgetrain.cloud.api_client, "http_send", lambda: away)
    outcome = edgetrain_("detect", image)
    assert (outcome.code, outcome.sentence) == (1, "nothing answers")


def test_a_drawing_that_cannot_be_written(edgetrain_, api, image, tmp_path):
    outcome = edgetrain_("detect", image, "--out", str(tmp_path / "no" / "folder.jpg"))
    assert outcome.code == 2
    assert "cannot be written" in outcome.sentence


@pytest.mark.parametrize(("task", "is_named"), [("objects", True), ("coco", False)])
def test_an_empty_result_of_the_small_detector_names_coco(edgetrain_, api, image, task, is_named):
    api.replies[:] = [(200, [{"prediction": []}], {"x-model-version": "1"})]
    assert ("--task coco" in edgetrain_("detect", image, "--task", task).stderr) == is_named


# --- cold starts, and the operator's own permissions


@pytest.fixture
def pauses(monkeypatch):
    """Replace the clock by one that advances only in pauses, and return those."""
    made = []
    monkeypatch.setattr(cold_start, "sleep", made.append)
    monkeypatch.setattr(cold_start, "monotonic", lambda: sum(made))
    return made


def refusal(code):
    return 503, {"error": {"code": code, "message": "not now"}}, {"retry-after": "50"}


def test_the_api_is_asked_until_the_endpoint_has_started(edgetrain_, api, image, pauses):
    api.replies[:0] = [refusal("too_slow"), (504, b""), refusal("endpoint_busy")]
    outcome = edgetrain_("detect", image)
    assert (outcome.code, pauses, outcome.stderr.count("is starting")) == (0, [50, 2, 50], 1)


@pytest.mark.parametrize(("code", "requests"), [("endpoint_busy", 4), ("endpoint_failed", 1)])
def test_the_retries_end(edgetrain_, api, image, pauses, code, requests):
    api.replies[:] = [refusal(code)] * 9
    assert (edgetrain_("detect", image).code, len(api.asked)) == (1, requests)


@pytest.fixture
def endpoint(federation, monkeypatch):
    """Serve version 3 of task coco. The endpoint first raises its `errors`."""

    def detect(task, _image, _type, **settings):
        made.asked.append((task, settings))
        if made.errors:
            raise made.errors.pop(0)
        return EndpointAnswer([CAT], "3", ("too dark",))

    made = SimpleNamespace(detect=detect, errors=[], asked=[])
    federation.models.put(keys.model_file("coco", 3, keys.DETECTOR_FILE), _encode_spec("coco"))
    served = replace(federation, outputs=replace(federation.outputs, shared_endpoint="shared"))
    monkeypatch.setattr(Session, "federation", served)
    monkeypatch.setattr(Session, "endpoints", made)
    return made


def test_the_operator_detects_in_a_phones_photograph_and_keeps_the_original(edgetrain_, endpoint, tmp_path):
    (photo := tmp_path / "photo.jpg").write_bytes(original := jpeg(5712, 90))
    command = ("detect", str(photo), "--task", "coco", "--out")
    assert edgetrain_(*command, str(tmp_path / "boxes.jpg"), "--json").document["width"] == 5712
    assert "the image itself" in edgetrain_(*command, str(photo)).sentence
    assert photo.read_bytes() == original


def test_a_misspelt_task_gets_the_list_of_tasks(edgetrain_, endpoint, image):
    endpoint.errors.append(not_promoted("cocoo"))
    assert " coco, " in edgetrain_("detect", image, "--task", "cocoo").sentence


def test_without_a_token_the_endpoint_is_called(edgetrain_, endpoint, pauses, tmp_path):
    (large := tmp_path / "large.jpg").write_bytes(jpeg(1200, 90, exif=exif(6)))
    endpoint.errors.append(ServiceBusy("starting", code="too_slow"))
    words = ("--task", "coco", "--min-score", "0.6", "--max-detections", "7", "--json")
    assert DetectionsDocument.model_validate(edgetrain_("detect", str(large), *words).document) == DetectionsDocument(
        task="coco",
        model_version=3,
        picture_id=None,
        width=90,
        height=1200,
        detections=(detected(0, *CAT[2:], score=0.9, label="person"),),
        out=None,
        notes=("too dark",),
    )
    assert endpoint.asked == [("coco", {"min_score": 0.6, "max_detections": 7})] * 2


@pytest.mark.parametrize(
    ("error", "code", "words"),
    [(not_promoted("coco"), 2, "`edgetrain setup`"), (ServiceBusy("broken", code="endpoint_failed"), 1, "broken")],
)
def test_an_endpoint_that_cannot_answer(edgetrain_, endpoint, image, error, code, words):
    endpoint.errors.append(error)
    outcome = edgetrain_("detect", image, "--task", "coco")
    assert outcome.code == code
    assert words in outcome.sentence


def test_a_deployment_without_endpoints(edgetrain_, federation, image):
    assert "has no endpoint in this cloud" in edgetrain_("detect", image).sentence


# --- drawing boxes


def detected(label_index, *box, score=0.5, label="Cat"):
    return DetectedDocument(
        label_index=label_index,
        label=label,
        score=score,
        **dict(zip(("xmin", "ymin", "xmax", "ymax"), box, strict=True)),
    )


def rgb_of(colour):
    return tuple(int(colour[i : i + 2], 16) for i in (1, 3, 5))


@pytest.mark.parametrize("ground", [0, 255])
def test_a_box_is_coloured_within_black(ground):
    drawn = np.asarray(drawing.draw(np.full((100, 100, 3), ground, np.uint8), [detected(1, 0.2, 0.4, 0.8, 0.8)]))
    below = [tuple(pixel) for pixel in drawn[70:90, 50].tolist()]
    colours = [pixel for pixel, before in zip(below, [None, *below], strict=False) if pixel != before]
    around = (ground,) * 3
    black = (0, 0, 0)
    expected = [around, black, rgb_of(drawing.COLOURS[1]), black, around]
    assert colours == (expected if ground else [around, expected[2], around])


BOXES = [(0, 0, 1, 1), (0.9, 0.9, 1, 1), (0.9, 0, 1, 0.01), (0.4, 0.4, 0.6, 0.6)]


@pytest.mark.parametrize("size", [(300, 400), (1, 1), (40, 2000)])
@pytest.mark.parametrize("box", BOXES)
def test_any_box_on_any_image(box, size):
    ground = np.full((*size, 3), 90, np.uint8)
    drawn = np.asarray(drawing.draw(ground, [detected(0, *box)]))
    assert drawn.shape == ground.shape
    assert (drawn != ground).any()
    assert (ground == 90).all(), "what was given is not drawn on"


def test_wherever_a_box_is_its_label_is_whole():
    drawn = []
    for box in BOXES:
        image = Image.new("L", (400, 300), 90)
        drawing._label(ImageDraw.Draw(image), detected(0, *box), image.size, 2, ImageFont.load_default(12))
        drawn.append(int((np.asarray(image) != 90).sum()))
    assert len(set(drawn)) == 1
    assert drawn[0] > 500


def test_a_png_of_one_pixel(edgetrain_, api, tmp_path):
    (tmp_path / "dot.png").write_bytes(file_of(gradient(1, 1)))
    assert edgetrain_("detect", str(tmp_path / "dot.png"), "--out", str(tmp_path / "out.jpg")).code == 0


def test_notes_are_shown(edgetrain_, api, image):
    api.replies[:] = [(200, [{"prediction": [], "notes": ["too dark"]}])]
    assert "too dark" in edgetrain_("detect", image).stderr
