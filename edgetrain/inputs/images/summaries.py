"""Reduce each image to a few numbers, the *summaries*, by which a model's input is monitored for drift (ADR 84).

This is the `summaries.py` of images (see `inputs/summaries.py`). It also serves arrays that have the shape of an image.
Stored histograms and web/src/prediction/summaries.ts rely on each formula, so a changed summary needs a new name.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.summaries import TINY, take_log

#: At most this many rows and columns of pixels are read, evenly spread.
MAX_SIDE: Final = 64


def summarize(_settings: InputSettings, x: Array) -> dict[str, Array]:
    """Return the light, sharpness, orientation and colour of images [examples, height, width, channels].

    Images have one channel or three. The result has one array [examples] for each summary, by its name.
    """
    # Sample the rows and the columns. A side of one pixel is doubled, because differences and halves need two.
    for axis in (1, 2):
        side = min(max(x.shape[axis], 2), MAX_SIDE)
        x = x.take(np.arange(side) * x.shape[axis] // side, axis)
    # `planes` is [channels, examples, height, width], and `grey` is [examples, height, width].
    planes = np.moveaxis(x, -1, 0).astype(float, order="C")
    grey = planes.mean(0)
    # The axes of `grey` over which one image is reduced.
    pixels = (1, 2)
    contrast = grey.std(pixels)
    top = grey.shape[1] // 2
    left = grey.shape[2] // 2
    # The mean difference between neighbouring pixels, vertically and horizontally.
    down, across = (np.abs(np.diff(grey, axis=axis)).mean(pixels) for axis in pixels)
    # Sharpness and the differences between halves are relative to the contrast, so that a change of light does not move
    # them. `TINY`, which `take_log` adds too, keeps the results of a flat image finite.
    summaries = {
        "brightness": grey.mean(pixels),
        "log contrast": take_log(contrast),
        "log sharpness": take_log(down + across) - take_log(contrast),
        "top minus bottom": (grey[:, :top].mean(pixels) - grey[:, top:].mean(pixels)) / (contrast + TINY),
        "left minus right": (grey[..., :left].mean(pixels) - grey[..., left:].mean(pixels)) / (contrast + TINY),
        "direction of edges": take_log(across) - take_log(down),
    }
    if len(planes) > 1:
        red, green, blue = planes.mean((2, 3))
        summaries |= {"red minus green": red - green, "blue minus green": blue - green}
    return summaries
