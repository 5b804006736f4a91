"""The process with which `edgetrain up` adds the detector `coco`."""

import socket
import subprocess
from collections.abc import Iterator
from queue import SimpleQueue

import pytest

from edgetrain.cli import console
from edgetrain.cli.background_coco import LOG_FILE, STOPPED, start_coco
from edgetrain.deployment import process
from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE
from localcloud import system
from localcloud.running import RunningCloud, write_pid_file
from tests.helpers.cloud.shell import PATIENCE_SECONDS


@pytest.fixture
def silent() -> Iterator[socket.socket]:
    """Return a server that never answers."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE_SECONDS)
        yield server


@pytest.fixture
def notes(monkeypatch: pytest.MonkeyPatch) -> SimpleQueue[str]:
    made: SimpleQueue[str] = SimpleQueue()
    monkeypatch.setattr(console, "note", made.put)
    return made


def url_of(server: socket.socket) -> str:
    return f"http://127.0.0.1:{server.getsockname()[1]}"


def test_a_hub_that_hangs_is_reported(shell, silent, notes, tmp_path, monkeypatch):
    monkeypatch.setenv("HF_ENDPOINT", url_of(silent))
    monkeypatch.setenv("HF_HUB_ETAG_TIMEOUT", "1")
    monkeypatch.delenv(FOLDER_VARIABLE, raising=False)
    for cache in ("XDG_CACHE_HOME", "HF_HOME", "HF_HUB_CACHE"):
        monkeypatch.setenv(cache, str(tmp_path))
    start_coco(shell.data_dir, report_end=True)
    log = shell.data_dir / LOG_FILE
    assert str(log) in notes.get_nowait()
    assert "was not added" in notes.get(timeout=PATIENCE_SECONDS)
    assert "could not be downloaded from the Hugging Face hub (ReadTimeout" in log.read_text()


def test_it_ends_with_the_cloud_while_it_waits_for_an_answer(silent, notes, tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as cloud:
        write_pid_file(RunningCloud(cloud.pid, url_of(silent), tmp_path, system.started_at(cloud.pid), url_of(silent)))
        start_coco(tmp_path, report_end=True)
        assert "in the background" in notes.get_nowait()
        with silent.accept()[0]:
            process.stop(tmp_path)
            assert "was not added" in notes.get(timeout=PATIENCE_SECONDS)
    assert (tmp_path / LOG_FILE).read_text().splitlines() == [STOPPED]
