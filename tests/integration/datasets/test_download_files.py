"""A public data set's files are downloaded from a server on the loopback, resumed, and verified."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from types import SimpleNamespace

import pytest

import edgetrain
from edgetrain.datasets.public import catalogue as public
from edgetrain.errors import DatasetUnavailable
from tests.helpers.fakes.public_files import small_files

FIRST, SECOND, THIRD, FOURTH = public.MNIST.digests


@pytest.fixture
def origin(tmp_path, monkeypatch):
    """A server that notes each request's file and first byte.

    It ends the file `cut` after 1,000 bytes, and moves ranges by `shift`.
    """
    state = SimpleNamespace(
        asked=[], cut=None, has_ranges=True, shift=0, files=tmp_path / "files", cache=tmp_path / "edgetrain/datasets"
    )

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            name = self.path[1:]
            first = int(self.headers.get("Range", "0").strip("bytes=-"))
            state.asked.append((name, first))
            if not (state.files / name).exists():
                self.send_error(404)
                return
            first = first + state.shift if first and state.has_ranges else 0
            body = (state.files / name).read_bytes()[first:]
            self.send_response(416 if not body else 206 if first else 200)
            self.send_header("Content-Length", str(len(body)))
            if first and body:
                self.send_header("Content-Range", f"bytes {first}-{first + len(body) - 1}/{first + len(body)}")
            self.end_headers()
            self.wfile.write(body[:1000] if name == state.cut else body)

        def log_message(self, *_):
            pass

    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.delenv(public.VARIABLE, raising=False)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        state.dataset = small_files("mnist", state.files, f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setitem(public.DATASETS, "mnist", state.dataset)
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield state
        server.shutdown()


def load():
    assert len(edgetrain.datasets.load("mnist").test[1]) == 20


def test_simultaneous_and_later_calls_share_one_download(origin, capsys):
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda _: load(), range(4)))
    assert origin.asked == [(name, 0) for name in origin.dataset.digests]
    printed = capsys.readouterr().err
    assert (printed.count("Downloading"), printed.count("Licence: CC BY-SA 3.0")) == (4, 4)
    assert sorted(path.name for path in origin.cache.iterdir()) == ["mnist", "mnist.lock"]


def test_only_a_damaged_file_is_downloaded_again(origin):
    load()
    (origin.cache / "mnist" / SECOND).write_bytes(b"x")
    load()
    assert origin.asked[4:] == [(SECOND, 0)]


@pytest.mark.parametrize("has_ranges", [True, False])
def test_an_interrupted_download_continues(origin, has_ranges):
    origin.cut = THIRD
    origin.has_ranges = has_ranges
    with pytest.raises(DatasetUnavailable, match=r"download from 127.0.0.1 ended after 1,000 bytes"):
        load()
    origin.cut = None
    load()
    assert origin.asked[3:] == [(THIRD, 1000), (FOURTH, 0)]


def test_another_range_is_refused_and_the_next_download_starts_again(origin):
    origin.cut = THIRD
    with pytest.raises(DatasetUnavailable, match="ended after"):
        load()
    origin.cut = None
    origin.shift = -8
    with pytest.raises(DatasetUnavailable, match="asked for bytes from 1000, and got bytes 992-"):
        load()
    load()
    assert origin.asked[3:] == [(THIRD, 1000), (THIRD, 0), (FOURTH, 0)]


@pytest.mark.parametrize("is_whole", [True, False])
def test_the_remains_of_a_killed_download_are_used_only_if_they_are_right(origin, is_whole):
    remains = (origin.files / FIRST).read_bytes() if is_whole else b"other"
    (origin.cache / "mnist.partial").mkdir(parents=True)
    (origin.cache / "mnist.partial" / FIRST).write_bytes(remains)
    load()
    assert [first for name, first in origin.asked if name == FIRST] == ([len(remains)] if is_whole else [5, 0])


@pytest.mark.parametrize(
    ("body", "sentence"),
    [(b"<html>Sign in</html>", "does not match its checksum"), (bytes(90_000), "is much larger"), (None, "Not Found")],
    ids=["a portal's page", "too many bytes", "no file"],
)
def test_a_bad_download_is_not_kept(origin, monkeypatch, body, sentence):
    monkeypatch.setitem(public.DATASETS, "mnist", replace(origin.dataset, kilobytes=20))
    (origin.files / FIRST).unlink()
    if body is not None:
        (origin.files / FIRST).write_bytes(body)
    with pytest.raises(
        DatasetUnavailable, match=f"{sentence}.*: get {FIRST}, .* DIR/mnist, and set EDGETRAIN_DATASETS=DIR"
    ):
        load()
    assert not any(path.stat().st_size for path in origin.cache.rglob("*") if path.is_file())
