"""Downloads to a device's disk continue where they broke, also in another process."""

import hashlib
from dataclasses import dataclass, field

import numpy as np
import pytest

from edgetrain.clients.device.files import KeptFiles
from edgetrain.clients.device.transfers import Transfers
from edgetrain.contracts import TaskFile
from edgetrain.errors import ApiUnavailable
from tests.helpers.fakes.devices import Deployment

BODY = np.random.default_rng(0).bytes(1000)
FILE = TaskFile(url="https://files.example/a", sha256=hashlib.sha256(BODY).hexdigest(), size=len(BODY))


@dataclass
class Link:
    """Breaks after 300 bytes of each connection, and is down after `connections` of them."""

    connections: int = 100
    starts: list[int] = field(default_factory=list)

    def pieces(self, url, start=0):
        if len(self.starts) >= self.connections:
            raise ApiUnavailable("down")
        self.starts.append(start)
        yield BODY[start : start + 300]
        if start + 300 < len(BODY):
            raise ApiUnavailable("broken")


def open_files(folder, link):
    files = KeptFiles(folder, Transfers(link).download)
    files.sweep([FILE])
    return files


def test_no_byte_is_downloaded_twice(tmp_path):
    first = Link(connections=2)
    second = Link()
    with pytest.raises(ApiUnavailable, match="down"):
        open_files(tmp_path, first).read(FILE)
    assert open_files(tmp_path, second).read(FILE) == BODY
    assert (first.starts, second.starts) == ([0, 300], [600, 900])
    assert [path.name for path in tmp_path.iterdir()] == [FILE.sha256]


@pytest.mark.parametrize("left", [bytes(400), bytes(1000), BODY + b"more"])
def test_a_damaged_beginning_is_found_and_replaced(tmp_path, left):
    (tmp_path / f"{FILE.sha256}.part").write_bytes(left)
    files = open_files(tmp_path, Link())
    with pytest.raises(ApiUnavailable, match="does not match its SHA-256"):
        files.read(FILE)
    assert files.read(FILE) == BODY


def test_the_beginning_of_a_file_that_no_ticket_names_is_removed(tmp_path):
    (tmp_path / f"{'0' * 64}.part").write_bytes(b"old")
    open_files(tmp_path, Link())
    assert list(tmp_path.iterdir()) == []


def test_a_long_download_says_how_far_it_is():
    said = []
    times = iter(range(0, 100, 6))
    link = Link()
    assert b"".join(Transfers(link, said.append, lambda: next(times)).download(FILE.url, 2_000_000)) == BODY
    assert said == ["downloaded 0.0 of 2.0 MB"] * 2


def test_a_roll_out_continues_after_a_restart(machine, cloud: Deployment, monkeypatch):
    cloud.roll_out(1)
    pieces = cloud.pieces
    starts = []

    def break_once(url, start=0):
        starts.append(start)
        if len(starts) == 1:
            yield next(pieces(url, start))
        if len(starts) <= 2:
            raise ApiUnavailable("broken")
        yield from pieces(url, start)

    monkeypatch.setattr(cloud, "pieces", break_once)
    with pytest.raises(ApiUnavailable):
        machine.start().sync()
    device = machine.start()
    device.sync()
    assert (device.models.running.version, starts[:3]) == (1, [0, 3, 3])
    assert list(machine.folder.rglob("*.part")) == []


@pytest.mark.parametrize("page", [b"", b"Please sign in"])
def test_an_answer_that_ends_early_loses_no_progress(tmp_path, page):
    body = BODY * 100
    starts = []
    file = TaskFile(url=FILE.url, sha256=hashlib.sha256(body).hexdigest(), size=len(body))
    answers = iter([page, body[:70_000], page, body[70_000:]])
    files = KeptFiles(tmp_path, lambda _url, _size, start: starts.append(start) or [next(answers)])
    for _ in range(3):
        with pytest.raises(ApiUnavailable, match="the answer ended at byte"):
            files.read(file)
    assert (files.read(file), starts) == (body, [0, 0, 70_000, 70_000])
