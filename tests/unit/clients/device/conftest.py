"""Devices with a fake deployment."""

from pathlib import Path

import pytest

from edgetrain.clients.device.enrolling import join
from tests.helpers.devices.machines import Client, Machine
from tests.helpers.fakes.devices import API, Deployment


@pytest.fixture
def cloud() -> Deployment:
    return Deployment()


@pytest.fixture
def machine(cloud: Deployment, tmp_path: Path) -> Machine:
    folder = tmp_path / "device"
    join(folder, API, cloud.code(), cloud)
    return Machine(folder, cloud)


@pytest.fixture
def client(tmp_path: Path) -> Client:
    return Client(tmp_path)
