"""Write a request to `POST /predictions` that people can copy. This module does not import NumPy."""

import json
import math
import shlex
from typing import Any, Final

from edgetrain.contracts.predictions import ModelInterface
from edgetrain.inputs.declarations import (
    find_served_kind,
)

#: A larger array is named as a file.
MAX_SHOWN_NUMBERS: Final = 100


def format_curl(api_url: str, task: str, interface: ModelInterface) -> str:
    """Return a `curl` command that requests a prediction from a task's live version. It expects a token in `$TOKEN`."""
    if (kind := find_served_kind(interface)).media_types:
        # A kind whose files can be sent as they are gets that form. Only images list no endings.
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
    """Return a valid instance of a model that takes rows, or else an array of at most `max_numbers`; otherwise None."""
    if interface.columns:
        return interface.example
    if math.prod(interface.shape) > max_numbers:
        return None
    low, high = interface.x_range or (0, 0)
    # All numbers are 0, or the end of the range that is nearest to it.
    return [min(max(0, low), high)] * math.prod(interface.shape)
