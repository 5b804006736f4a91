"""The death of any thread ends a device, also while its input is silent."""

import os
import re
import threading
from contextlib import contextmanager

import pytest

from edgetrain.cli.failures import exit_code
from edgetrain.clients.device import cameras, feeds
from edgetrain.clients.device.background import Background
from edgetrain.clients.device.folders import Files
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sources import StandardInput
from edgetrain.errors import ThreadDied
from tests.helpers.project import ROOT

#: Seconds after which a test gives up.
PATIENCE = 30


@pytest.fixture
def device(machine, cloud, monkeypatch):
    monkeypatch.setattr(feeds, "PIPE_SECONDS", 0.01)
    monkeypatch.setattr(cameras, "LOOK_SECONDS", 0.01)
    cloud.roll_out(1)
    (started := machine.start()).sync()
    return started


def die(*_, **__):
    raise OverflowError("too large")


@contextmanager
def expect_death(device, source, message: str):
    """Yield a runner that has to end by itself, with this message."""
    runner = Runner(device, source, pauses=Pauses(), tell=print, say=print)
    has_waited_in_vain = threading.Event()
    (timer := threading.Timer(PATIENCE, lambda: (has_waited_in_vain.set(), runner.stop()))).start()
    try:
        with pytest.raises(ThreadDied, match=message) as raised:
            yield runner
    finally:
        timer.cancel()
    assert (exit_code(raised.value), has_waited_in_vain.is_set()) == (1, False)


@pytest.mark.parametrize("kind", ["folder", "lines", "piped camera", "camera"])
def test_the_api_thread_dies_while_the_input_is_silent(device, tmp_path, kind):
    is_reading = threading.Event()
    has_ended = threading.Event()
    pipe, end = os.pipe()

    def stall(_seconds):
        has_ended.wait(PATIENCE)
        yield b""

    (tmp_path / "empty").mkdir()
    with os.fdopen(pipe, "rb") as silent, os.fdopen(end, "wb"):
        source = {
            "folder": Files(tmp_path / "empty", pause=3_600),
            "lines": StandardInput(silent),
            "piped camera": cameras.PipedCamera(silent, None),
            "camera": cameras.HttpCamera("http://camera", stall, None),
        }[kind]
        read = source.read
        source.read = lambda *given, **more: is_reading.set() or read(*given, **more)
        device.sync = lambda *_, **__: is_reading.wait(PATIENCE) and die()
        with expect_death(device, source, "its api thread has died: OverflowError: too large") as runner:
            runner.run()
    has_ended.set()


def test_a_cameras_thread_dies(device):
    with expect_death(device, cameras.HttpCamera("http://camera", die, None), "its camera thread") as runner:
        runner.run()


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (BaseException("panic"), "training .* panic"),
        (KeyboardInterrupt(), "training"),
        (ThreadDied("beats"), "^beats$"),
    ],
)
def test_the_training_thread_dies(device, error, message):
    def train(_sleep):
        raise error

    with expect_death(device, None, message) as runner, Background(train, print, threads=runner.threads):
        runner.run()


def test_dead_heartbeats_end_the_round_and_hand_its_ticket_back(client, monkeypatch):
    ticket = client.cloud.open_round().model_copy(update={"heartbeat_seconds": 0})
    client.cloud.faults["POST heartbeat"] = [OverflowError("too large")]
    pieces = client.cloud.pieces

    def download_after_the_death(*given):
        for thread in threading.enumerate():
            if thread.name == "heartbeats":
                thread.join(PATIENCE)
        return pieces(*given)

    monkeypatch.setattr(client.cloud, "pieces", download_after_the_death)
    with pytest.raises(ThreadDied, match="its heartbeats thread has died: OverflowError"):
        client.start().take_part(ticket)
    assert (client.cloud.counted, client.cloud.handed_back) == ([], 1)


def test_clients_start_no_other_thread():
    files = (ROOT / "edgetrain" / "clients").rglob("*.py")
    assert [file.name for file in files if re.search(r"\b(Thread|Timer)\(", file.read_text())] == ["threads.py"]
