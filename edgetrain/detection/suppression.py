"""Non-maximum suppression: of boxes that cover the same object, keep the most likely one."""

from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.support.array_types import Float64

#: Boxes that are compared with all others at once: many NumPy calls for one box each take longer.
BLOCK: Final = 64


def overlaps(some: Float64, boxes: Float64) -> Float64:
    """Return the intersection over union [m, n] of `some` [m, 4] with `boxes` [n, 4] (xmin, ymin, xmax, ymax); 0 if both are empty."""
    low = np.maximum(some[:, None, :2], boxes[:, :2])
    high = np.minimum(some[:, None, 2:], boxes[:, 2:])
    sides = np.maximum(high - low, 0.0)
    shared = sides[..., 0] * sides[..., 1]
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
    """Return the indices of the boxes to keep, at most `limit`, best score first; of equal scores the earlier first.

    A box is dropped if it overlaps a kept one of the same label, or (`across_classes`) of any label, by more than `iou`.
    """
    waiting = np.argsort(-scores, kind="stable")
    kept: list[int] = []
    while waiting.size and len(kept) < limit:
        block = waiting[:BLOCK]
        covers = overlaps(boxes[block], boxes[waiting]) > iou
        if not across_classes:
            covers &= labels[block, None] == labels[waiting]
        gone = np.zeros(len(waiting), bool)
        for place, best in enumerate(block.tolist()):
            if not gone[place]:
                kept.append(best)
                gone |= covers[place]
        waiting = waiting[BLOCK:][~gone[BLOCK:]]
    return kept[:limit]


def _area(boxes: Float64) -> Float64:
    sides = np.maximum(boxes[:, 2:] - boxes[:, :2], 0.0)
    areas: Float64 = sides[:, 0] * sides[:, 1]
    return areas
