"""Represent the bounding boxes in an image, check that they are in COCO's form, and encode them as labels.

All boxes here are (x, y, width, height) in pixels, from the top left corner.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Final, overload

import numpy as np
import numpy.typing as npt

from edgetrain.errors import DataFileInvalid
from edgetrain.models.detection.centres import OBJECT_NUMBERS

Numbers = npt.NDArray[np.float64]

EXPECTED: Final = "expected [x, y, width, height] in pixels"
#: If a larger fraction of the boxes extends beyond the images, and all would fit as corners or with their centres
#: first, they are refused as being in that form.
OUTSIDE: Final = 0.2
#: A row of `Boxes`, with the fields of `Box`. Its "box" is (xmin, ymin, width, height).
BOX: Final = np.dtype([("id", "i8"), ("label", "i4"), ("box", "f8", 4), ("crowd", "?")])


@dataclass(frozen=True, slots=True)
class Box:
    """An object in an image, in pixels of the upright image.

    `id` is that of its annotation, and `label` is its class's number. A `crowd` is a region that is ignored in
    training, as COCO's `iscrowd` marks it.
    """

    id: int
    label: int
    xmin: float
    ymin: float
    width: float
    height: float
    crowd: bool = False


class Boxes(Sequence[Box]):
    """A sequence of `Box`, stored as rows of the type `BOX`, which take a fifth of the memory."""

    def __init__(self, rows: npt.NDArray[np.void]) -> None:
        self._rows = rows

    def __len__(self) -> int:
        return len(self._rows)

    @overload
    def __getitem__(self, place: int) -> Box: ...
    @overload
    def __getitem__(self, place: slice) -> Sequence[Box]: ...
    def __getitem__(self, place: int | slice) -> Box | Sequence[Box]:
        if isinstance(place, slice):
            return Boxes(self._rows[place])
        row = self._rows[place]
        xmin, ymin, width, height = row["box"].tolist()
        return Box(int(row["id"]), int(row["label"]), xmin, ymin, width, height, bool(row["crowd"]))


def cut(boxes: Numbers, width: float, height: float) -> Numbers:
    """Clip boxes [n, 4] (x, y, width, height) to the image.

    A box outside the image, or without area, has no area afterwards.
    """
    edges = np.array([width, height])
    low = np.clip(boxes[:, :2], 0, edges)
    high = np.clip(boxes[:, :2] + boxes[:, 2:], 0, edges)
    within = np.concatenate([low, np.maximum(high - low, 0)], 1)
    # A box that is inside keeps its exact numbers, which `high - low` could change by rounding.
    inside = np.all((boxes[:, :2] >= 0) & (boxes[:, :2] + boxes[:, 2:] <= edges), axis=1, keepdims=True)
    return np.where(inside, boxes, within)


def check_boxes(boxes: Numbers, sizes: Numbers) -> None:
    """Check that boxes [n, 4] are (x, y, width, height) in pixels.

    `sizes` [n, 2] are the width and the height of each box's image, or 0 if they are unknown.

    Raises:
        DataFileInvalid: they seem to be fractions of the image, corners, or to begin with their centres.
    """
    ends = boxes[:, :2] + boxes[:, 2:]
    # `ends` [n, 2] are the right and lower edges. This needs at least one box.
    if (ends <= 1).all():
        raise DataFileInvalid(
            f"all boxes are smaller than one pixel, such as {boxes[0].tolist()}: {EXPECTED}, not fractions of the image"
        )
    known = (sizes > 0).all(1)
    # `corners` and `centres` [n] say whether a box would fit into its image in that other form. Each comparison allows
    # one pixel for rounding.
    corners = known & (boxes[:, 2:] > boxes[:, :2]).all(1) & (boxes[:, 2:] <= sizes + 1).all(1)
    outside = known & (ends > sizes + 1).any(1)
    halves = boxes[:, 2:] / 2
    centres = known & (boxes[:, :2] >= halves - 1).all(1) & (boxes[:, :2] + halves <= sizes + 1).all(1)
    if outside.mean() > OUTSIDE and (corners.all() or centres.all()):
        place = int(np.argmax(outside))
        other = "[xmin, ymin, xmax, ymax]" if corners.all() else "the centre, width and height"
        raise DataFileInvalid(
            f"box {boxes[place].tolist()} extends beyond its image, like many others: {EXPECTED}, not {other}"
        )


def encode_objects(boxes: Iterable[Box], width: int, height: int, most: int) -> npt.NDArray[np.float32]:
    """Return an image's boxes as a detector's label, which has `most` rows, with the largest box first.

    A row is (class, xmin, ymin, xmax, ymax, crowd), with the edges as fractions of the image's `width` and `height`.
    Unused rows have the class -1, and zeros. If there are more than `most` boxes, the smallest are left out.
    `edgetrain.models.detection.centres` reads this form.
    """
    rows: list[tuple[Any, ...]] = []
    for box in sorted(boxes, key=lambda box: -box.width * box.height)[:most]:
        edges = (box.xmin / width, box.ymin / height, (box.xmin + box.width) / width, (box.ymin + box.height) / height)
        # Only the upper limit is applied: the boxes are expected to be clipped already (see `cut`).
        rows.append((box.label, *(min(edge, 1.0) for edge in edges), box.crowd))
    objects = np.zeros((most, OBJECT_NUMBERS), np.float32)
    objects[:, 0] = -1
    objects[: len(rows)] = np.array(rows).reshape(-1, OBJECT_NUMBERS)
    return objects
