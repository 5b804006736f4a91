"""The network of a task that is generated from images: the rule, the user's choice,
and what happens without the hub.
"""

import hashlib
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from edgetrain import limits
from edgetrain.datasets.images.networks import REDUCED_SIDE
from edgetrain.datasets.images.propose import propose_from_classes, propose_from_folder
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.errors import BuildFailed, DataFileInvalid, HubUnavailable, PackageMissing, UsageError
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE
from edgetrain.tasks.pretrained.table import BACKBONES, EFFICIENTNET
from tests.helpers.fakes.hub import Hub

BODY = b"weights"
PRETRAINED = "backbones.efficientnet(224)"
INCLUDED = "backbones.mobilenet(224, pooled=True)"
SMALL = "Conv2D(16"


@pytest.fixture(autouse=True)
def hub(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    weights = replace(EFFICIENTNET.weights, sha256=hashlib.sha256(BODY).hexdigest())
    monkeypatch.setitem(BACKBONES, EFFICIENTNET.name, replace(EFFICIENTNET, weights=weights))
    monkeypatch.setattr(objects, "pretrained_files", dict)
    return Hub(tmp_path / "blob", BODY).install(monkeypatch)


@pytest.fixture
def propose(tmp_path):
    def call(sides=(100, 100), *, deep=0, model=None, classes=()):
        for number, side in enumerate(sides):
            (folder := tmp_path / "images" / "ab"[number % 2]).mkdir(parents=True, exist_ok=True)
            pixels = np.full((side // 2, side), 512 * number, np.uint16)
            Image.fromarray(pixels if number < deep else pixels.astype(np.uint8)).save(folder / f"{number}.png")
        said = []
        source, reasons = propose_from_folder(tmp_path / "images", 1, classes, model, said.append)
        compile(source, "task.py", "exec")
        return source, " ".join([*said, *reasons])

    return call


@pytest.mark.parametrize(
    ("sides", "deep", "network", "reason"),
    [
        ((28, 28, 500), 0, SMALL, "tiny (28 pixels"),
        ((63, 63), 0, SMALL, "tiny (63 pixels"),
        ((64, 64), 0, PRETRAINED, "8 bits and 64 pixels"),
        ((28, 300, 500), 1, PRETRAINED, "8 bits and 300 pixels"),
        ((300, 300, 300), 2, SMALL, "16 bits or floats"),
    ],
)
def test_most_images_choose_the_network(propose, hub, sides, deep, network, reason):
    source, said = propose(sides, deep=deep)
    assert network in source
    assert reason in said
    wanted = [("timm/efficientnet_b0.ra_in1k", "model.safetensors", EFFICIENTNET.weights.revision)]
    assert hub.asked == (wanted if network == PRETRAINED else [])
    assert ("downloading" in said) == (network == PRETRAINED)


@pytest.mark.parametrize(
    ("side", "model", "network"),
    [(28, "efficientnet", PRETRAINED), (300, "small", SMALL), (300, "mobilenet", INCLUDED)],
)
def test_the_users_model_overrides_the_rule(propose, side, model, network):
    source, said = propose((side, side), model=model)
    assert network in source
    assert f'model_name = "{model}"' in source
    assert "as --model says" in said


def test_an_unknown_model_is_refused_with_the_known_ones(propose):
    with pytest.raises(UsageError, match="--model is 'resnet': expected one of efficientnet, mobilenet, dinov2, small"):
        propose(model="resnet")


def test_one_class_is_refused(propose):
    with pytest.raises(DataFileInvalid, match="has only the class a: expected a folder for each of at least two"):
        propose((100,))


def test_deep_images_are_scaled_to_what_a_backbone_expects(propose):
    source, _ = propose((100, 100, 100), deep=3, model="efficientnet")
    assert f"layers.Rescaling(255 / 4),\n            edgetrain.{PRETRAINED}" in source


def test_a_large_client_gets_smaller_images(propose, monkeypatch):
    assert MAX_EXAMPLES * 3 * REDUCED_SIDE**2 <= limits.CLIENT_IMAGES_BYTES
    monkeypatch.setattr(limits, "CLIENT_IMAGES_BYTES", 2 * 3 * 224**2)
    assert PRETRAINED in propose((100, 100))[0]
    source, said = propose((100, 100, 100))
    assert "backbones.efficientnet(128)" in source
    assert "only 128 pixels, so that a client's 3 fit" in said


def test_dinov2_gets_whole_patches_and_for_private_runs_its_last_block(propose, monkeypatch):
    monkeypatch.setitem(BACKBONES, "dinov2", replace(BACKBONES["dinov2"], weights=BACKBONES["efficientnet"].weights))
    source, said = propose(model="dinov2")
    assert all(words in source for words in ("dinov2(196, pooled=True)", "learning_rate=1.5"))
    assert "only" not in said
    source, said = propose(model="dinov2", classes=("a", "b"))
    assert all(words in source for words in ("dinov2(196, pooled=True, blocks=(12,))", "learning_rate=0.4"))
    assert "suit private runs" in said
    monkeypatch.setattr(limits, "CLIENT_IMAGES_BYTES", 3 * 196**2)
    assert "dinov2(126, pooled=True)" in propose(model="dinov2")[0]


def test_with_public_classes_the_images_decide_nothing(propose):
    source, said = propose((28, 28), deep=2, classes=("a", "b", "c"))
    assert source == propose_from_classes(("a", "b", "c"), None, print)[0]
    assert 'TaskOrigin(kind="public")' in source
    assert "--model small may suit them better, because the images are tiny" in said
    with pytest.raises(UsageError, match="at least two classes"):
        propose_from_classes(("a",), None, print)


def test_without_the_hub_it_names_the_remedy_and_goes_on(propose, hub, tmp_path, monkeypatch):
    hub.body = None
    own = tmp_path / "cache" / "edgetrain" / "efficientnet_b0.ra_in1k" / "model.safetensors"
    source, said = propose()
    assert INCLUDED in source
    for words in ("no route", f"save it as {own}", "delete the task's file", "less accurate"):
        assert words in said
    with pytest.raises(HubUnavailable):
        propose(model="efficientnet")

    def without_npm():
        raise BuildFailed("`npm ci` failed")

    monkeypatch.setattr(objects, "pretrained_files", without_npm)
    source, said = propose()
    assert SMALL in source
    assert "mobilenet is not available either: `npm ci` failed" in said
    own.write_bytes(BODY)
    assert PRETRAINED in propose()[0]


def test_a_folder_of_weights_is_used_or_refused(propose, hub, tmp_path, monkeypatch):
    monkeypatch.setenv(FOLDER_VARIABLE, str(tmp_path / "weights"))
    file = Path(tmp_path, "weights", "efficientnet_b0.ra_in1k", "model.safetensors")
    with pytest.raises(PackageMissing, match=f"{file} cannot be read"):
        propose()
    file.parent.mkdir(parents=True)
    file.write_bytes(BODY + b"!")
    with pytest.raises(PackageMissing, match="which has the SHA-256"):
        propose()
    file.write_bytes(BODY)
    assert PRETRAINED in propose()[0]
    assert hub.asked == []


def test_spellings_are_one_class_and_damaged_images_make_none(tmp_path):
    for place in ("a/ Glass", "a/Ka\u0308se", "b/glass", "b/K\xe4se", "b/wood"):
        (tmp_path / "images" / place).mkdir(parents=True)
        Image.new("RGB", (4, 4)).save(tmp_path / "images" / place / "1.png")
    (tmp_path / "images/b/wood/1.png").write_bytes(b"")
    _, reasons = propose_from_folder(tmp_path / "images", None, (), None, print)
    assert reasons[0].endswith("classes (Glass, K\xe4se).")
