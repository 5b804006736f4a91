"""moto instead of AWS, for a test's own process."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import boto3
import pytest
from botocore import UNSIGNED
from botocore.config import Config
from moto import mock_aws

from localcloud.dynamodb import is_plain_value
from localcloud.moto_app import MANAGED_POLICIES
from localcloud.moto_internals import list_methods_once, serialise_unchanged

MOTO = threading.RLock()


@contextmanager
def fake_aws() -> Iterator[None]:
    """Answer boto3 with moto, but without AWS's managed policies,
    which it would read at the beginning and at the end.
    """
    serialise_unchanged(is_plain_value)
    list_methods_once()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(MANAGED_POLICIES, "false")
        with mock_aws():
            yield


@contextmanager
def fake_dynamodb() -> Iterator[Any]:
    """Yield a client of an empty DynamoDB. All tests get the same, because a new one takes longer than most tests."""
    with fake_aws():
        yield _client()


def one_at_a_time(client: Any) -> Any:
    """Return a boto3 client that serialises its calls, because moto's transactions copy the table,
    and fail after concurrent changes.
    """
    call = client._make_api_call

    def locked(*request: Any) -> Any:
        with MOTO:
            return call(*request)

    client._make_api_call = locked
    return client


@cache
def _client() -> Any:
    return one_at_a_time(boto3.client("dynamodb", "eu-central-1", config=Config(signature_version=UNSIGNED)))
