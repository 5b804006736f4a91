"""Convert an image into a classifier's example, alike for training and for predictions."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.detection.pictures import ImageFile, Rgb, read_pixels, resize, resize_levels

COLOURED: Final = 3


def example_of(image: ImageFile | Rgb, shape: Sequence[int]) -> tuple[npt.NDArray[Any], bool]:
    """Return an image stretched to [height, width, colours] with pixels from 0 to 255, and whether it has more than 8 bits.

    Raises:
        PictureInvalid: see `read_pixels`.
    """
    height, width, colours = shape
    pixels: npt.NDArray[Any] = image if isinstance(image, np.ndarray) else read_pixels(image)
    if pixels.ndim < COLOURED:
        return resize_levels(pixels, height, width)[..., None].repeat(colours, axis=2), True
    rgb = resize(pixels, height, width)
    return rgb if colours == COLOURED else rgb.mean(axis=2, keepdims=True), False
