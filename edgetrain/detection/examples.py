"""Convert an image into a classifier's example, alike for training and for predictions."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.detection.pictures import ImageFile, Rgb, read_pixels, resize

COLOURED: Final = 3


def example_of(image: ImageFile | Rgb, shape: Sequence[int]) -> tuple[npt.NDArray[Any], bool]:
    """Return an image stretched to [height, width, colours] with pixels from 0 to 255, and whether it has more than 8 bits.

    Raises:
        PictureInvalid: see `read_pixels`.
    """
    height, width, colours = shape
    pixels: npt.NDArray[Any] = (
        resize(image, height, width) if isinstance(image, np.ndarray) else read_pixels(image, (height, width))
    )
    if pixels.ndim < COLOURED:
        return pixels[..., None].repeat(colours, axis=2), True
    return pixels if colours == COLOURED else pixels.mean(axis=2, keepdims=True), False
