"""moto instead of AWS, for a test's own process."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from moto import mock_aws

from localcloud.moto_app import MANAGED_POLICIES


@contextmanager
def fake_aws() -> Iterator[None]:
    """Answer boto3 with moto, but without AWS's managed policies, which it would read at the beginning and at the end."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(MANAGED_POLICIES, "false")
        with mock_aws():
            yield
