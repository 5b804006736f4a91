"""Commands and the Python API use the region that the CDK uses, and name it if nothing is deployed there."""

from pathlib import Path
from typing import Any

import pytest

import edgetrain
from edgetrain.cloud import outputs
from edgetrain.cloud.clouds import find_connection
from edgetrain.cloud.connection import Connection
from edgetrain.errors import NotDeployed

WHERE = "in account 111122223333, region eu-central-1"


@pytest.fixture(autouse=True)
def profile(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Set up a profile in us-west-2, and an account without stacks."""
    (tmp_path / "config").write_text("[default]\nregion = us-west-2\n")
    for name in ("REGION", "DEFAULT_REGION", "PROFILE", "ENDPOINT_URL"):
        monkeypatch.delenv(f"AWS_{name}", raising=False)
    for name, value in {"CONFIG_FILE": tmp_path / "config", "ACCESS_KEY_ID": "x", "SECRET_ACCESS_KEY": "x"}.items():
        monkeypatch.setenv(f"AWS_{name}", str(value))
    monkeypatch.setattr(Connection, "account", "111122223333")
    monkeypatch.setattr(outputs, "_stacks", lambda *_: [])


@pytest.mark.parametrize(
    ("variables", "region"),
    [
        ({}, "us-west-2"),
        ({"AWS_REGION": "eu-central-1"}, "eu-central-1"),
        ({"AWS_DEFAULT_REGION": "eu-west-1"}, "eu-west-1"),
        ({"AWS_REGION": "", "AWS_DEFAULT_REGION": "eu-west-1"}, "eu-west-1"),
        ({"AWS_REGION": "eu-central-1", "AWS_DEFAULT_REGION": "eu-west-1"}, "eu-central-1"),
    ],
)
def test_the_region_of_a_connection(monkeypatch: pytest.MonkeyPatch, variables: dict[str, str], region: str) -> None:
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    for connection in (find_connection("aws", None, None), Connection()):
        assert connection.client("sts").meta.region_name == region


@pytest.mark.parametrize("stack", [None, "Mine"])
def test_the_python_api_names_account_and_region(monkeypatch: pytest.MonkeyPatch, stack: str | None) -> None:
    monkeypatch.setenv("AWS_REGION", "eu-central-1")
    with pytest.raises(NotDeployed, match=WHERE):
        edgetrain.connect("aws", stack=stack)


@pytest.mark.parametrize("command", ["status", "outputs", "runs list", "feedback list", "devices list", "web publish"])
def test_commands_name_account_and_region(monkeypatch: pytest.MonkeyPatch, edgetrain_: Any, command: str) -> None:
    monkeypatch.setenv("AWS_REGION", "eu-central-1")
    outcome = edgetrain_(*command.split(), "--cloud", "aws")
    assert f"not deployed {WHERE}" in " ".join((outcome.stdout + outcome.stderr).split())
