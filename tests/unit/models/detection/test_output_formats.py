"""The same two objects in the outputs of Ultralytics, torchvision and `transformers`,
and outputs that fit none of them.
"""

import numpy as np
import pytest

from edgetrain.errors import ModelDiverged
from edgetrain.models.detection.output_formats import find_format, read_candidates, select_detections

SIZE = (200, 400)
EXPECTED = [[2, 0.9, 0.25, 0.25, 0.75, 0.75], [0, 0.6, 0.0, 0.0, 0.25, 0.5]]
CORNERS = [[0, 0, 100, 100], [100, 50, 300, 150]]
CENTRES = [[0.125, 0.25, 0.25, 0.5], [0.5, 0.5, 0.5, 0.5]]
CHANCES = np.array([[0.6, 0.1, 0.1], [0.02, 0.03, 0.9]])
#: The third anchor overlaps the second.
RAW = np.array([[50, 50, 100, 100, *CHANCES[0]], [200, 100, 200, 100, *CHANCES[1]], [204, 100, 200, 100, 0, 0, 0.8]]).T


def rows_of(outputs, min_score=0.5):
    candidates = read_candidates(find_format(outputs), outputs, 3, SIZE)
    return [one.row() for one in select_detections(candidates, min_score, 100)]


@pytest.mark.parametrize(
    "outputs",
    [
        {"output0": RAW},
        {"output0": [[*CORNERS[0], 0.6, 0], [*CORNERS[1], 0.9, 2], [0] * 6]},
        {"boxes": [*CORNERS, CORNERS[0]], "labels": [1, 3, 0], "scores": [0.6, 0.9, 0.99]},
        {"logits": np.log(np.c_[CHANCES, 1 - CHANCES.sum(1)]) + 5, "pred_boxes": CENTRES},
        {"logits": np.log(CHANCES / (1 - CHANCES)), "pred_boxes": CENTRES},
    ],
    ids=["raw", "final", "torchvision", "softmax", "sigmoid"],
)
def test_each_format_gives_the_same_objects(outputs):
    assert rows_of(outputs) == EXPECTED


def test_an_image_may_have_no_object():
    assert rows_of({"output0": np.zeros((0, 6))}) == rows_of({"output0": np.zeros((300, 6))}, 0) == []
    assert rows_of({"boxes": np.zeros((0, 4)), "labels": [], "scores": []}) == []


@pytest.mark.parametrize(
    ("outputs", "message"),
    [
        ({"output0": np.zeros((84, 21))}, r"expected \[7, anchors\] for 3 labels"),
        ({"output0": [[0, 0, 9, 9, 0.5, 0.7]]}, "the class 0.7 in the last of 6 columns"),
        ({"output0": RAW * 2}, "the score 1.2"),
        ({"boxes": CORNERS, "labels": [0.6, 0.9], "scores": [1, 3]}, "the label 0.6: expected 1 to 3"),
        ({"logits": np.zeros((2, 92)), "pred_boxes": CENTRES}, r"expected \[queries, 3 or 4\]"),
    ],
)
def test_what_does_not_fit_is_named(outputs, message):
    with pytest.raises(ValueError, match=message):
        rows_of(outputs)


def test_numbers_that_are_not_finite_are_a_divergence():
    with pytest.raises(ModelDiverged):
        rows_of({"output0": RAW * np.nan})
