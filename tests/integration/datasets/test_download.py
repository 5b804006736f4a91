"""A public data set is downloaded from a server on the loopback, and only complete, verified files reach the cache."""

import io
import socket
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from types import SimpleNamespace

import pytest

from edgetrain.cli import console
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.public import catalogue as public
from edgetrain.datasets.public.download import fetch_folder
from edgetrain.errors import DatasetUnavailable
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.box_sets import write_files
from tests.helpers.fakes.public import small_dataset


def quietly(_title):
    return nullcontext(lambda _done, _total: None)


def packed(checkout, *more):
    body = io.BytesIO()
    with tarfile.open(fileobj=body, mode="w:gz") as archive:
        archive.add(checkout, public.BCCD.archive_folder)
        for name, content in more:
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return body.getvalue()


@pytest.fixture
def origin(tmp_path, monkeypatch):
    """A server that redirects and sends no length, as GitHub may."""
    state = SimpleNamespace(paths=[], status=200, checkout=tmp_path / "checkout", cache=tmp_path / "edgetrain/datasets")

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            state.paths.append(self.path)
            self.send_response(state.status if self.path == "/moved" else 302)
            self.send_header("Location", "/moved")
            self.end_headers()
            if self.path == "/moved":
                self.wfile.write(state.body)

        def log_message(self, *_):
            pass

    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.delenv(public.VARIABLE, raising=False)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        state.dataset = small_dataset(state.checkout, f"http://127.0.0.1:{server.server_port}")
        state.body = packed(state.checkout)
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield state
        server.shutdown()


def test_the_option_downloads_once(origin, monkeypatch, capsys):
    monkeypatch.setitem(public.DATASETS, "bccd", origin.dataset)
    for _ in range(2):
        source = DataOptions(dataset="bccd").data(get_task("detection"), 0, console)
        assert [len(part.y) for part in source if part.held_out] == [1]
    assert origin.paths == [f"/BCCD_Dataset/archive/{public.BCCD.commit}.tar.gz", "/moved"]
    printed = capsys.readouterr().err
    assert (printed.count("Downloading"), printed.count("Licence: MIT")) == (1, 2)


def test_progress_is_counted_in_kilobytes(origin):
    counts = []
    fetch_folder(origin.dataset, lambda _title: nullcontext(lambda *numbers: counts.append(numbers)))
    assert counts[-1] == (len(origin.body) // 1000, origin.dataset.kilobytes)


def test_simultaneous_imports_share_one_download(origin):
    with ThreadPoolExecutor(4) as pool:
        (folder,) = set(pool.map(lambda _: fetch_folder(origin.dataset, quietly), range(4)))
    assert origin.dataset.is_in(folder)
    assert origin.paths.count("/moved") == 1


def test_a_damaged_cache_and_the_remains_of_a_killed_download_are_replaced(origin):
    folder = fetch_folder(origin.dataset, quietly)
    (folder / "JPEGImages/a.jpg").write_bytes(b"")
    remains = write_files(
        origin.cache / f"{public.BCCD.archive_folder}.partial", {f"{public.BCCD.archive_folder}/BCCD/x.xml": ""}
    )
    assert origin.dataset.is_in(fetch_folder(origin.dataset, quietly))
    assert not remains.exists()


BAD = {
    "a portal's page": (lambda _: b"<html>Sign in</html>", "did not arrive as a complete, valid archive"),
    "an early end": (lambda checkout: packed(checkout)[:-200], "did not arrive as a complete, valid archive"),
    "a path outside": (lambda checkout: packed(checkout, ("../x", b"x")), "is not a file or folder inside"),
    "another image": (
        lambda checkout: packed(write_files(checkout, {"BCCD/JPEGImages/a.jpg": b"x"})),
        "do not match their checksums",
    ),
    "too many bytes": (lambda _: bytes(90_000), "is much larger than the expected 20 kB"),
    "too many bytes inside": (lambda checkout: packed(checkout, ("x", bytes(90_000))), "unpacks to more than 80,000"),
}


@pytest.mark.parametrize("what", BAD)
def test_a_bad_download_leaves_nothing(origin, what):
    origin.body = BAD[what][0](origin.checkout)
    with pytest.raises(DatasetUnavailable, match=f"{BAD[what][1]}.* set EDGETRAIN_DATASETS=DIR"):
        fetch_folder(origin.dataset, quietly)
    assert [path.suffix for path in origin.cache.iterdir()] == [".lock"]


def test_without_a_server_the_message_says_which_files_to_put_where(origin):
    origin.status = 404
    with pytest.raises(DatasetUnavailable, match=r"cannot be downloaded \(Not Found\)"):
        fetch_folder(origin.dataset, quietly)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        dataset = replace(origin.dataset, repository=f"http://127.0.0.1:{closed.getsockname()[1]}/BCCD_Dataset")
        with pytest.raises(
            DatasetUnavailable, match=r"refused\): get \S+tar.gz .*/BCCD has Annotations, ImageSets, JP"
        ):
            fetch_folder(dataset, quietly)
