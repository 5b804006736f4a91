"""Reduce the boxes that cover the same object to one.

`suppress` keeps the most likely box (non-maximum suppression), and `average_boxes` refines it by the others.

A detector proposes a box with a score for each *cell* of its output. `detections.py` decodes the best ones, and then
calls these functions. A box is (xmin, ymin, xmax, ymax), as fractions of the image. The *overlap* of two boxes, or
`iou`, is the area of their intersection divided by that of their union.
"""

from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64

#: The number of boxes that `suppress` compares with all others in one NumPy call. One call for each box is slower.
BLOCK: Final = 64
#: Boxes with a lower score are part of no average. It is fixed, so that a box does not depend on a request's threshold.
MIN_AVERAGED_SCORE: Final = 0.01
#: A detector that averages boxes decodes only the cells with the best scores: this many for each object that it may
#: report. A weak detector has thousands above `MIN_AVERAGED_SCORE`.
AVERAGED_CELLS_PER_OBJECT: Final = 15


def overlaps(some: Float64, boxes: Float64) -> Float64:
    """Return the intersection over union [m, n] of `some` boxes [m, 4] with other `boxes` [n, 4].

    A box is (xmin, ymin, xmax, ymax). Two empty boxes have the overlap 0.
    """
    # The sides of the intersections, [m, n] each. A side is negative if the boxes do not meet along that axis.
    width, height = (
        np.minimum(some[:, None, at + 2], boxes[:, at + 2]) - np.maximum(some[:, None, at], boxes[:, at])
        for at in (0, 1)
    )
    shared = np.maximum(width, 0.0) * np.maximum(height, 0.0)
    union = _area(some)[:, None] + _area(boxes) - shared
    shares: Float64 = np.divide(shared, union, out=np.zeros_like(shared), where=union > 0)
    return shares


def suppress(
    boxes: Float64,
    scores: Float64,
    labels: npt.NDArray[Any],
    *,
    iou: float,
    across_classes: bool,
    limit: int,
) -> list[int]:
    """Return the indices of the boxes to keep, at most `limit`, best score first. Equal scores keep their order.

    A box is dropped if it overlaps a kept one of the same label by more than `iou`. With `across_classes`, a kept box
    of any label counts. `boxes` is [n, 4], and `scores` and `labels` are [n].
    """
    waiting = np.argsort(-scores, kind="stable")
    kept: list[int] = []
    while waiting.size and len(kept) < limit:
        block = waiting[:BLOCK]
        # [block, waiting]. The block is the beginning of `waiting`, so `place` is a position in both.
        covers = overlaps(boxes[block], boxes[waiting]) > iou
        if not across_classes:
            covers &= labels[block, None] == labels[waiting]
        is_suppressed = np.zeros(len(waiting), bool)
        for place, best in enumerate(block.tolist()):
            if not is_suppressed[place]:
                kept.append(best)
                is_suppressed |= covers[place]
        waiting = waiting[BLOCK:][~is_suppressed[BLOCK:]]
    return kept[:limit]


def average_boxes(kept: Float64, boxes: Float64, scores: Float64, iou: float) -> Float64:
    """Replace each of the `kept` boxes [m, 4] by an average of the `boxes` [n, 4] that overlap it by more than `iou`.

    A kept box that none overlaps stays as it is. `scores` [m, n] are those of the boxes for each kept one's class.
    A box has the weight (score · overlap)². This is a form of box voting (Gidaris and Komodakis,
    "Object Detection via a Multi-Region and Semantic Segmentation-Aware CNN Model", 2015).
    """
    shared = overlaps(kept, boxes)
    weights = np.where((shared > iou) & (scores >= MIN_AVERAGED_SCORE), shared * scores, 0.0) ** 2
    totals = weights.sum(axis=1, keepdims=True)
    averages: Float64 = np.divide(weights @ boxes, totals, out=kept.copy(), where=totals > 0).clip(0.0, 1.0)
    return averages


def _area(boxes: Float64) -> Float64:
    sides = np.maximum(boxes[:, 2:] - boxes[:, :2], 0.0)
    areas: Float64 = sides[:, 0] * sides[:, 1]
    return areas
