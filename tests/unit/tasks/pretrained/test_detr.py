"""The conversion of DETR, with a tiny network of the same architecture."""

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import DetectorInput, DetectorSpec
from edgetrain.models.runtime.detector import Detector
from edgetrain.tasks.pretrained.detr import description as detr
from edgetrain.tasks.pretrained.detr.conversion import convert, decoder_of
from tests.helpers.fakes.detr import QUERIES, reference, tiny_weights

#: Neither square nor a multiple of the strides.
INPUT = DetectorInput(height=70, width=100, scale=detr.INPUT.scale, offset=detr.INPUT.offset)
CATEGORIES = (1, 2, 4, 5)
WEIGHTS = tiny_weights()
IMAGE = np.random.default_rng(1).integers(0, 256, (7, 10, 3), np.uint8).repeat(10, 0).repeat(10, 1)


def detector_of(folder, weights, *, compact: bool) -> Detector:
    spec = DetectorSpec(
        task="objects",
        title="Tiny",
        labels=tuple("abcd"),
        input=INPUT,
        decoder=decoder_of(INPUT, QUERIES),
        min_score=0,
        iou=1,
        max_detections=100,
    )
    (folder / keys.MODEL_FILE).write_bytes(convert(weights, INPUT, CATEGORIES, compact=compact))
    (folder / keys.DETECTOR_FILE).write_text(spec.model_dump_json())
    return Detector(folder)


@pytest.mark.parametrize(("compact", "tolerance"), [(False, 1e-5), (True, 5e-3)])
def test_the_detections_are_the_queries_of_the_reference(tmp_path, compact, tolerance):
    probabilities, boxes = reference(WEIGHTS, IMAGE)
    of_classes = probabilities[:, CATEGORIES]
    corners = np.hstack([boxes[:, :2] - boxes[:, 2:] / 2, boxes[:, :2] + boxes[:, 2:] / 2]).clip(0, 1)
    expected = np.column_stack([of_classes.argmax(1), of_classes.max(1), corners])
    found = np.array([one.row() for one in detector_of(tmp_path, WEIGHTS, compact=compact).detect(IMAGE)])
    differences = np.abs(expected[:, None] - found).max(axis=2)
    assert sorted(differences.argmin(axis=1)) == list(range(QUERIES))
    assert differences.min(axis=1).max() < tolerance


def test_a_certain_class_and_an_empty_box_give_finite_numbers(tmp_path):
    """A probability of 1 and a width of 0 would be infinite after the logarithm."""
    extreme = {
        **WEIGHTS,
        "class_labels_classifier.bias": np.array([0, 0, 200, 0, 0, 0, 0], np.float32),
        "bbox_predictor.layers.2.bias": np.array([0, 0, -200, 0], np.float32),
    }
    best, *_ = detector_of(tmp_path, extreme, compact=True).detect(IMAGE)
    assert (best.label, best.score, best.xmax - best.xmin) == (1, pytest.approx(1), pytest.approx(0, abs=1e-6))


def test_the_same_weights_give_the_same_bytes():
    """Concurrent imports write the same keys."""
    assert convert(WEIGHTS, INPUT, CATEGORIES) == convert(dict(reversed(WEIGHTS.items())), INPUT, CATEGORIES)


def test_the_labels_are_cocos_80_classes():
    names = dict(zip(detr.CATEGORIES, detr.LABELS, strict=True))
    assert len(set(detr.LABELS)) == 80
    some = {1: "person", 13: "stop sign", 27: "backpack", 46: "wine glass", 67: "dining table", 90: "toothbrush"}
    assert some.items() <= names.items()
    assert detr.LABELS[detr.GOLDEN.detections[0][0]] == "cat"
