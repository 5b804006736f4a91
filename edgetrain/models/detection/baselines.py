"""Score a constant box as a detector's baseline.

The baseline draws the same box for each class in every image. It needs no pixels, yet scores well on photographs with
one large object, so a detector has to beat it. With all labels at hand, the box is the median (`constant_metrics`).
Devices share no coordinates, so they count the hits of a fixed grid of boxes, and the best is chosen from the sum.

Coordinates are fractions of an image's sides. A *crowd* is COCO's box around many objects, which is not scored. AP50 is
the average precision if a box counts as right at an intersection over union of at least 0.5.
"""

from itertools import combinations, product
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.contracts.metrics import CONSTANT_AP50
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.scoring import average_precision
from edgetrain.models.detection.suppression import overlaps

# Each row is (class, xmin, ymin, xmax, ymax, 1 for a crowd). The class is -1 in the rows that only pad an image's
# objects.
Objects = npt.NDArray[np.float32]
#: The most steps along a side of the grid of candidates for the constant box.
MAX_GRID_STEPS: Final = 10
#: The overlap from which a box hits an object, as for AP50.
HIT: Final = 0.5


def constant_metrics(objects: Objects, labels: tuple[str, ...], weights: Array | None = None) -> dict[str, float]:
    """Return the AP50 of a constant box on images with these objects [images, rows, 6], as a metric."""
    return {CONSTANT_AP50: average_precision(constant_boxes(objects), objects, labels, weights)["ap50"]}


def constant_boxes(objects: Objects) -> list[tuple[Detection, ...]]:
    """Return, for each image, the median box of each class.

    The median is that of the other half of the images, so that no image gets a box that was made from its own objects.
    """
    of_others = (_medians(objects[1::2]), _medians(objects[::2]))
    return [of_others[image % 2] for image in range(len(objects))]


def grid_boxes(most: int) -> npt.NDArray[np.float64]:
    """Return all boxes [n, 4] whose edges lie on the finest grid that has at most `most` of them.

    The coarsest grid has one box, the whole image.
    """
    # A side with n steps has n * (n + 1) / 2 pairs of edges, and a box is one pair for each side.
    steps = max((n for n in range(1, MAX_GRID_STEPS + 1) if (n * (n + 1) // 2) ** 2 <= most), default=1)
    sides = [*combinations(np.linspace(0, 1, steps + 1), 2)]
    return np.array([(left, top, right, bottom) for (left, right), (top, bottom) in product(sides, sides)])


def count_hits(objects: Objects, classes: int, boxes: npt.NDArray[np.float64]) -> npt.NDArray[np.int64]:
    """Return [classes, 1 + boxes]: each class's objects, and in how many images each box hits one of them.

    The counts of several sets of images can be added, and contain no coordinates.
    """
    counts = np.zeros((classes, 1 + len(boxes)), np.int64)
    for rows in objects:
        # Leave out the padding and the crowds. `hits` is [objects, boxes].
        real = rows[(rows[:, 0] >= 0) & (rows[:, 5] == 0)]
        hits = overlaps(real[:, 1:5].astype(np.float64), boxes) >= HIT
        for label in np.unique(real[:, 0]):
            class_hits = hits[real[:, 0] == label]
            counts[int(label)] += np.append(len(class_hits), class_hits.any(0))
    return counts


def best_constant(counts: npt.NDArray[np.int64], images: int) -> float:
    """Return the AP50 of each class's best box, from `count_hits`.

    The box is drawn once in each of the `images`, always with the same score. So its AP50 is its precision times its
    recall. The result is the mean over the classes that have objects.
    """
    present = counts[counts[:, 0] > 0]
    hits = present[:, 1:].max(1)
    return float(np.mean(hits / images * (hits / present[:, 0]))) if len(present) else 0.0


def worse_than_constant(metrics: dict[str, float]) -> str | None:
    """Return a sentence if these metrics are those of a detector that does not beat a constant box, otherwise None."""
    if not {CONSTANT_AP50, "ap50"} <= metrics.keys() or metrics["ap50"] > metrics[CONSTANT_AP50]:
        return None
    return (
        f"ap50 is {metrics['ap50']:.4f}, and a constant box in every image has {metrics[CONSTANT_AP50]:.4f}: "
        "the model has not learned to find the objects, and needs more training or more images"
    )


def _medians(objects: Objects) -> tuple[Detection, ...]:
    """Return one detection for each class in these images: its median box, with the score 1. Crowds are left out."""
    rows = objects[(objects[..., 0] >= 0) & (objects[..., 5] == 0)]
    return tuple(
        Detection(int(label), 1.0, *np.median(rows[rows[:, 0] == label, 1:5], axis=0).tolist())
        for label in np.unique(rows[:, 0])
    )
