"""The numbers by which arrays are monitored, and any kind of input that has no summaries of its own."""

import math
from typing import Final

from edgetrain.common.array_types import Array
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.images import summaries as images
from edgetrain.inputs.images.spec import is_like_image
from edgetrain.inputs.summaries import take_log

#: Up to this size, each number of an example is monitored.
MAX_SINGLE_NUMBERS: Final = 64


def summarize(settings: InputSettings, x: Array) -> dict[str, Array]:
    """Return the monitored quantities of the examples `x` by name, each with one value for each example.

    A small example gives each of its numbers. A larger one gives its mean and the logarithm of its standard deviation,
    or the summaries of an image if it has that shape. `settings` are only passed on to those.
    """
    flat = x.reshape(len(x), math.prod(x.shape[1:]))
    if flat.shape[1] <= MAX_SINGLE_NUMBERS:
        return {name_input(at): values for at, values in enumerate(flat.T)}
    if is_like_image(x.shape[1:]):
        return images.summarize(settings, x)
    return {"mean": flat.mean(1, dtype=float), "log deviation": take_log(flat.std(1, dtype=float))}


def name_input(at: int) -> str:
    """Return the name of the number at this position of a flattened example."""
    return f"input {at}"
