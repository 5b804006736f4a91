"""Name the boxes of a detector."""

import numpy as np
import pytest

from edgetrain import LocalDetector, keys
from edgetrain.contracts.drift import Counts, Histogram, Reference
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.runtime.detector import Detector
from edgetrain.predicting.boxes import label_detections
from edgetrain.tasks.builtin import objects


def detected(detector, rgb, min_score=None):
    return label_detections(detector.detect(rgb, min_score=min_score), detector.labels)


def test_a_detector_returns_names(tmp_path):
    for name, body in objects.pretrained_files().items():
        (tmp_path / name).write_bytes(body)
    detector = Detector(tmp_path)
    best, *_ = detected(detector, read_image(objects.golden_image()).rgb, min_score=0.3)
    assert (best.label, best.caption) == (detector.spec.labels[best.label_index], f"{best.label} {best.score:.2f}")
    assert detected(detector, np.zeros((8, 8, 3), np.uint8)) == ()


@pytest.mark.filterwarnings("error:.*far outside")
def test_a_local_detector_warns_of_an_image_far_outside_the_training_data(tmp_path):
    rgb = read_image(objects.golden_image()).rgb
    usual = Histogram(subject="input", name="brightness", centre=rgb.mean(), scale=5, bins={0: 100})
    ranges = {"brightness": (usual.centre - 10, usual.centre + 10)}
    reference = Reference(counts=Counts(answers=100, histograms=(usual,)), ranges=ranges)
    for name, body in {**objects.pretrained_files(), keys.REFERENCE_FILE: reference.model_dump_json().encode()}.items():
        (tmp_path / name).write_bytes(body)
    detector = LocalDetector(tmp_path)
    assert detector.detect(rgb, min_score=0.3) == detected(Detector(tmp_path), rgb, min_score=0.3) != ()
    with pytest.warns(UserWarning, match="brightness is far outside the training data"):
        detector.detect(np.zeros_like(rgb))
