"""Convert an image into a classifier's example, alike for training and for predictions."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt
from PIL import Image

from edgetrain import limits
from edgetrain.contracts.predictions import ImageFit
from edgetrain.inputs.images.decoding import ImageFile, Rgb, read_pixels, resize

#: The channels of a colour image. It is also the number of axes of an image that has an axis of colours.
COLOURED: Final = 3


def example_of(image: ImageFile | Rgb, shape: Sequence[int]) -> tuple[npt.NDArray[Any], bool]:
    """Return an image as an example of this `shape`, and whether it has more than 8 bits.

    It is stretched to [height, width, colours], with pixels from 0 to 255 (but see `read_pixels`).

    Raises:
        PictureInvalid: see `read_pixels`.
    """
    height, width, colours = shape
    pixels: npt.NDArray[Any]
    # An array is already decoded, as uint8 RGB. Anything else is a file's bytes or path.
    if isinstance(image, np.ndarray):
        pixels = resize(image, height, width)
    else:
        pixels = read_pixels(image, (height, width))
    if pixels.ndim < COLOURED:  # only grey with more than 8 bits comes without an axis of colours
        return pixels[..., None].repeat(colours, axis=2), True
    return pixels if colours == COLOURED else pixels.mean(axis=2, keepdims=True), False


def fit_image(rgb: Rgb, shape: Sequence[int], fit: ImageFit) -> Rgb:
    """Return an image as [height, width, colours], scaled and cropped as `fit` says.

    The pixels are those that torchvision's `Resize` and `CenterCrop` give for a Pillow image.
    """
    height, width, colours = shape
    image = Image.fromarray(rgb).convert("RGB" if colours == COLOURED else "L")
    method = Image.Resampling.BICUBIC if fit.interpolation == "bicubic" else Image.Resampling.BILINEAR
    if fit.resize is None:
        return np.asarray(image.resize((width, height), method)).reshape(shape)
    # The size after the shorter side has been scaled to `fit.resize`. The crop is the middle of that.
    wide, high = (int(fit.resize * side / min(image.size)) for side in image.size)
    left = round((wide - width) / 2)
    top = round((high - height) / 2)
    if wide * high <= limits.IMAGE_SIDE**2:
        image = image.resize((wide, high), method).crop((left, top, left + width, top + height))
    else:  # a narrow strip would not fit into memory when it is enlarged
        # So only the crop is scaled: `box` is its place in the original's pixels.
        scale = min(image.size) / fit.resize
        box = (
            left * scale,
            top * scale,
            min((left + width) * scale, image.width),
            min((top + height) * scale, image.height),
        )
        image = image.resize((width, height), method, box)
    return np.asarray(image).reshape(shape)
