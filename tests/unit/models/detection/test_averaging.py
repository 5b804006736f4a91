"""A detector that averages overlapping boxes."""

import numpy as np
import pytest

from edgetrain.contracts import TensorSpec
from edgetrain.federated.protocol.features import FEATURES, list_program_features
from edgetrain.models.detection.anchors import ssd_anchors
from edgetrain.models.detection.centres import detector_of, read_answer
from edgetrain.models.detection.detections import detections_of
from edgetrain.models.detection.suppression import average_boxes
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.registry import get_task


class Averaging(Detection):
    average_boxes = True


def test_only_likely_and_overlapping_boxes_count():
    boxes = np.array([[0, 0, right, 1] for right in (0.5, 0.4, 0.25, 0.45, 0.1)])
    averages = average_boxes(boxes[[0, 4]], boxes, np.array([[0.8, 0.5, 0.7, 0.009, 0], [0, 0, 0, 0, 0.001]]), 0.6)
    # The weights are 0.8 squared and (0.5 * 0.8) squared: four to one.
    np.testing.assert_allclose(averages, [[0, 0, 0.48, 1], boxes[4]], rtol=1e-12)


@pytest.mark.parametrize("min_score", [0.5, 0.9, 1.0])
def test_a_threshold_moves_no_box(min_score):
    spec = detector_of(task_spec(Averaging(), "m", ()), 12)
    answer = np.random.default_rng(1).normal([-3] * 10 + [0, 0, 1, 1], [2] * 10 + [0.1] * 4, (12, 12, 14))
    given = read_answer(answer, only_peaks=False), ssd_anchors(spec.decoder.anchors, 96, 96), spec
    expected = [one.row() for one in detections_of(*given, min_score=0) if one.score >= min_score]
    assert [one.row() for one in detections_of(*given, min_score=min_score)] == expected
    assert bool(expected) == (min_score < 1)


def test_only_such_a_task_needs_upgraded_clients():
    plain, averaging = (task_spec(task, "m", ()) for task in (Detection(), Averaging()))
    assert "average_" not in plain.model_dump_json() + detector_of(plain, 12).model_dump_json()
    assert list_program_features(plain) == ("task_format_2",)
    assert {*list_program_features(averaging)} == {"task_format_2", "average_boxes"} <= FEATURES


def test_the_large_models_average_and_the_small_ones_do_not():
    tasks = map(get_task("detection").with_model, ("centrenet", "mobilenet", "mobilenet-large", "dinov2"))
    assert [task_spec(task, "m", ()).averages_boxes for task in tasks] == [False, False, True, True]


@pytest.mark.parametrize(("features", "most"), [("features", 16), ("rounded_features", 4)])
def test_a_detector_on_a_large_backbone_takes_fewer_images_in_a_request(features, most):
    spec = task_spec(Averaging(), "m", ()).model_copy(update={"features": TensorSpec(name=features, shape=(8,))})
    detector = detector_of(spec, 12)
    assert describe_interface(spec).most_instances == describe_interface(detector).most_instances == most
    assert ("most_instances" in detector.model_dump_json()) == (most < 16)
