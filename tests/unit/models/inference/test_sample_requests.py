"""The request that people copy is one that the API takes."""

import re
from types import SimpleNamespace

import pytest

from edgetrain.inputs.registry import list_media_types
from edgetrain.models.inference.sample_requests import format_curl
from edgetrain.server.api.predictions.make_predictions import TYPES


@pytest.mark.parametrize(
    ("takes", "shape"),
    [("pictures", (8, 8, 3)), ("arrays", (3,)), ("arrays", (300,)), ("logs", (8, 2)), ("audio", (8000,))],
)
def test_the_api_takes_the_content_type(takes, shape):
    command = format_curl(
        "https://api.example", "toy", SimpleNamespace(takes=takes, shape=shape, x_range=None, columns=())
    )
    assert re.search(r"Content-Type: ([\w/-]+)", command)[1] in (*TYPES, *list_media_types())
