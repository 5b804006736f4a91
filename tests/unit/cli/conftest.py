"""Run the command line with an in-memory federation."""

import sys
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import typer.testing
from typer.testing import CliRunner

import edgetrain.cloud.federation
import edgetrain.deployment
from edgetrain.cli.app import app
from edgetrain.cloud.federation import Federation
from edgetrain.errors import CloudAlreadyRunning
from tests.helpers.cli.outcome import Outcome
from tests.helpers.fakes.federation import memory_federation

ENDPOINT = "http://127.0.0.1:4566"


@dataclass
class FakeProcess:
    """A fake of `edgetrain.deployment.process`, which records the data directories with a running cloud."""

    running: dict[Path, Any] = field(default_factory=dict)
    #: Events in order.
    events: list[str] = field(default_factory=list)
    #: Summary of the data that the next cloud restores.
    restored: str = ""
    failures: tuple[str, ...] = ()

    def status(self, data_dir: Path) -> Any:
        return self.running.get(data_dir)

    def running_clouds(self) -> list[Any]:
        return list(self.running.values())

    def additional_accounts(self, _data_dir: Path) -> dict[str, Any]:
        return {}

    def start(self, data_dir: Path, *, port: int = 4566, lambda_concurrency: int | None = None, **_: Any) -> Any:
        if data_dir in self.running:
            raise CloudAlreadyRunning(f"an embedded cloud already runs on {data_dir}")
        self.events.append(f"start {port}")
        cloud = SimpleNamespace(
            pid=42,
            lambda_concurrency=lambda_concurrency,
            endpoint=f"http://127.0.0.1:{port}",
            data_dir=data_dir,
            started_at=0.0,
            region="us-east-1",
            restored=self.restored,
            failures=self.failures,
        )
        self.running[data_dir] = cloud
        return cloud

    def stop(self, data_dir: Path) -> Any:
        self.events.append("stop")
        return self.running.pop(data_dir, None)


@dataclass
class FakeDeployment:
    """A fake of `edgetrain.deployment.embedded`, without a synthesis."""

    events: list[str]
    failure: BaseException | None = None

    def assembly(
        self, cache_dir: Path, progress: Callable[[str], None], project: Path, *, context: Mapping[str, str] | None
    ) -> Path:
        assert not context
        assert cache_dir.is_relative_to(project)
        progress("synthesising")
        return cache_dir

    def deploy(
        self, endpoint: str, assembly: Path, progress: Callable[[str], None], only: Collection[str] | None
    ) -> dict[str, str]:
        if self.failure is not None:
            raise self.failure
        progress(f"deploying {assembly}")
        self.events.append(" ".join(["deploy", endpoint, *(only or ())]))
        return {"EdgetrainStorage": "CREATE_COMPLETE", "EdgetrainFederated": "CREATE_COMPLETE"}


@pytest.fixture(autouse=True)
def _plain_environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    for name in (
        "AWS_ENDPOINT_URL",
        "EDGETRAIN_CLOUD",
        "EDGETRAIN_DATA_DIR",
        "FORCE_COLOR",
        "GITHUB_ACTIONS",
        "COLUMNS",
    ):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("EDGETRAIN_DATA_DIR", str(tmp_path / "cloud"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))


@pytest.fixture
def process(monkeypatch: pytest.MonkeyPatch) -> FakeProcess:
    """Replace the module. No cloud runs until a test starts one."""
    return _replace(monkeypatch, "process", FakeProcess())


@pytest.fixture
def deployment(monkeypatch: pytest.MonkeyPatch, process: FakeProcess) -> FakeDeployment:
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.read_stacks", lambda _: ({}, {}))
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.read_outputs", lambda _: {})
    monkeypatch.setattr("edgetrain.cloud.deployed_settings.read_settings", lambda *_: {})
    return _replace(monkeypatch, "embedded", FakeDeployment(process.events))


def _replace(monkeypatch: pytest.MonkeyPatch, name: str, fake: Any) -> Any:
    """Replace a module of `edgetrain.deployment` in all modules that import it."""
    monkeypatch.setitem(sys.modules, f"edgetrain.deployment.{name}", fake)
    monkeypatch.setattr(edgetrain.deployment, name, fake, raising=False)
    return fake


@pytest.fixture
def federation(monkeypatch: pytest.MonkeyPatch, process: FakeProcess, tmp_path: Path) -> Federation:
    """Return the federation in the cloud of the data directory."""
    process.start(tmp_path / "cloud")
    made = memory_federation()
    # This comes first. Imported under the next patch, the module would keep the fake for all later tests.
    monkeypatch.setattr("edgetrain.sdk.connecting.connect_federation", lambda _connection: made)
    monkeypatch.setattr(edgetrain.cloud.federation, "connect", lambda _connection: made)
    return made


#: Otherwise, Typer would build all commands again for each command line.
typer.testing._get_command = cache(typer.testing._get_command)


@pytest.fixture
def edgetrain_(process: FakeProcess) -> Callable[..., Outcome]:
    """Return a function that runs a command line."""

    def run(*words: str, stdin: str | None = None) -> Outcome:
        result = CliRunner().invoke(app, list(words), input=stdin, prog_name="edgetrain")
        return Outcome(result.exit_code, result.stdout, result.stderr)

    return run
