"""CloudFormation with the services that it deploys to, called through boto3 without a socket."""

import uuid

import pytest

from localcloud.tests.helpers.cloudformation import Cloud, make_cloud


@pytest.fixture(scope="module")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return make_cloud(tmp_path_factory.mktemp("cloud"))


@pytest.fixture
def name() -> str:
    """Return a stack name that no other test uses."""
    return f"Stack{uuid.uuid4().hex[:8]}"
