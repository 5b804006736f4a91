"""Assemblies, synthesised once for all tests of a session."""

import pytest

from edgetrain.deployment.targets import aws_target, host_target
from tests.helpers.templates.assemblies import synthesise, synthesise_sites
from tests.helpers.templates.reading import Assembly


@pytest.fixture(scope="session")
def sites(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise_sites(tmp_path_factory.mktemp("assembly-sites"))


@pytest.fixture(scope="session")
def aws(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(aws_target("x86_64"), tmp_path_factory.mktemp("assembly-aws"))


@pytest.fixture(scope="session")
def aws_arm64(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(aws_target("arm64"), tmp_path_factory.mktemp("assembly-arm64"))


@pytest.fixture(scope="session")
def host(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    return synthesise(host_target(), tmp_path_factory.mktemp("assembly-host"))


@pytest.fixture(scope="session")
def settled(tmp_path_factory: pytest.TempPathFactory) -> Assembly:
    """Synthesise an application with every setting of the API, a topic for its alarms, and training on GPUs."""
    return synthesise(
        aws_target("x86_64"),
        tmp_path_factory.mktemp("assembly-settled"),
        keep_images="never",
        api_rollouts="no",
        cors_origins="https://app.example, http://localhost:5173",
        alarm_topic_arn="arn:aws:sns:eu-central-1:123456789012:alarms",
        training_instance_type="ml.g5.xlarge",
    )
