"""Images with more objects than COCO's limit of 100."""

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.models.detection.centres import OBJECT_SIZE, detector_of
from edgetrain.models.detection.corrections import checked_objects
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.detection.scoring import average_precision
from edgetrain.models.inference.answers import collect_detections, parse_answers
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.runtime.metrics.evaluation import detections_in
from edgetrain.tasks.builtin import detection
from edgetrain.tasks.compiler.specs import task_spec

CELLS = 48


class Averaging(detection.Detection):
    average_boxes = True


def make_spec(most, task=detection.Detection):
    return task_spec(task().with_labels(("pill",)).with_objects(most), "m", ())


def make_tray(pills):
    """Return the true objects of an image, and a network's output in which 3 x 3 cells see each of them."""
    objects = np.zeros((1, pills, 6), np.float32)
    answer = np.zeros((1, CELLS, CELLS, 5), np.float32)
    answer[..., 0] = -20
    for pill in range(pills):
        row, column = 3 * np.array(divmod(pill, CELLS // 3))
        objects[0, pill, 1:5] = np.array([column, row, column + 3, row + 3]) / CELLS
        for down, right in np.ndindex(3, 3):
            # The cells beside the centres of the first pills are more confident than the centres of the last.
            logit = 6 - pill / 50 - 0.1 * ((down, right) != (1, 1))
            size = np.log(3 / CELLS / OBJECT_SIZE)
            answer[0, row + down, column + right] = (logit, 1 - down, 1 - right, size, size)
    return objects, answer


@pytest.mark.parametrize(("most", "limit"), [(1, 100), (64, 100), (65, 128), (140, 256), (999, 256)])
def test_the_limit_follows_the_room_for_objects(most, limit):
    assert detector_of(make_spec(most), CELLS).max_detections == limit


@pytest.mark.parametrize("task", [detection.Detection, Averaging])
@pytest.mark.parametrize("pills", [140, limits.PICTURE_OBJECTS])
def test_a_perfect_detector_finds_all_and_has_the_full_score(task, pills):
    objects, answer = make_tray(pills)
    found = detections_in(make_spec(pills, task), answer)
    assert len(found[0]) == pills
    assert average_precision(found, objects, ("pill",)) == pytest.approx({"ap50": 1, "ap": 1})
    assert average_precision(found, objects, ("pill",), np.ones(1))["ap50"] == pytest.approx(1)
    counts = findings_in(found, objects, ("pill",), 0.3).classes["pill"]
    assert (counts.objects, counts.right, counts.wrong) == (pills, pills, 0)
    # A device sends all its boxes as feedback.
    assert len(checked_objects([[0, *one.row()[2:]] for one in found[0]], ("pill",))) == pills


def test_a_program_of_format_1_keeps_the_limit_that_its_devices_accept():
    assert detector_of(make_spec(140).model_copy(update={"format": 1}), CELLS).max_detections == 100


def test_a_cut_is_known_after_a_request():
    interface = describe_interface(make_spec(1))
    boxes = [Detection(0, score, 0, 0, 1, 1) for score in (0.9, 0.8, 0.7)]
    answers = collect_detections(interface, [boxes[:2], boxes], most=2)
    assert parse_answers(interface, answers.to_documents()).cut_rows == (1,)
