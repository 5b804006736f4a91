"""The API with fake services."""

import io
import json
import logging
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from aws_lambda_powertools import Logger

from tests.helpers.api.gateway import Api
from tests.helpers.fakes.api import detector


@pytest.fixture
def api() -> Api:
    """Return the API with one version of task `objects`."""
    made = Api()
    made.versions.publish(
        "objects", 1, {"model.tflite": b"model one", "detector.json": detector("person", "cat", "cup")}
    )
    return made


@pytest.fixture
def log() -> Iterator[Callable[[], list[dict[str, Any]]]]:
    """Return a function that returns the logged lines, as CloudWatch Logs receives them."""
    lines = io.StringIO()
    logger = logging.getLogger(Logger().name)  # all loggers of a process write to their service's logger
    handler = logging.StreamHandler(lines)
    handler.setFormatter(logger.handlers[0].formatter)
    logger.addHandler(handler)
    yield lambda: [json.loads(line) for line in lines.getvalue().splitlines()]
    logger.removeHandler(handler)


@pytest.fixture
def account(monkeypatch: pytest.MonkeyPatch) -> None:
    """Set credentials and a region, so that boto3 does not search for them."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIDEXAMPLE")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-central-1")
    monkeypatch.delenv("AWS_ENDPOINT_URL", raising=False)
