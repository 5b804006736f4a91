"""Convert boxes of images that EXIF rotates: programs record boxes and sizes before or after the rotation.

A camera may store a photograph on its side, with an EXIF tag that says how to turn it. Models get the upright image.
Labelling programs differ in which of the two they measure, and do not say so. `AnnotatedFolder` (`annotated_folder.py`)
therefore guesses the `Frame` of a data set from all its images, and then calls `upright_boxes` for each image.

An image has three sizes here: the *stored* one, which is in its file's `Header`; the *upright* one after the turn; and
the *recorded* one, which the annotations state.
"""

from enum import Enum
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.inputs.images.decoding import SIDES_SWAPPED
from edgetrain.inputs.images.photographs import Header

#: Width and height, in pixels.
Size = tuple[int, int]
Numbers = npt.NDArray[np.float64]

#: The fraction by which two aspect ratios may differ and still count as equal. Resizing rounds to whole pixels.
ALIKE: Final = 0.01


class Frame(Enum):
    """The form of the image to which sizes and boxes in a file refer."""

    UPRIGHT = "the image as people see it"
    STORED = "the image before its turn"
    MIXED = "sizes to the image before its turn, boxes to the upright one"


def upright_size(header: Header) -> Size:
    """Return an image's width and height after its rotation."""
    return (header.height, header.width) if header.orientation in SIDES_SWAPPED else (header.width, header.height)


def is_size_before_turn(recorded: Size, header: Header) -> bool:
    """Return whether a recorded size can only be the stored one: it equals that, and the turn changes the size."""
    return recorded == (header.width, header.height) != upright_size(header)


def upright_boxes(
    boxes: Numbers, recorded: Size, header: Header, frame: Frame, drawn: npt.NDArray[np.bool_]
) -> Numbers | None:
    """Return boxes in pixels of the upright image, or None if its aspect ratio differs from the annotated one.

    Args:
        boxes: The annotated boxes [n, 4] (x, y, width, height).
        recorded: The image's width and height in the annotations.
        header: The header of the image's file.
        frame: What the annotations refer to.
        drawn: [n], true for the boxes that the labelling program computed as fractions of `recorded`, as Label Studio
            does for outlines. They need scaling even in a `MIXED` frame.
    """
    stored = (header.width, header.height)
    upright = upright_size(header)
    before = is_size_before_turn(recorded, header)
    # The boxes refer to the upright image already, and only the recorded size does not.
    if frame is Frame.MIXED and before:
        return np.where(drawn[:, None], boxes * _factors(upright, recorded), boxes)
    # If the rotation leaves the size unchanged, as half a turn does, only the file's `frame` shows that the boxes are
    # from before it.
    if before or (frame is Frame.STORED and recorded == stored):
        return _rotate_boxes(boxes, stored, header.orientation)
    # What remains is upright. The image may have been resized since it was annotated, but must have kept its shape.
    if abs(recorded[0] * upright[1] / (recorded[1] * upright[0]) - 1) > ALIKE:
        return None
    return boxes if recorded == upright else boxes * _factors(upright, recorded)


def _factors(to: Size, from_: Size) -> Numbers:
    """Return the factors for x, y, width and height that scale boxes from one image size to another."""
    return np.array([to[0] / from_[0], to[1] / from_[1]] * 2)


def _rotate_boxes(boxes: Numbers, stored: Size, orientation: int) -> Numbers:
    """Rotate boxes as EXIF's orientation rotates the image."""
    x, y, width, height = boxes.T
    # The distances of each box from the right and the lower edge of the stored image.
    right = stored[0] - x - width
    below = stored[1] - y - height
    # EXIF's orientations: 1 is upright, 2 mirrored left to right, 3 turned by half, 4 mirrored top to bottom, 5 and 7
    # mirrored along a diagonal, 6 needs a quarter turn clockwise, and 8 one anticlockwise.
    left, top = {
        1: (x, y),
        2: (right, y),
        3: (right, below),
        4: (x, below),
        5: (y, x),
        6: (below, x),
        7: (below, right),
        8: (y, right),
    }[orientation]
    size = (height, width) if orientation in SIDES_SWAPPED else (width, height)
    return np.stack([left, top, *size], 1)
