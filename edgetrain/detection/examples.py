"""Convert an image into a classifier's example, alike for training and for predictions."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.detection.pictures import Rgb, read_levels, read_own_picture, read_picture, resize, resize_levels

COLOURED: Final = 3


def rgb_of(picture: bytes | Path) -> Rgb:
    """Decode a file's bytes from anybody, or a trusted file.

    Raises:
        PictureInvalid: it is not an image, is damaged, or is too large.
    """
    return read_own_picture(picture) if isinstance(picture, Path) else read_picture(picture).rgb


def example_of(picture: bytes | Path | Rgb, shape: Sequence[int]) -> tuple[npt.NDArray[Any], bool]:
    """Return an image stretched to [height, width, colours] with pixels from 0 to 255, and whether it is one of `read_levels`.

    Raises:
        PictureInvalid: see `rgb_of`.
    """
    height, width, colours = shape
    if not isinstance(picture, np.ndarray) and (levels := read_levels(picture)) is not None:
        return resize_levels(levels, height, width)[..., None].repeat(colours, axis=2), True
    rgb = resize(picture if isinstance(picture, np.ndarray) else rgb_of(picture), height, width)
    return rgb if colours == COLOURED else rgb.mean(axis=2, keepdims=True), False
