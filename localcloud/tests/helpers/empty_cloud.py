"""An embedded cloud in a separate process, without any stacks."""

import json
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import boto3
import pytest
from botocore.config import Config

from localcloud import process
from localcloud.process import RunningCloud

Client = Callable[[str], Any]


def make_client(endpoint: str, service: str, *, attempts: int = 1) -> Any:
    """Return an ordinary AWS client without retries, so that no failure is hidden."""
    config = Config(max_pool_connections=64, retries={"total_max_attempts": attempts}, parameter_validation=False)
    keys = {"aws_access_key_id": "anybody", "aws_secret_access_key": "anything"}
    return boto3.client(service, endpoint_url=endpoint, region_name="us-east-1", config=config, **keys)


#: A role that state machines can assume, with all permissions.
ROLE = "arn:aws:iam::123456789012:role/anybody"


def make_role(endpoint: str) -> None:
    """Create `ROLE`."""
    trust = {"Effect": "Allow", "Principal": {"Service": "states.amazonaws.com"}, "Action": "sts:AssumeRole"}
    everything = {"Effect": "Allow", "Action": "*", "Resource": "*"}
    documents = [json.dumps({"Version": "2012-10-17", "Statement": statement}) for statement in (trust, everything)]
    iam = make_client(endpoint, "iam")
    name = ROLE.rpartition("/")[2]
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=documents[0])
    iam.put_role_policy(RoleName=name, PolicyName="Everything", PolicyDocument=documents[1])


@pytest.fixture(scope="session")
def empty_cloud(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCloud]:
    data_dir = tmp_path_factory.mktemp("empty-cloud")
    running = process.start(data_dir, port=0)
    try:
        make_role(running.endpoint)
        yield running
    finally:
        process.stop(data_dir)


@pytest.fixture
def client(empty_cloud: RunningCloud) -> Client:
    return lambda service: make_client(empty_cloud.endpoint, service)


@pytest.fixture
def name() -> str:
    return f"name-{uuid.uuid4().hex[:8]}"
