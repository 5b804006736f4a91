"""Score detections by COCO's average precision (AP), computed by COCO's own tool, `pycocotools`.

T.-Y. Lin et al.: "Microsoft COCO: Common Objects in Context" (ECCV 2014). Evaluations and baselines of detectors call
`average_precision`. Tallies and the choice of a score threshold use `matches_of`.

All functions take the same three arguments:

- `detected` has the model's detections for each image.
- `objects` [images, most, 6] has the true objects, each as (class, xmin, ymin, xmax, ymax, crowd). `most` is the room
  for one image's objects, and rows with the class -1 are padding.
- `labels` are the names of the classes.

Coordinates are fractions of the image's width and height. An *overlap* is the intersection over union (IoU) that a
detection needs with an object of its class to be right. COCO uses ten, from 0.5 to 0.95. A *crowd* is one box around a
group of objects: it does not count as an object, and detections in it are neither right nor wrong.
"""

import contextlib
import io
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.models.detection.detections import Detection

#: The tool expects pixels: every image is treated as a square of this size.
SIDE: Final = 1000.0
#: The recalls at which COCO takes the precision.
RECALLS: Final = np.linspace(0, 1, 101)


@dataclass(frozen=True)
class Matches:
    """The detections of one class in all images, with their `scores` [detections], and the number of its `objects`.

    `right` and `wrong` are [overlaps, detections], for the overlaps from 0.5 to 0.95. A detection in a crowd is
    neither. `images` has the number of each detection's image, and `object_images` that of each object's.
    """

    scores: npt.NDArray[np.float64]
    right: npt.NDArray[np.bool_]
    wrong: npt.NDArray[np.bool_]
    objects: int
    images: Array
    object_images: Array


def matches_of(
    detected: Sequence[Sequence[Detection]], objects: npt.NDArray[np.float32], labels: Sequence[str]
) -> dict[int, Matches]:
    """Match detections with objects. The result has each class that was detected or has objects, by its number."""
    cases = defaultdict[int, list[Any]](list)
    # `evalImgs` has an entry for each class and image, which is None if that has neither objects nor detections.
    for case in filter(None, _evaluated(detected, objects, labels).evalImgs):
        cases[int(case["category_id"])].append(case)
    matches = {}
    for label, class_cases in cases.items():
        # In the tool's names, `dt` are detections and `gt` objects. A match is the id of the partner, or 0 for none.
        scores, matched, ignored, crowds = (
            np.concatenate([case[name] for case in class_cases], axis=-1)
            for name in ("dtScores", "dtMatches", "dtIgnore", "gtIgnore")
        )
        counted = ignored == 0
        numbers = [case["image_id"] for case in class_cases]
        images, object_images = (
            np.repeat(numbers, [len(case[name]) for case in class_cases]) for name in ("dtScores", "gtIgnore")
        )
        is_object = crowds == 0
        right = counted & (matched > 0)
        wrong = counted & (matched == 0)
        matches[label] = Matches(scores, right, wrong, int(is_object.sum()), images, object_images[is_object])
    return matches


def errors_by_image(
    detected: Sequence[Sequence[Detection]], objects: npt.NDArray[np.float32], labels: Sequence[str]
) -> npt.NDArray[np.int64]:
    """Return [images, 2]: the missed objects and the wrong detections in each image, at an overlap of one half."""
    errors = np.zeros((len(objects), 2), np.int64)
    for case in filter(None, _evaluated(detected, objects, labels).evalImgs):
        # Row 0 is that of the first overlap, one half.
        missed = (case["gtMatches"][0] == 0) & (case["gtIgnore"] == 0)
        wrong = (case["dtMatches"][0] == 0) & (case["dtIgnore"][0] == 0)
        errors[case["image_id"]] += missed.sum(), wrong.sum()
    return errors


def average_precision(
    detected: Sequence[Sequence[Detection]],
    objects: npt.NDArray[np.float32],
    labels: Sequence[str],
    weights: Array | None = None,
) -> dict[str, float]:
    """Return `ap50` and `ap`, averaged over the classes that have objects.

    `ap50` is the average precision at an overlap of one half, and `ap` its mean over the overlaps from 0.5 to 0.95. If
    there are no objects at all, both are 0. `weights` has a sample weight for each image.
    """
    if weights is not None:
        return weigh_precision(matches_of(detected, objects, labels), weights)
    # The tool's last two axes are the range of the objects' areas, and the limit on the detections in an image.
    # `_evaluated` leaves only one of each.
    by_class = _evaluated(detected, objects, labels).eval["precision"][:, :, :, 0, -1]  # [overlaps, recalls, classes]
    # The tool marks a class without objects with -1.
    present = by_class[:, :, (by_class > -1).all(axis=(0, 1))]
    if not present.size:
        return {"ap50": 0.0, "ap": 0.0}
    return {"ap50": float(present[0].mean()), "ap": float(present.mean())}


def weigh_precision(matches: Mapping[int, Matches], weights: Array) -> dict[str, float]:
    """Return what `average_precision` would if each image were repeated by its weight. COCO's tool takes no weights."""
    present = [one for one in matches.values() if weights[one.object_images].any()]
    if not present:
        return {"ap50": 0.0, "ap": 0.0}
    by_overlap = np.mean([_weigh_class(one, weights) for one in present], axis=0)
    return {"ap50": float(by_overlap[0]), "ap": float(by_overlap.mean())}


def _weigh_class(matches: Matches, weights: Array) -> list[float]:
    """Return a class's average precision at each overlap: the mean of the best precision from each of `RECALLS` on."""
    order = np.argsort(-matches.scores, kind="stable")
    factors = weights[matches.images[order]].astype(np.float64)
    right, wrong = ((flags[:, order] * factors).cumsum(1) for flags in (matches.right, matches.wrong))
    # The last column is the precision of recalls that are never reached.
    precisions = np.pad(right / np.maximum(right + wrong, np.spacing(0)), ((0, 0), (0, 1)))
    best = np.maximum.accumulate(precisions[:, ::-1], axis=1)[:, ::-1]
    recalls = right / weights[matches.object_images].sum(dtype=np.float64)
    return [float(row[np.searchsorted(reached, RECALLS)].mean()) for row, reached in zip(best, recalls, strict=True)]


def precision_by_class(
    detected: Sequence[Sequence[Detection]],
    objects: npt.NDArray[np.float32],
    labels: Sequence[str],
    weights: Array | None = None,
) -> dict[str, float]:
    """Return `ap50` of each class that occurs, by its label."""
    if weights is not None:
        matches = sorted(matches_of(detected, objects, labels).items())
        return {labels[at]: _weigh_class(one, weights)[0] for at, one in matches if weights[one.object_images].any()}
    # [recalls, classes], at the overlap of one half.
    by_class = _evaluated(detected, objects, labels).eval["precision"][0, :, :, 0, -1]
    return {
        label: float(precisions.mean())
        for label, precisions in zip(labels, by_class.T, strict=True)
        if (precisions > -1).all()
    }


def _evaluated(detected: Sequence[Sequence[Detection]], objects: npt.NDArray[np.float32], labels: Sequence[str]) -> Any:
    """Convert the objects and detections into COCO's format, and return the `COCOeval` that has scored them."""
    from pycocotools.coco import COCO
    from pycocotools.cocoeval import COCOeval

    # Ids begin at 1, because the tool takes 0 for "no match". A label of -1 only pads an image's objects.
    truths = [
        _annotation(image, int(label), box) | {"iscrowd": int(crowd), "id": 1 + image * objects.shape[1] + row}
        for image, rows in enumerate(objects)
        for row, (label, *box, crowd) in enumerate(rows.tolist())
        if label >= 0
    ]
    results = [
        _annotation(image, detection.label, (detection.xmin, detection.ymin, detection.xmax, detection.ymax))
        | {"score": detection.score}
        for image, detections in enumerate(detected)
        for detection in detections
    ]
    with contextlib.redirect_stdout(io.StringIO()):  # the tool prints its timing
        truth = COCO()
        predictions = COCO()
        images = [{"id": image} for image in range(len(objects))]
        classes = [{"id": number, "name": label} for number, label in enumerate(labels)]
        truth.dataset = {"images": images, "annotations": truths, "categories": classes}
        predictions.dataset = {
            "images": images,
            "annotations": [result | {"id": 1 + i, "iscrowd": 0} for i, result in enumerate(results)],
            "categories": classes,
        }
        truth.createIndex()
        predictions.createIndex()
        evaluation = COCOeval(truth, predictions, "bbox")
        # Evaluate only the range of all areas, with one limit. The tool's other ranges and limits would take three
        # quarters of the time. Its highest limit, 100 of a class in an image, would ignore what a detector reports.
        evaluation.params.areaRng = evaluation.params.areaRng[:1]
        evaluation.params.areaRngLbl = ["all"]
        evaluation.params.maxDets = [limits.MAX_DETECTIONS]
        evaluation.evaluate()
        evaluation.accumulate()
    return evaluation


def _annotation(image: int, label: int, box: Sequence[float]) -> dict[str, Any]:
    """Convert a box (xmin, ymin, xmax, ymax) in fractions into COCO's annotation: (x, y, width, height) in pixels."""
    xmin, ymin, xmax, ymax = (SIDE * edge for edge in box)
    width = xmax - xmin
    height = ymax - ymin
    return {
        "image_id": image,
        "category_id": label,
        "bbox": [xmin, ymin, width, height],
        "area": width * height,
    }
