"""Store the annotated objects of a data set in one NumPy table, at some 50 bytes each, and parse COCO's boxes.

A large data set has millions of objects, which would take far more memory as Python objects. The readers fill an
`AnnotationTable`: `coco_file.py` for COCO, and `label_files.py` for YOLO and Pascal VOC. `image_splits.py` then removes
duplicates with `each_once`.

An *object* is one annotated thing in an image. Its *outline* is a polygon around it, which COCO calls `segmentation`.
A *crowd* is one box around a group of objects; objects that the other formats mark as ignored are stored as crowds too.
"""

import math
from array import array
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.values import number_of

#: One object. `image` and `category` are positions in the reader's lists of images and of categories, and not the
#: file's ids. `box` is (x, y, width, height), where x and y are the top left corner. `drawn` says that the object was
#: annotated with an outline.
THING: Final = np.dtype(
    [("id", "i8"), ("image", "i4"), ("category", "i4"), ("box", "f8", 4), ("crowd", "?"), ("drawn", "?")]
)
#: The multiplier of the hash in `each_once`: an odd number whose multiples spread over all bits.
MIXER: Final = np.uint64(0x9E3779B97F4A7C15)
#: How many boxes `corners` examines at once, which bounds the memory of its temporary arrays.
AT_ONCE: Final = 65_536
#: By this fraction a recorded area may differ from width times height, because annotation tools round them.
ROUNDED: Final = 0.01
#: No side of an image and no coordinate is larger.
MAX_COORDINATE: Final = 2**31
#: An array [objects] of the type `THING`.
Annotations = npt.NDArray[np.void]
#: (x, y, width, height).
BoxNumbers = tuple[float, float, float, float]


class AnnotationTable:
    """A table to which objects are added one by one."""

    def __init__(self) -> None:
        # Flat arrays with, for each object: its id, (image, category), four numbers of the box, (crowd, drawn), and its
        # area. The areas are only for `corners`.
        self._ids = array("q")
        self._places = array("i")
        self._boxes = array("d")
        self._flags = array("b")
        self._areas = array("d")

    def add(
        self, id_: int, image: int, category: int, box: BoxNumbers, area: float, *, crowd: bool, drawn: bool
    ) -> None:
        """Add an object. `id_` is below 0 if it has none, and `area` 0 if it is unknown."""
        self._ids.append(id_)
        self._places.extend((image, category))
        self._boxes.extend(box)
        self._flags.extend((crowd, drawn))
        self._areas.append(area)

    def corners(self) -> tuple[int, int]:
        """Return the two counts of `count_corners` for all boxes. COCO's reader detects a wrong notation by them."""
        boxes = np.frombuffer(self._boxes).reshape(-1, 4)
        areas = np.frombuffer(self._areas)
        parts = [slice(first, first + AT_ONCE) for first in range(0, len(areas), AT_ONCE)]
        counts = [count_corners(boxes[part], areas[part]) for part in parts]
        return sum(corners for corners, _ in counts), sum(others for _, others in counts)

    def annotations(self) -> Annotations:
        """Return the objects, each with a unique id."""
        annotations = np.empty(len(self._ids), THING)
        annotations["id"] = np.frombuffer(self._ids, np.int64)
        annotations["image"], annotations["category"] = np.frombuffer(self._places, np.int32).reshape(-1, 2).T
        annotations["box"] = np.frombuffer(self._boxes).reshape(-1, 4)
        annotations["crowd"], annotations["drawn"] = np.frombuffer(self._flags, np.int8).reshape(-1, 2).T
        # If any id is missing or repeated, all objects are numbered anew.
        if len(annotations) and (annotations["id"].min() < 0 or len(np.unique(annotations["id"])) < len(annotations)):
            annotations["id"] = np.arange(1, len(annotations) + 1)
        return annotations


def each_once(annotations: Annotations) -> Annotations:
    """Remove duplicates: objects in the same image, with the same category and box.

    Merged files have them under two ids.
    """
    # Sorting by a hash of the fields makes duplicates neighbours. These are then compared exactly, as hashes can
    # collide.
    mixed = np.zeros(len(annotations), np.uint64)
    for numbers in (annotations["image"], annotations["category"], *annotations["box"].T):
        mixed = (mixed ^ numbers.astype(np.float64).view(np.uint64)) * MIXER
        mixed ^= mixed >> np.uint64(32)
    order = np.argsort(mixed, kind="stable")
    # `alike` has the positions in `order` whose successor has the same hash. `again` has the rows of those successors
    # that really are equal. The sort is stable, so the first of equal objects stays.
    alike = np.flatnonzero(mixed[order[1:]] == mixed[order[:-1]])
    first = annotations[order[alike]]
    second = annotations[order[alike + 1]]
    same = (first["image"] == second["image"]) & (first["category"] == second["category"])
    again = order[alike + 1][same & (first["box"] == second["box"]).all(1)]
    return np.delete(annotations, again) if len(again) else annotations


def count_corners(boxes: npt.NDArray[np.float64], areas: npt.NDArray[np.float64]) -> tuple[int, int]:
    """Return how many boxes [n, 4] were evidently written as corners, and how many others have a known area.

    COCO's boxes are (x, y, width, height). A box counts as corners if its recorded area fits only the reading (xmin,
    ymin, xmax, ymax). An area of 0 is unknown.
    """
    x, y, third, fourth = boxes.T
    known = areas > 0
    # A box is taken to have a width and a height if its third number cannot be an xmax, or if their product is its
    # area.
    sizes = known & ((third <= x) | np.isclose(third * fourth, areas, rtol=ROUNDED, atol=0))
    corners = known & ~sizes & np.isclose((third - x) * (fourth - y), areas, rtol=ROUNDED, atol=0)
    return int(corners.sum()), int((known & ~corners).sum())


def read_box(annotation: Mapping[str, Any]) -> BoxNumbers | None:
    """Return the box (x, y, width, height) of a COCO annotation: its `bbox`, or else the box around its outline.

    Return None if it has neither. A box that the annotation tool CVAT has rotated is replaced by the upright one around
    it.
    """
    box = annotation.get("bbox")
    numbers = [_read_coordinate(value) for value in box] if isinstance(box, list) else []
    known = [number for number in numbers if number is not None]
    if len(numbers) == len(known) == 4:
        x, y, width, height = known
        attributes = annotation.get("attributes")
        degrees = number_of(attributes.get("rotation")) if isinstance(attributes, dict) else None
        return around_rotated((x, y, width, height), degrees) if degrees else (x, y, width, height)
    points = list(_numbers(annotation.get("segmentation")))
    # An outline needs at least three points, each with an x and a y.
    if len(points) < 6 or len(points) % 2:
        return None
    return around_points(points)


def around_points(points: Sequence[float]) -> BoxNumbers:
    """Return the box (x, y, width, height) around the points x1, y1, x2, y2, ..."""
    x = min(points[::2])
    y = min(points[1::2])
    return x, y, max(points[::2]) - x, max(points[1::2]) - y


def around_rotated(box: BoxNumbers, degrees: float) -> BoxNumbers:
    """Return the upright box around one that is rotated about its centre, as in CVAT."""
    x, y, width, height = box
    cosine = abs(math.cos(math.radians(degrees)))
    sine = abs(math.sin(math.radians(degrees)))
    wide = width * cosine + height * sine
    high = width * sine + height * cosine
    return x + (width - wide) / 2, y + (height - high) / 2, wide, high


def _read_coordinate(value: object) -> float | None:
    """Parse a number of pixels.

    A huge one is clipped, so that no sum or area overflows; its box is cut to the image anyway.
    """
    number = number_of(value)
    if number is None or abs(number) <= MAX_COORDINATE:
        return number
    return math.copysign(MAX_COORDINATE, number)


def _numbers(parts: object) -> Iterator[float]:
    """Yield the numbers in lists of any depth: programs write [x, y, ...], [[x, y, ...]] or [[[x, y], ...]]."""
    if isinstance(parts, list):
        for part in parts:
            yield from _numbers(part)
    elif (number := _read_coordinate(parts)) is not None:
        yield number
