"""One executor for the session. Tests deploy functions with different names."""

from collections.abc import Iterator

import pytest

from localcloud.functions import Executor
from localcloud.tests.helpers.deployed_functions import ENDPOINT, REGION, Deployment, SmallCloud


@pytest.fixture(scope="session")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    cloud = SmallCloud()
    executor = Executor(
        cloud,
        scratch=tmp_path_factory.mktemp("functions"),
        endpoint_url=ENDPOINT,
        region=REGION,
        running_at_once=2,
        event_retry_seconds=(0.0, 0.0),
    )
    yield Deployment(cloud, executor)
    executor.close()
