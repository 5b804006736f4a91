"""The `Detection` of one object, and the decoding of a detector's raw outputs into the detections in an image.

Decoding scores each anchor, turns the confident ones into boxes (`boxes.py`), and keeps the best of those that overlap
(`suppression.py`). The web app has the same steps in TypeScript, and golden vectors keep both equal (ADR 10).

An *anchor* is a fixed reference box. For each one, a detector returns a logit for each class, and four numbers that
encode a box relative to it. The *spec* is the version's `detector.json`, whose `decoder` names these two outputs.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.contracts import DetectorSpec
from edgetrain.errors import ModelDiverged
from edgetrain.models.detection.boxes import best_classes, compute_scores, decode_boxes
from edgetrain.models.detection.suppression import (
    AVERAGED_CELLS_PER_OBJECT,
    MIN_AVERAGED_SCORE,
    average_boxes,
    suppress,
)

#: Digits after the decimal point. The last one is less than a hundredth of a pixel in the largest image, and further
#: ones may differ between processors.
DIGITS = 6


@dataclass(frozen=True)
class Detection:
    """One object: its index among the detector's labels, its score, and its box.

    The edges are fractions, from 0 to 1, of the upright image's width and height.
    """

    label: int
    score: float
    xmin: float
    ymin: float
    xmax: float
    ymax: float

    def row(self) -> list[int | float]:
        """Return the API's format, [class, score, xmin, ymin, xmax, ymax], rounded to six decimals."""
        values = (self.score, self.xmin, self.ymin, self.xmax, self.ymax)
        return [self.label, *(round(value, DIGITS) for value in values)]


def detections_of(
    outputs: Mapping[str, npt.NDArray[Any]],
    anchors: npt.NDArray[np.float64],
    spec: DetectorSpec,
    *,
    min_score: float | None = None,
    max_detections: int | None = None,
) -> tuple[Detection, ...]:
    """Convert the model's raw outputs, by name and without their batch dimension, into detections, best first.

    Each anchor contributes its most likely class if that scores at least `min_score`.
    Boxes are clipped to the image, and dropped if nothing remains. `min_score` and `max_detections` default to the
    spec's values. `anchors` is [anchors, 4], and both outputs have a row for each anchor.

    If the spec has `average_iou`, each kept box is replaced by a weighted average of the boxes that overlap it by more
    than that.

    Raises:
        ModelDiverged: an output is not a finite number.
    """
    encodings = outputs[spec.decoder.boxes]
    logits = outputs[spec.decoder.logits]
    if not (np.isfinite(encodings).all() and np.isfinite(logits).all()):
        raise ModelDiverged(f"the detector of task {spec.task!r} returned numbers that are not finite")
    labels, scores = best_classes(logits, background=spec.decoder.background)
    threshold = spec.min_score if min_score is None else min_score
    if spec.average_iou is None:
        candidates = np.flatnonzero(scores >= threshold)
    else:
        # Boxes below the threshold are never reported, but take part in the averages.
        candidates = np.flatnonzero(scores >= min(threshold, MIN_AVERAGED_SCORE))
        # A weak detector has thousands of these, so only the best ones are decoded.
        max_cells = AVERAGED_CELLS_PER_OBJECT * max(spec.max_detections, limits.USUAL_DETECTIONS)
        candidates = candidates[np.argsort(-scores[candidates], kind="stable")[:max_cells]]
    # From here on, the arrays have only the candidates, and `eligible` and `kept` are positions among these.
    boxes = decode_boxes(encodings[candidates], anchors[candidates], spec.decoder)
    scores = scores[candidates]
    labels = labels[candidates]
    eligible = np.flatnonzero((scores >= threshold) & (boxes[:, 2:] > boxes[:, :2]).all(axis=1))
    best = suppress(
        boxes[eligible],
        scores[eligible],
        labels[eligible],
        iou=spec.iou,
        across_classes=spec.across_classes,
        limit=spec.max_detections if max_detections is None else max_detections,
    )
    kept = eligible[best]
    final_boxes = boxes[kept]
    if spec.average_iou is not None:
        # [kept, candidates]: each candidate's score for the class of each kept box. A background's logit shifts the
        # classes by one.
        votes = compute_scores(logits[candidates]).T[labels[kept] + int(spec.decoder.background)]
        final_boxes = average_boxes(final_boxes, boxes, votes, spec.average_iou)
    return tuple(
        Detection(int(labels[i]), float(scores[i]), *box) for i, box in zip(kept, final_boxes.tolist(), strict=True)
    )
