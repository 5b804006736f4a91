"""The images of the demo device's camera, and how well a detector does on them.

They are generated scenes with digits at night, whose true objects are known. The first version is trained only on
scenes by day, so it makes mistakes here that corrected images can fix.

`stages.py` uses this module in `edgetrain demo central`: it picks the images that the reviewer corrects (`is_wrong`),
and compares the versions before and after the retraining (`score`, `sheet`). In all functions, a class is a position in
`labels`, and the edges of a box are fractions of the image.
"""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain.common.whole_files import explain_write_errors, stage_file
from edgetrain.datasets.synthetic.scenes import SIDE, Placed, draw_at_night
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.detection.centres import OBJECT_NUMBERS
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.drawing import draw
from edgetrain.models.detection.scoring import average_precision

SEED: Final = 11
#: Smallest intersection over union of a correct detection.
OVERLAP: Final = 0.5

#: A version's detections by the image's name. Each detection is a *row* [class, score, xmin, ymin, xmax, ymax].
Found = Mapping[str, list[list[float]]]


@dataclass(frozen=True)
class Sight:
    """An image of the camera: its name, its JPEG file (`body`) and its true `objects`.

    Each object is (class, xmin, ymin, xmax, ymax).
    """

    name: str
    body: bytes
    objects: tuple[tuple[int, float, float, float, float], ...]

    @property
    def sha256(self) -> str:
        """The file's hash, by which the reviewer recognises an uploaded image."""
        return hashlib.sha256(self.body).hexdigest()


@dataclass(frozen=True)
class _Drawn:
    """A detection with the attributes that `draw` reads. Its caption is only the name of its class."""

    label_index: int
    caption: str
    xmin: float
    ymin: float
    xmax: float
    ymax: float


def sights(first: int, count: int) -> tuple[Sight, ...]:
    """Generate images `first` to `first + count - 1` of the camera. The same number always gives the same image."""

    def rows(placed: Sequence[Placed]) -> Iterator[tuple[int, float, float, float, float]]:
        # A scene is a square of `SIDE` pixels, and the boxes of its digits are given in pixels.
        for digit in placed:
            yield (digit.label, digit.xmin / SIDE, digit.ymin / SIDE, digit.xmax / SIDE, digit.ymax / SIDE)

    seen = []
    for number in range(first, first + count):
        body, placed = draw_at_night(SEED, number)
        seen.append(Sight(f"night-{number:04d}.jpg", body, tuple(rows(placed))))
    return tuple(seen)


def score(images: Sequence[Sight], found: Found, labels: Sequence[str]) -> float:
    """Return the AP50 of the detections: their average precision at an intersection over union of 0.5."""
    most = max(len(sight.objects) for sight in images)
    # [images, objects, 6]: the class, the four edges of the box, and a mark for crowds, which stays 0.
    truths = np.zeros((len(images), most, OBJECT_NUMBERS), np.float32)
    truths[:, :, 0] = -1  # the class of the rows that only pad an image's objects
    for image, sight in zip(truths, images, strict=True):
        image[: len(sight.objects), :5] = sight.objects
    detections = [[Detection(int(row[0]), *row[1:]) for row in found.get(sight.name, [])] for sight in images]
    return average_precision(detections, truths, labels)["ap50"]


def is_wrong(image: Sight, rows: Sequence[Sequence[float]]) -> bool:
    """Return True if the image's detections (`rows`) miss an object, invent one or give one the wrong class."""
    if len(rows) != len(image.objects):
        return True
    return not all(any(_is_same(truth, row) for row in rows) for truth in image.objects)


def _is_same(truth: Sequence[float], row: Sequence[float]) -> bool:
    """Return whether a detection has an object's class, and an intersection over union of at least `OVERLAP`."""
    label, *true_box = truth
    found_label, _score, *found_box = row
    # `wide` and `high` are the sides of the intersection. A box is (xmin, ymin, xmax, ymax).
    wide = max(0.0, min(true_box[2], found_box[2]) - max(true_box[0], found_box[0]))
    high = max(0.0, min(true_box[3], found_box[3]) - max(true_box[1], found_box[1]))
    union = sum((box[2] - box[0]) * (box[3] - box[1]) for box in (true_box, found_box)) - wide * high
    return label == found_label and wide * high >= OVERLAP * union


def sheet(images: Sequence[Sight], found: Sequence[Found], labels: Sequence[str], out: Path) -> None:
    """Write one picture to `out`: the `images` side by side with their boxes, in one row for each of `found`."""
    from PIL import Image

    rows = []
    for by_name in found:
        drawn = [_drawn(image, by_name.get(image.name, []), labels) for image in images]
        rows.append(np.concatenate(drawn, axis=1))
    with explain_write_errors(out), stage_file(out) as staged:
        Image.fromarray(np.concatenate(rows)).save(staged)


def _drawn(image: Sight, rows: list[list[float]], labels: Sequence[str]) -> Any:
    """Return an image's pixels [height, width, 3] with the boxes of its detections (`rows`) drawn on them."""
    boxes = [_Drawn(int(label), f"{labels[int(label)]}", *edges) for label, _score, *edges in rows]
    return np.asarray(draw(read_image(image.body).rgb, boxes))
