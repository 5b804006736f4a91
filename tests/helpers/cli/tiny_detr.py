"""A hub that has a tiny network in place of DETR."""

import hashlib
from dataclasses import replace

import pytest
from safetensors.numpy import save

from edgetrain import keys
from edgetrain.contracts import DetectorInput
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.pretrained.detr import description as detr
from edgetrain.tasks.pretrained.detr.conversion import convert
from tests.helpers.fakes.detr import tiny_weights
from tests.helpers.fakes.hub import Hub

WEIGHTS = save(tiny_weights())
INPUT = DetectorInput(height=64, width=64, scale=1 / 255, offset=0)
CATEGORIES = (1, 2)
MODEL = convert(tiny_weights(), INPUT, CATEGORIES)


@pytest.fixture(autouse=True)
def hub(monkeypatch, tmp_path):
    fake = Hub(tmp_path / "blob", WEIGHTS).install(monkeypatch)
    monkeypatch.setattr(detr, "WEIGHTS", replace(detr.WEIGHTS, sha256=hashlib.sha256(WEIGHTS).hexdigest()))
    monkeypatch.setattr(detr, "MODEL_SHA256", hashlib.sha256(MODEL).hexdigest())
    monkeypatch.setattr(detr, "INPUT", INPUT)
    monkeypatch.setattr(detr, "CATEGORIES", CATEGORIES)
    monkeypatch.setattr(objects, "pretrained_files", lambda: {keys.MODEL_FILE: b"small"})
    return fake
