"""A device whose commands reach a fake deployment, and train a toy program."""

from pathlib import Path

import pytest

from tests.helpers.devices.machines import Client


@pytest.fixture
def client(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Client:
    made = Client(tmp_path)
    monkeypatch.setattr("edgetrain.clients.device.http.UrllibHttp", lambda: made.cloud)
    monkeypatch.setattr("edgetrain.clients.device.starting.load_program", made._load)
    return made
