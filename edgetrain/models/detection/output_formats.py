"""Read a detector's outputs as Ultralytics, torchvision and `transformers` write them.

A user's trainer, or the ONNX graph that it exports, may answer in any of these formats. The outputs' names say which
it is. `read_candidates` converts each into the same `Candidates`, and `select_detections` picks the final ones.
"""

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.predictions import BoxFormat
from edgetrain.errors import ModelDiverged
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.suppression import suppress

#: Format -> the names of its outputs.
OUTPUT_NAMES: Final[Mapping[BoxFormat, tuple[str, ...]]] = {
    "ultralytics": ("output0",),
    "torchvision": ("scores", "boxes", "labels"),
    "transformers": ("logits", "pred_boxes"),
}
EXPECTED_NAMES: Final = (
    "output0 (Ultralytics); boxes, labels and scores (torchvision); or logits and pred_boxes (transformers)"
)
#: Numbers of a box, and of one of Ultralytics's final detections: xmin, ymin, xmax, ymax, score, class.
BOX = 4
FINAL_ROW = 6
#: The overlap above which the weaker of two raw boxes of one class is dropped. It is Ultralytics's default.
MAX_OVERLAP: Final = 0.7


class Candidates(NamedTuple):
    """The possible objects in an image.

    `labels` [n] are classes from 0, and `scores` [n] are from 0 to 1. `boxes` [n, 4] are (xmin, ymin, xmax, ymax) as
    fractions of the image. With `need_suppression` they are raw, so several may cover the same object.
    """

    labels: Array
    scores: Array
    boxes: Array
    need_suppression: bool = False


def find_format(names: Collection[str]) -> BoxFormat | None:
    """Return the format whose outputs are among these names."""
    return next((name for name, outputs in OUTPUT_NAMES.items() if all(one in names for one in outputs)), None)


def read_candidates(
    box_format: BoxFormat, outputs: Mapping[str, Array], classes: int, size: tuple[int, ...]
) -> Candidates:
    """Decode the outputs for one image, without their batch axis.

    `size` begins with the height and the width that the model saw.

    Raises:
        ValueError: they do not fit the format or the number of classes. The message continues "the outputs have ...".
        ModelDiverged: a number is not finite.
    """
    arrays = [np.asarray(outputs[name], np.float64) for name in OUTPUT_NAMES[box_format]]
    if not all(np.isfinite(array).all() for array in arrays):
        raise ModelDiverged("the detector returned numbers that are not finite")
    # Width, height, width, height: Ultralytics and torchvision give their corners in pixels, and transformers in
    # fractions.
    pixels = np.array([size[1], size[0]] * 2)
    if box_format == "transformers":
        return _read_transformers(arrays[0], arrays[1], classes)
    if box_format == "torchvision":
        candidates = _read_torchvision(arrays[0], arrays[1], arrays[2], classes)
    else:
        candidates = _read_ultralytics(arrays[0], classes)
    if (wrong := candidates.scores[(candidates.scores < 0) | (candidates.scores > 1)]).size:
        raise ValueError(f"the score {wrong[0]:g}: expected 0 to 1")
    return candidates._replace(boxes=candidates.boxes / pixels)


def select_detections(candidates: Candidates, min_score: float, limit: int) -> tuple[Detection, ...]:
    """Return at most `limit` candidates with at least this score, best first, cut to the image."""
    labels = candidates.labels
    scores = candidates.scores
    boxes = candidates.boxes
    inside = boxes.clip(0, 1)
    # A score of 0 is dropped even if `min_score` is 0, and so is a box that has no area within the image.
    usable = np.flatnonzero((scores >= min_score) & (scores > 0) & (inside[:, 2:] > inside[:, :2]).all(axis=1))
    # `kept` has positions in `usable`. Overlaps are measured on the boxes before they are cut.
    if candidates.need_suppression:
        kept = suppress(
            boxes[usable], scores[usable], labels[usable], iou=MAX_OVERLAP, across_classes=False, limit=limit
        )
    else:
        kept = np.argsort(-scores[usable], kind="stable")[:limit].tolist()
    return tuple(Detection(int(labels[at]), float(scores[at]), *inside[at].tolist()) for at in usable[kept])


def _read_transformers(logits: Array, boxes: Array, classes: int) -> Candidates:
    """Read DETR's softmax, whose last class is "no object", or RT-DETR's sigmoid for each class.

    Both models answer with a fixed number of *queries*, each with one box. The number of logits shows which it is.
    """
    if logits.shape[1:] not in ((classes,), (classes + 1,)) or boxes.shape != (len(logits), BOX):
        raise ValueError(
            f"logits {[*logits.shape]} and pred_boxes {[*boxes.shape]} for an image: "
            f"expected [queries, {classes} or {classes + 1}] for {classes} labels, and [queries, {BOX}]"
        )
    corners = _to_corners(boxes)
    if logits.shape[1] == classes:
        # With a sigmoid, each query is a candidate once for each class. This form of it cannot overflow.
        scores = np.exp(-np.logaddexp(0, -logits))
        return Candidates(np.tile(np.arange(classes), len(logits)), scores.ravel(), corners.repeat(classes, axis=0))
    scores = np.exp(logits - np.logaddexp.reduce(logits, axis=1, keepdims=True))[:, :-1]
    return Candidates(scores.argmax(axis=1), scores.max(axis=1), corners)


def _read_torchvision(scores: Array, boxes: Array, labels: Array, classes: int) -> Candidates:
    """Read final detections whose label 0 is the background."""
    if scores.ndim != 1 or labels.shape != scores.shape or boxes.shape != (len(scores), BOX):
        raise ValueError(
            f"boxes {[*boxes.shape]}, labels {[*labels.shape]} and scores {[*scores.shape]} for an image: "
            f"expected [n, {BOX}], [n] and [n]"
        )
    if (wrong := labels[~np.isin(labels, np.arange(classes + 1))]).size:
        raise ValueError(f"the label {wrong[0]:g}: expected 1 to {classes}, or 0 for the background")
    kept = labels > 0
    return Candidates(labels[kept].astype(np.int64) - 1, scores[kept], boxes[kept])


def _read_ultralytics(output: Array, classes: int) -> Candidates:
    """Read final detections [n, 6], or the raw output [4 + classes, anchors], which has each box's centre and size."""
    if output.shape[1:] == (FINAL_ROW,):
        labels = output[:, -1]
        if (wrong := labels[~np.isin(labels, np.arange(classes))]).size:
            raise ValueError(f"the class {wrong[0]:g} in the last of {FINAL_ROW} columns: expected 0 to {classes - 1}")
        return Candidates(labels.astype(np.int64), output[:, BOX], output[:, :BOX])
    if output.shape[:-1] != (BOX + classes,):
        raise ValueError(
            f"the shape {[*output.shape]} for an image: expected [{BOX + classes}, anchors] for {classes} labels, "
            f"or [n, {FINAL_ROW}] with xmin, ymin, xmax, ymax, score and class"
        )
    scores = output[BOX:]
    return Candidates(scores.argmax(axis=0), scores.max(axis=0), _to_corners(output[:BOX].T), need_suppression=True)


def _to_corners(boxes: Array) -> Array:
    """Convert (centre x, centre y, width, height) into (xmin, ymin, xmax, ymax)."""
    return np.hstack([boxes[:, :2] - boxes[:, 2:] / 2, boxes[:, :2] + boxes[:, 2:] / 2])
