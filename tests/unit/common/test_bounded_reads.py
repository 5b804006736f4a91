"""No entrance reads an endless pipe or device to its end."""

import errno
import io
import os
import sys
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from edgetrain.clients.site.policy_file import read_invitation, read_policy
from edgetrain.common import bounded_reads
from edgetrain.common.bounded_reads import read_file_or_pipe, read_stream
from edgetrain.datasets.boxes import label_files
from edgetrain.datasets.boxes.yolo import YoloFolder
from edgetrain.errors import EdgetrainError
from edgetrain.inputs.images.decoding import read_rgb
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_file
from edgetrain.operating.feedback import read_boxes
from edgetrain.owners.device.example_files import read_bytes
from edgetrain.runs.inputs import read_json_object
from edgetrain.sdk.detection.public import read_image_bytes
from tests.helpers.fakes.images import png
from tests.helpers.large_requests import VERSIONS

#: Far more than any reader here may take. A test then fails, instead of filling the memory.
ENDLESS = 40_000_000


@pytest.fixture(autouse=True)
def short_pipes(monkeypatch):
    monkeypatch.setattr(bounded_reads, "MAX_PIPE_BYTES", 1_000)
    monkeypatch.setattr(label_files, "MAX_BYTES", 1_000)


@contextmanager
def filled_pipe(path, body):
    """Yield an event that is set if the pipe at `path` was read to its end."""
    os.mkfifo(path)
    was_drained = threading.Event()

    def write():
        with suppress(BrokenPipeError):
            path.write_bytes(body)
            was_drained.set()

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    yield was_drained
    writer.join()


def predict(path):
    return read_file(Predictor(VERSIONS / "prices"), path)


ENTRANCES = {
    "input.json": read_json_object,
    "invitation.json": read_invitation,
    "boxes.json": lambda path: read_boxes(path, ["cat"]),
    "site.toml": read_policy,
    "data.yaml": YoloFolder,
    "rows.json": predict,
    "rows.jsonl": predict,
    "predicted.jpg": read_rgb,
    "detected.jpg": read_image_bytes,
    "added.jpg": read_bytes,
}


@pytest.mark.parametrize("name", ENTRANCES)
def test_an_endless_pipe_is_refused(tmp_path, name):
    path = tmp_path / name
    with (
        filled_pipe(path, bytes(ENDLESS)) as was_drained,
        pytest.raises(EdgetrainError, match=r"more than [\d,]+ bytes"),
    ):
        ENTRANCES[name](path)
    assert not was_drained.is_set()


def test_endless_standard_input_is_refused(monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(bytes(ENDLESS))))
    with pytest.raises(EdgetrainError, match="standard input cannot be read: it has more than 16,000,000 bytes"):
        read_json_object(Path("-"))
    assert sys.stdin.buffer.tell() < ENDLESS / 2


def test_a_short_pipe_is_read(tmp_path):
    with filled_pipe(tmp_path / "a.png", png(3, 2)):
        assert read_rgb(tmp_path / "a.png").shape == (2, 3, 3)


def test_a_regular_file_may_be_longer_than_a_pipe(tmp_path):
    (tmp_path / "a").write_bytes(bytes(1_001))
    assert read_file_or_pipe(tmp_path / "a") == bytes(1_001)


def test_the_limit_is_exact():
    assert read_stream(io.BytesIO(b"abc"), 3) == b"abc"
    with pytest.raises(OSError, match="it has more than 3 bytes") as refused:
        read_stream(io.BytesIO(b"abcd"), 3)
    assert refused.value.errno == errno.EFBIG
