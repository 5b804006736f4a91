"""Write a request to `POST /predictions` that people can copy. This module does not import NumPy.

The result of a promotion includes the command from `format_curl`, and `edgetrain doctor` sends an instance from
`make_sample` to check the API. An *instance* is one input of a request. A `ModelInterface` describes what a version
takes: the `columns` and an `example` of a row, or else the `shape` of an array and the range `x_range` of its numbers.
"""

import json
import math
import shlex
from typing import Any, Final

from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.declarations import (
    find_served_kind,
)

#: The most numbers of an array that the command spells out. For a larger one, it refers to a file that the user writes.
MAX_SHOWN_NUMBERS: Final = 100


def format_curl(api_url: str, task: str, interface: ModelInterface) -> str:
    """Return a `curl` command that requests a prediction from a task's live version. It expects a token in `$TOKEN`."""
    if (kind := find_served_kind(interface)).media_types:
        # This kind of input can be sent as a file, so the command names one. Of these kinds, only images list no file
        # name endings.
        file = f"recording{kind.endings[0]}" if kind.endings else "image.jpg"
        media_type = kind.media_types[0]
        body = f"--data-binary @{file}"
    elif (instance := make_sample(interface)) is None:
        media_type = "application/json"
        body = "--data-binary @instances.json"
    else:
        media_type = "application/json"
        body = f"-d {shlex.quote(json.dumps({'instances': [instance]}, separators=(',', ':')))}"
    url = shlex.quote(f"{api_url.rstrip('/')}/predictions?task={task}")
    return f'curl -H "Authorization: Bearer $TOKEN" -H "Content-Type: {media_type}" {body} {url}'


def make_sample(interface: ModelInterface, max_numbers: float = MAX_SHOWN_NUMBERS) -> Any:
    """Return a valid instance: the example row of a model with columns, and otherwise a flat list of equal numbers.

    Return None if that list would have more than `max_numbers`.
    """
    if interface.columns:
        return interface.example
    if math.prod(interface.shape) > max_numbers:
        return None
    low, high = interface.x_range or (0, 0)
    # All numbers are 0, or the end of the range that is nearest to it.
    return [min(max(0, low), high)] * math.prod(interface.shape)
