"""SageMaker, called through boto3 without a socket, with fake containers."""

import pytest

from localcloud.tests.helpers.sagemaker import Cloud, SageMaker


@pytest.fixture(scope="session")
def one_cloud(tmp_path_factory):
    return Cloud(tmp_path_factory.mktemp("cloud"))


@pytest.fixture
def sagemaker(one_cloud, tmp_path, monkeypatch):
    monkeypatch.setattr("localcloud.sagemaker.fleet.BACK_OFF_SECONDS", (0.0,))
    made = SageMaker(one_cloud, tmp_path)
    yield made
    made.containers.notices.set()
    made.endpoints.close()
    made.end()
    assert made.containers.running == []
