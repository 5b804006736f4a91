"""A fake deployment for the commands of devices."""

import time
from dataclasses import replace

import pytest

from edgetrain.clients.device import http, starting
from edgetrain.cloud import outputs, publisher
from tests.helpers.fakes.cores import has_cores
from tests.helpers.fakes.devices import API, load
from tests.helpers.fakes.programs import ToyProgram
from tests.helpers.fakes.rounds import OpenDeployment


@pytest.fixture
def cloud(federation, monkeypatch, tmp_path) -> OpenDeployment:
    """Return the deployment in the cloud of the data directory, and the network to it."""
    made = OpenDeployment()
    has_cores(monkeypatch, 4)
    monkeypatch.setattr(publisher, "connect_publisher", lambda _connection: (made.publisher, made.devices))
    monkeypatch.setattr(outputs, "read_outputs", lambda _client: {"ApiUrl": API})
    monkeypatch.setattr("edgetrain.cloud.connection.Connection.client", lambda _connection, _service: None)
    monkeypatch.setattr(
        "edgetrain.cloud.federation.connect",
        lambda _connection: replace(federation, models=made.versions, devices=made.devices),
    )
    monkeypatch.setattr(http, "UrllibHttp", lambda: made)
    monkeypatch.setattr(starting, "load_tested", load)
    monkeypatch.setattr(starting, "load_program", lambda _body, spec, *_: ToyProgram(spec))
    monkeypatch.setenv("EDGETRAIN_DEVICE_DIR", str(tmp_path / "device"))
    made.now = time.time()
    return made
