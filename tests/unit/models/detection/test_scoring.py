"""The constant box, and the choice of a score threshold."""

import numpy as np
import pytest

from edgetrain.models.detection.baselines import (
    best_constant,
    constant_boxes,
    constant_metrics,
    count_hits,
    grid_boxes,
    worse_than_constant,
)
from edgetrain.models.detection.centres import with_mirrored
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.thresholds import counts_of, lowest_doubtful, thresholds_of

LEFT = (0.0, 0.0, 0.25, 0.5)
RIGHT = (0.75, 0.0, 1.0, 0.5)
NOBODY = (-1, 0, 0, 0, 0, 0)


def make_images(*boxes):
    return np.array([[(0, *box, 0), NOBODY] for box in boxes], np.float32)


def test_a_constant_box_finds_objects_that_are_always_in_one_place():
    assert constant_metrics(make_images(*[LEFT] * 6), ("a",)) == {"constant_ap50": pytest.approx(1)}


def test_no_image_gets_a_box_from_its_own_objects():
    assert constant_boxes(make_images(LEFT, RIGHT)) == [(Detection(0, 1.0, *RIGHT),), (Detection(0, 1.0, *LEFT),)]
    assert constant_metrics(make_images(LEFT), ("a",)) == {"constant_ap50": 0}


@pytest.mark.parametrize(("ap50", "is_worse"), [(0.45, True), (0.62, True), (0.63, False)])
def test_a_detector_has_to_beat_the_constant_box(ap50, is_worse):
    assert (worse_than_constant({"ap50": ap50, "constant_ap50": 0.62}) is not None) == is_worse


def test_versions_without_a_constant_box_are_not_judged():
    assert worse_than_constant({"ap50": 0.0}) is None


def best_threshold(found, objects, labels):
    chosen = thresholds_of(counts_of(found, objects, labels))
    return None if chosen is None else chosen.min_score


def test_the_threshold_is_in_the_middle_between_the_right_and_the_wrong_detections():
    found = [[Detection(0, 0.605, *LEFT), Detection(0, 0.195, *RIGHT)], [Detection(0, 0.8, *LEFT)]]
    assert best_threshold(found, make_images(LEFT, LEFT), ("a",)) == 0.4


def test_a_wrong_detection_is_accepted_for_several_right_ones():
    found = [
        [Detection(0, 0.155, *LEFT)],
        [Detection(0, 0.155, *LEFT)],
        [Detection(0, 0.9, *LEFT), Detection(0, 0.5, *RIGHT)],
    ]
    assert best_threshold(found, make_images(LEFT, LEFT, LEFT), ("a",)) == 0.1


@pytest.mark.parametrize("found", [[], [Detection(0, 0.9, *RIGHT)]])
def test_without_a_right_detection_there_is_no_threshold(found):
    assert best_threshold([found], make_images(LEFT), ("a",)) is None


def test_mirrored_objects_follow_the_others():
    np.testing.assert_array_equal(with_mirrored(make_images(LEFT))[:, 0], make_images(LEFT, RIGHT)[:, 0])


def test_one_doubtful_object_among_many_does_not_pull_the_threshold_to_its_score():
    found = [[Detection(0, 0.805, *LEFT)]] * 29 + [[Detection(0, 0.075, *LEFT)]]
    assert best_threshold(found, make_images(*[LEFT] * 30), ("a",)) == 0.43


def test_one_detection_for_four_images_is_doubtful_on_either_side_of_the_threshold():
    right = [0.9] * 8 + [0.625, 0.565, 0.535, 0.505]
    wrong = [0.495, 0.455, 0.355, 0.1]
    found = [[Detection(0, score, *LEFT)] for score in right]
    found[0] += [Detection(0, score, *RIGHT) for score in wrong]
    least, doubt = thresholds_of(counts_of(found, make_images(*[LEFT] * 12), ("a",)))
    doubtful = {score for score in right + wrong if lowest_doubtful(least, doubt) < score < doubt}
    assert min(doubtful) < least < max(doubtful)
    assert doubtful == set(sorted(right + wrong, key=lambda score: abs(score - least))[:3])


def test_a_certain_detector_has_no_doubts_about_its_usual_scores():
    least, doubt = thresholds_of(counts_of([[Detection(0, 0.95, *LEFT)]] * 8, make_images(*[LEFT] * 8), ("a",)))
    assert (least, doubt, lowest_doubtful(least, doubt)) == pytest.approx((0.48, 0.72, 0.24), abs=1e-3)


def test_the_best_box_of_a_grid_from_counts_that_add():
    objects = make_images(LEFT, LEFT, LEFT, RIGHT, RIGHT)
    boxes = grid_boxes(100)
    # a box hits one object, and a crowd is none
    objects[0, 1] = (0, *LEFT, 0)
    objects[1, 1] = (1, *LEFT, 1)
    counts = count_hits(objects[:2], 2, boxes) + count_hits(objects[2:], 2, boxes)
    assert (len(boxes), boxes.min(), boxes.max(), len(grid_boxes(99))) == (100, 0, 1, 36)
    assert best_constant(counts, 5) == pytest.approx(3 / 5 * 3 / 6)
