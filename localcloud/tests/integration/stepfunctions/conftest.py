"""moto's interpreter of state machines in this process, for comparisons with ours."""

import os
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import boto3
import pytest
from moto import mock_aws

from localcloud.tests.helpers.fakes.stepfunctions import Bench
from localcloud.tests.helpers.moto_interpreter import Moto

CREDENTIALS = {
    "AWS_ACCESS_KEY_ID": "test",
    "AWS_SECRET_ACCESS_KEY": "test",
    "AWS_SESSION_TOKEN": "test",
    "AWS_DEFAULT_REGION": "eu-west-1",
}


@pytest.fixture(scope="module")
def moto() -> Iterator[Moto]:
    """Return moto's interpreter, for a single module. While it exists, boto3 in this process only reaches moto."""
    without_endpoint = {name: value for name, value in os.environ.items() if not name.startswith("AWS_ENDPOINT")}
    with (
        mock.patch.dict(os.environ, {**without_endpoint, **CREDENTIALS}, clear=True),
        mock_aws(config={"stepfunctions": {"execute_state_machine": True}, "lambda": {"use_docker": False}}),
    ):
        yield Moto(boto3.client("stepfunctions"))


@pytest.fixture(scope="module")
def bench(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    """Return our interpreter."""
    bench = Bench(Path(tmp_path_factory.mktemp("ours")) / "journal.sqlite")
    yield bench
    bench.engine.close()
