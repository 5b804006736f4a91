"""`edgetrain demo see` executes all steps in a folder, and leaves nothing running."""

import io
import json
from types import SimpleNamespace

import pytest
from PIL import Image

from edgetrain.cli import sharing
from edgetrain.cli.browser import _film
from edgetrain.cli.demos import photographs
from edgetrain.cli.demos import see as demo_see
from edgetrain.cli.demos.photographs import PHOTOGRAPHS
from edgetrain.common.http import Reply
from edgetrain.common.installation import install_command
from edgetrain.errors import DeploymentFailed
from edgetrain.operating.setup.first_detectors import CocoOutcome

LABELS = ["Person", "Cat", "Coffee cup", "Coffee cup", "spoon"]


class Playing:
    """The fake cloud of the demo. Its API returns the results in `sees`, one for each image."""

    def __init__(self, process, deployment):
        self.process = process
        self.deployment = deployment
        self.sees = list(range(len(LABELS)))
        self.asked = 0
        self.tasks = []
        self.coco = CocoOutcome("live")

    def serve_coco(self, *_, is_wanted):
        return self.coco if is_wanted else CocoOutcome("skipped")

    def send(self, method, url, headers, body):
        assert headers["Authorization"] == "Bearer token"
        if method == "GET":
            return Reply(200, {}, json.dumps({"task": "objects", "version": 1, "labels": LABELS}).encode())
        label = self.sees[self.asked]
        self.tasks.append(url.partition("task=")[2])
        self.asked += 1
        row = [label, 0.75, 0.1, 0.1, 0.9, 0.9]
        return Reply(200, {"x-model-version": "1"}, json.dumps([{"prediction": [row]}]).encode())


@pytest.fixture
def playing(process, deployment, monkeypatch):
    made = Playing(process, deployment)
    replaced = {
        "edgetrain.cloud.federation.connect": lambda _connection: None,
        "edgetrain.operating.setup.first_detectors.serve_coco": made.serve_coco,
        "edgetrain.operating.setup.first_detectors.serve_small_detector": lambda *_: None,
        "edgetrain.operating.setup.pretrained.import_pretrained": lambda _registry: SimpleNamespace(
            source="npm:x", licence="A"
        ),
        "edgetrain.operating.users.sign_in.connect_sign_in": lambda _connection: None,
        "edgetrain.operating.users.accounts.invite": lambda _s, name: SimpleNamespace(
            name=name, password="Made-up-1", web="w"
        ),
        "edgetrain.operating.users.accounts.add_machine": lambda *_: None,
        "edgetrain.operating.users.tokens.fetch_token": lambda *_: "token",
        "edgetrain.cloud.outputs.read_outputs": lambda _client: {"ApiUrl": "http://127.0.0.1:1/api"},
        "edgetrain.cloud.api_client.http_send": lambda: made.send,
        "edgetrain.operating.setup.web_site.publish_site": lambda *_: SimpleNamespace(url="http://127.0.0.1:2"),
        "edgetrain.cli.demos.see.find_browser": lambda: None,
    }
    for name, fake in replaced.items():
        monkeypatch.setattr(name, fake)
    return made


def test_the_whole_demonstration(edgetrain_, playing, tmp_path):
    out = tmp_path / "see"
    outcome = edgetrain_("demo", "see", "--out", str(out))
    assert outcome.code == 0, outcome.stderr
    assert [f"[{number}/7]" in outcome.stderr for number in range(1, 8)] == [True] * 7
    assert "astronaut: person 0.75" in outcome.stderr
    for name in PHOTOGRAPHS:
        assert (out / f"{name}.jpg").read_bytes() != (out / f"{name}-boxes.jpg").read_bytes()
    assert not (out / "cloud").exists()
    assert playing.process.events == ["start 0", "deploy http://127.0.0.1:0 EdgetrainEdge", "stop"]
    assert "edgetrain users invite NAME" in outcome.stdout.split("Try next")[1]


def test_coco_gets_the_scene(edgetrain_, playing, tmp_path):
    playing.sees = [0, 1, 2, 4]
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path), "--coco")
    assert (outcome.code, playing.tasks) == (0, ["objects", "objects", "objects", "coco"])
    assert "espresso: spoon" in outcome.stderr


def test_without_the_hub_the_small_detector_gets_a_scene(edgetrain_, playing, tmp_path):
    playing.coco = CocoOutcome("failed", "no hub")
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path), "--coco")
    assert (outcome.code, playing.tasks) == (0, ["objects"] * 4)
    assert "only the small detector: no hub" in outcome.stderr


def test_without_a_browser_it_explains_how_to_see_the_page(edgetrain_, playing, tmp_path):
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path))
    assert "no browser found (chromium, chromium-browser, google-chrome)" in outcome.stderr
    assert "edgetrain demo see --stay" in outcome.stderr


def test_the_document_has_the_detections(edgetrain_, playing, tmp_path):
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path), "--json")
    seen = {photograph["name"]: photograph for photograph in outcome.document["photographs"]}
    assert {name: photograph["expected"] for name, photograph in seen.items()} == PHOTOGRAPHS | {
        "espresso": "Coffee cup"
    }
    assert [photograph["found"] for photograph in seen.values()] == [True] * 4
    assert outcome.document["screenshots"] == []


def test_what_is_not_found_is_a_failure_with_everything_kept(edgetrain_, playing, tmp_path):
    playing.sees = [0, 0, 0, 3]
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path))
    assert (outcome.code, outcome.sentence) == (1, "the detector found no cat in chelsea and no coffee cup in coffee")
    assert (tmp_path / "coffee-boxes.jpg").exists()
    playing.asked = 0
    again = edgetrain_("demo", "see", "--out", str(tmp_path), "--json")
    assert (again.code, [photograph["found"] for photograph in again.document["photographs"]]) == (
        1,
        [True, False, False, True],
    )
    assert playing.process.running == {}


def test_it_stays_until_ctrl_c_which_is_no_failure(edgetrain_, playing, tmp_path, monkeypatch):
    def pressed(_seconds):
        playing.process.events.append("Ctrl-C")
        raise KeyboardInterrupt

    monkeypatch.setattr(sharing.time, "sleep", pressed)
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path), "--stay")
    assert outcome.code == 0, outcome.stderr
    assert "http://127.0.0.1:2/ - sign in as ada with the password Made-up-1" in outcome.stderr
    assert playing.process.events[-2:] == ["Ctrl-C", "stop"]


@pytest.mark.parametrize(
    ("failure", "sentence"),
    [
        (KeyboardInterrupt(), "interrupted: the demo's cloud is stopped"),
        (DeploymentFailed("stack X: no"), "stack X: no"),
    ],
)
def test_whatever_ends_it_takes_the_cloud_down(edgetrain_, playing, tmp_path, failure, sentence):
    playing.deployment.failure = failure
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path))
    assert (outcome.code, outcome.sentence) == (1, sentence)
    assert playing.process.running == {}


def test_missing_packages_are_reported_before_anything_starts(edgetrain_, playing, tmp_path, monkeypatch):
    monkeypatch.setitem(__import__("sys").modules, "skimage", None)
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path))
    assert outcome.code == 2
    assert outcome.sentence.endswith(install_command())
    assert playing.process.events == []


def test_the_browsers_driver_is_only_required_if_there_is_a_browser(edgetrain_, playing, tmp_path, monkeypatch):
    monkeypatch.setattr(demo_see, "find_browser", lambda: "/usr/bin/chromium")
    monkeypatch.setattr("edgetrain.cli.browser.find_spec", lambda _name: None)
    outcome = edgetrain_("demo", "see", "--out", str(tmp_path))
    assert (outcome.code, playing.process.events) == (2, [])
    assert "playwright, which controls the browser, is not installed" in outcome.sentence


def test_photographs_are_jpeg_files_of_even_sides():
    """The video format of the fake camera requires this."""
    from edgetrain.inputs.images.decoding import read_image

    first = read_image(photographs.photograph("astronaut"))
    assert (first.media_type, first.width % 2, first.height % 2) == ("image/jpeg", 0, 0)


def test_the_camera_shows_the_image():
    image = Image.new("RGB", (8, 6), "white")
    body = io.BytesIO()
    image.save(body, "JPEG")
    header, _, film = _film(body.getvalue()).partition(b"\n")
    assert header.split()[:4] == [b"YUV4MPEG2", b"W8", b"H6", b"F5:1"]
    assert film == 2 * (b"FRAME\n" + b"\xeb" * 48 + b"\x80" * 24)  # white in a film
