"""A folder follows the objects under a prefix."""

import shutil
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from edgetrain.clients.site.mirror import RECORD, mirror
from edgetrain.common.text.folders import files_below
from edgetrain.errors import DataFileInvalid, TransientError
from edgetrain.storage.folder import FolderStore
from tests.helpers.fakes.stores import MemoryStore


@dataclass
class Watched(MemoryStore):
    """Records what is read. The objects in `meanwhile` are replaced just before."""

    read: list[str] = field(default_factory=list)
    meanwhile: dict[str, bytes] = field(default_factory=dict)

    def get(self, key, *, version_id=None):
        self.read.append(key)
        if key in self.meanwhile:
            self.put(key, self.meanwhile.pop(key))
        return super().get(key)


@pytest.fixture
def store():
    store = Watched()
    for key in ("ward/a.csv", "ward/2024/b.csv", "ward-old/c.csv"):
        store.put(key, key.encode())
    store.put("ward/empty/", b"")
    return store


def files(folder):
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in files_below(folder)}


@pytest.mark.parametrize("prefix", ["ward", "ward/"])
def test_a_prefix_is_a_folder(store, tmp_path, prefix):
    mirror(store, prefix, tmp_path / "new")
    assert files(tmp_path / "new") == {"a.csv": b"ward/a.csv", "2024/b.csv": b"ward/2024/b.csv"}


def test_a_prefix_may_be_one_object_or_the_bucket(store, tmp_path):
    mirror(store, "ward/a.csv", tmp_path)
    assert files(tmp_path) == {"a.csv": b"ward/a.csv"}
    mirror(store, "", tmp_path)
    assert files(tmp_path).keys() == {"ward/a.csv", "ward/2024/b.csv", "ward-old/c.csv"}


def test_only_changes_are_copied_and_change_the_hash(store, tmp_path):
    first = mirror(store, "ward/", tmp_path)
    store.read.clear()
    assert (mirror(store, "ward/", tmp_path), store.read) == (first, [])
    store.put("ward/a.csv", b"same-size!")
    second = mirror(store, "ward/", tmp_path)
    assert store.read == ["ward/a.csv"]
    del store.objects["ward/2024/b.csv"]
    store.put("ward/2024", b"now a file")
    assert len({first, second, mirror(store, "ward/", tmp_path)}) == 3
    assert files(tmp_path) == {"a.csv": b"same-size!", "2024": b"now a file"}


def test_a_damaged_folder_is_restored(store, tmp_path):
    mirror(store, "ward/", tmp_path)
    whole = files(tmp_path)
    (tmp_path / "a.csv").write_bytes(b"half")
    (tmp_path / "2024" / "b.csv").rename(tmp_path / "stray.csv")
    mirror(store, "ward/", tmp_path)
    assert files(tmp_path) == whole
    (tmp_path / RECORD).write_text('{"a.c')
    mirror(store, "ward/", tmp_path)
    assert files(tmp_path) == whole


def test_an_object_that_changes_meanwhile_is_copied_by_the_retry(store, tmp_path):
    store.meanwhile["ward/a.csv"] = b"new"
    with pytest.raises(TransientError, match=r"a\.csv changed while"):
        mirror(store, "ward/", tmp_path)
    store.read.clear()
    mirror(store, "ward/", tmp_path)
    assert (files(tmp_path)["a.csv"], store.read) == (b"new", ["ward/a.csv"])


@pytest.mark.parametrize("name", ["../out.csv", "/out.csv", "x/../../out.csv", "./a.csv", "x" * 256, RECORD, "a.csv/b"])
def test_a_key_that_is_not_a_path_in_the_folder_is_refused(store, tmp_path, name):
    store.put(f"ward/{name}", b"x")
    with pytest.raises(DataFileInvalid, match="rename"):
        mirror(store, "ward/", tmp_path / "new")
    assert not [*tmp_path.iterdir()]


def test_what_does_not_fit_is_refused_before_it_is_read(store, tmp_path, monkeypatch):
    store.put("ward/a.csv", bytes(3 * 2**20))
    mirror(store, "ward/", tmp_path)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=2**20))
    store.put("ward/a.csv", bytes(4 * 2**20))
    mirror(store, "ward/", tmp_path)  # the earlier file makes room
    store.put("ward/c.csv", bytes(2 * 2**20))
    store.read.clear()
    with pytest.raises(DataFileInvalid, match="need 2 MB more on the disk, and 1 MB are free"):
        mirror(store, "ward/", tmp_path)
    assert (store.read, len(files(tmp_path))) == ([], 2)


def test_a_folder_with_other_files_is_not_emptied(store, tmp_path):
    (tmp_path / "thesis.txt").write_text("mine")
    with pytest.raises(DataFileInvalid, match="expected a new or empty folder"):
        mirror(store, "ward/", tmp_path)
    assert files(tmp_path) == {"thesis.txt": b"mine"}


def test_a_store_without_versions_shows_changes(tmp_path):
    store = FolderStore(tmp_path / "bucket")
    for body in (b"one", b"two"):
        store.put("ward/a.csv", body)
        mirror(store, "ward/", tmp_path / "copy")
        assert files(tmp_path / "copy") == {"a.csv": body}
