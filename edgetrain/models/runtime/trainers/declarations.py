"""Read and check the variables by which a trainer's file describes itself.

A *trainer* is a task's own Python training code, and `module` is its file after it was executed. The variables are:

- `tunable`: the settings that a run may change, such as `{"dropout": (0.0, 0.5)}`.
- `train_metrics`: the names of the *figures*, further numbers that `train` reports.
- `image_input`: how an image is resized and normalised for the ONNX graph that the trainer exports.

The build (`tasks/files/trainer_file.py`) reads all three. Each client (`program.py`) reads the first two again from the
code itself, and not from `task.json`, because the code's hash is what an owner has allowed.

A variable with one of these names but of another type is taken to be the code's own, and is ignored. `Misused` is the
error for a mistake in the trainer's code.
"""

import json
import math
import re
from collections.abc import Mapping
from types import ModuleType
from typing import Any, Final

import numpy as np
from pydantic import ValidationError

from edgetrain.contracts.predictions import ImageFit, ImageInput
from edgetrain.contracts.trainers import PARAMETERS
from edgetrain.contracts.tunable import MAX_NAMES, NAME_PATTERN, TRAIN_METRICS, TUNABLE, Tunable
from edgetrain.models.runtime.trainers.calls import Misused

IMAGE_INPUT: Final = "image_input"
#: `mean` applies to pixels from 0 to 1. A mean above this was probably meant for pixels from 0 to 255.
MAX_IMAGE_MEAN: Final = 2


def read_tunable(module: ModuleType) -> dict[str, Tunable]:
    """Return the settings that a run may tune. A variable of that name that is not a dict is ignored.

    Raises:
        Misused: a name or its values are invalid.
    """
    declared = vars(module).get(TUNABLE)
    if not isinstance(declared, Mapping):
        return {}
    _check_names(TUNABLE, [*declared])
    # `PARAMETERS` are the standard arguments of `train`, such as `learning_rate`.
    if taken := [name for name in declared if name in PARAMETERS]:
        raise Misused(f"{TUNABLE} has {taken[0]}, which train gets from the run already: remove it there")
    return {name: _read_values(name, values) for name, values in declared.items()}


def read_train_metrics(module: ModuleType) -> tuple[str, ...]:
    """Return the names of the figures that `train` reports.

    The result is empty unless `train_metrics` is a list or a tuple of strings.

    Raises:
        Misused: a name is invalid.
    """
    declared = vars(module).get(TRAIN_METRICS)
    if not isinstance(declared, list | tuple) or not all(isinstance(name, str) for name in declared):
        return ()
    _check_names(TRAIN_METRICS, [*declared])
    # `train` may always report the loss and the steps, so these are not figures of its own.
    return tuple(name for name in dict.fromkeys(declared) if name not in ("loss", "steps"))


def read_image_input(module: ModuleType, example: tuple[int, ...] | None) -> ImageInput | None:
    """Return how an image is prepared for the exported graph, or None if the file has no dict `image_input`.

    `example` is the shape of one example. It is None if the file has a function `read`, and so makes its examples
    itself. Only then may the dict have a `size` and the fields of `ImageFit`, which are `resize` and `interpolation`.

    Raises:
        Misused: the dict is invalid, or does not fit the examples.
    """
    declared = vars(module).get(IMAGE_INPUT)
    if not isinstance(declared, Mapping):
        return None
    # Arrays and tuples become plain lists, for JSON.
    fields = {name: np.asarray(value).tolist() for name, value in declared.items()}
    if example is not None:
        if example[2:] not in ((1,), (3,)):
            raise Misused(f"{IMAGE_INPUT} is set, and example_shape is {example}: expected (height, width, 3 or 1)")
        if unused := sorted(fields.keys() & {"size", *ImageFit.model_fields}):
            raise Misused(
                f"{IMAGE_INPUT} has {unused[0]}, but Edgetrain stretches these images to example_shape: remove it"
            )
        fields["size"] = example[:2]
    # A single number is short for a square size, or for one mean or deviation for all channels.
    for name, count in (("size", 2), ("mean", 1), ("std", 1)):
        if isinstance(fields.get(name), int | float):
            fields[name] = (fields[name],) * count
    try:
        image = ImageInput.model_validate_json(json.dumps(fields, default=str))
    except ValidationError as error:
        first = error.errors()[0]
        raise Misused(
            f'{IMAGE_INPUT}: {first["loc"][0]}: {first["msg"]}; expected a dict such as {{"size": 224, "mean": '
            '0.5, "std": 0.5}'
        ) from error
    if (mean := max(image.mean)) > MAX_IMAGE_MEAN:
        raise Misused(
            f"{IMAGE_INPUT} has the mean {mean:g}, but the graph gets (pixel / 255 - mean) / std: "
            "divide mean and std by 255"
        )
    # `resize` is the length to which the shorter side is scaled, before `size` is cut out of the centre.
    if image.resize is not None and image.resize < max(image.size):
        raise Misused(
            f"{IMAGE_INPUT} has resize {image.resize}: expected at least the size that is cut out, {max(image.size)}"
        )
    return image


def _check_names(variable: str, names: list[Any]) -> None:
    """Raise `Misused` if the names that a `variable` declares are too many, or one is invalid."""
    if len(names) > MAX_NAMES:
        raise Misused(f"{variable} has {len(names)} names: expected at most {MAX_NAMES}")
    for name in names:
        if not isinstance(name, str) or not re.fullmatch(NAME_PATTERN, name):
            raise Misused(f"{variable} has {name!r}: expected a name of at most 64 letters, digits, _ and -")


def _read_values(name: str, values: Any) -> Tunable:
    """Return what a tunable setting may be: a list gives its choices, and a tuple its lower and upper bound."""
    error = Misused(
        f"{TUNABLE} has {values!r} for {name}: expected bounds as a tuple, such as (0.0, 0.5), or a list of numbers, "
        "texts or bools"
    )
    if isinstance(values, list) and values:
        try:
            return Tunable(choices=tuple(values))
        except ValidationError:
            raise error from None
    match values:
        # Comparing the exact types excludes bools, and the comparisons exclude infinity and NaN.
        case tuple((low, high)) if {type(low), type(high)} <= {int, float} and -math.inf < low < high < math.inf:
            return Tunable(low=low, high=high)
    raise error
