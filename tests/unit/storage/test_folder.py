"""A folder that replaces a bucket."""

import errno
import hashlib
import io
import os

import pytest

from edgetrain.common.pieces import Pieces
from edgetrain.contracts import ClientBatch
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.storage.base import read_record, read_verified
from edgetrain.storage.folder import FolderStore, PrivateFolder


@pytest.fixture
def store(tmp_path):
    return FolderStore(tmp_path / "bucket")


def test_what_was_written_once_is_never_replaced(store):
    first = store.put_once("a/b", b"one")
    second = store.put_once("a/b", b"two")
    assert (first.created, second.created, store.get("a/b")) == (True, False, b"one")
    assert first.stored == second.stored == store.find("a/b")
    assert first.stored.sha256 == hashlib.sha256(b"one").hexdigest()
    store.put("a/b", b"pointer")
    assert store.get("a/b") == b"pointer"


def test_a_file_in_pieces_is_there_once_it_is_whole(store):
    writer = store.writer("whole")
    writer.write(b"wrong")
    writer.restart()
    writer.write(memoryview(b"right"))
    assert store.find("whole") is None
    assert writer.finish().created
    same = store.writer("whole")
    other = store.writer("whole")
    same.write(b"right")
    assert not same.finish().created
    other.write(b"other")
    with pytest.raises(DataInvalid, match="has different content"):
        other.finish()
    left = store.writer("left")
    left.abort()
    assert list(store.keys("")) == ["whole"]


def test_pieces_become_one_file_that_only_its_owner_reads(store, tmp_path):
    stored = store.put_once("a/b/c", Pieces([b"o", b"ne"])).stored
    assert (store.get("a/b/c"), stored.size, stored.sha256) == (b"one", 3, hashlib.sha256(b"one").hexdigest())
    assert (tmp_path / "bucket/a/b/c").stat().st_mode & 0o777 == 0o600


def test_a_replaced_file_has_its_new_checksum(store):
    store.put_once("a", b"one")
    assert store.put("a", b"other") == store.find("a")
    assert store.find("a").sha256 == hashlib.sha256(b"other").hexdigest()


def test_only_a_private_folder_is_read_without_hashing(store, tmp_path):
    store.put_once("a", b"one")
    assert read_verified(PrivateFolder(tmp_path / "bucket"), "a", "0" * 64) == b"one"
    with pytest.raises(DataInvalid, match="does not match"):
        read_verified(store, "a", "0" * 64)


@pytest.mark.parametrize("body", [b"", b"new", b"longer than before"])
def test_a_recycled_file_has_only_its_new_content(tmp_path, body):
    first = PrivateFolder(tmp_path / "runs")
    other = PrivateFolder(tmp_path / "runs")
    first.put_once("1/updates/a", b"earlier")
    first.put_once("1/updates/a.json", b"{}")
    with (tmp_path / "runs/1/updates/a").open("rb") as before:  # while it is open, no other file gets its number
        first.recycle("1/updates/")
        assert (list(first.keys("")), first.find("1/updates/a")) == ([], None)
        keys = ("2/sums/b", "2/updates/b.json", "2/updates/b", "2/updates/c")
        for key in keys:
            assert other.put_once(key, body).stored == first.find(key)
            assert first.get(key) == body
        reused = [key for key in keys if os.path.samestat((tmp_path / "runs" / key).stat(), os.fstat(before.fileno()))]
    assert reused == ["2/updates/b"]


def test_a_spare_file_that_another_process_takes_first_is_skipped(tmp_path, monkeypatch):
    store = PrivateFolder(tmp_path / "runs")
    rename = os.rename
    store.recycle("0/updates/")
    store.put_once("1/updates/a", b"earlier")
    store.recycle("1/updates/")

    def too_late(source, target):
        rename(source, tmp_path / "taken")
        rename(source, target)

    monkeypatch.setattr(os, "rename", too_late)
    store.put_once("2/updates/a", b"new")
    assert (store.get("2/updates/a"), (tmp_path / "taken").read_bytes()) == (b"new", b"earlier")


def test_a_private_record_is_parsed_again_only_if_it_has_changed(tmp_path):
    store = PrivateFolder(tmp_path)
    store.put("a/batch.json", b'{"index": 0, "clients": ["a"]}')
    assert read_record(store, "a/batch.json", ClientBatch) is read_record(store, "a/batch.json", ClientBatch)
    store.put("a/batch.json", b'{"index": 1, "clients": ["a"]}')
    assert read_record(store, "a/batch.json", ClientBatch).index == 1


def test_ranges_and_keys(store):
    for key in ("runs/b", "runs/a/x", "data/c"):
        store.put(key, key.encode())
    assert list(store.keys("runs/")) == ["runs/a/x", "runs/b"]
    source = store.open("runs/a/x", version_id="1", size=8)
    buffer = bytearray(3)
    source.read_into(5, memoryview(buffer))
    assert buffer == b"a/x"
    with pytest.raises(DataInvalid, match="ends before byte 9"):
        source.read_into(6, memoryview(buffer))
    store.forget("runs/a/")
    assert list(store.keys("")) == ["data/c", "runs/b"]
    with pytest.raises(ObjectNotFound):
        store.get("runs/a/x")


def test_a_write_that_is_cut_short_continues_or_names_the_cause(tmp_path):
    class Disk(io.BytesIO):
        def write(self, piece):
            if self.tell() >= 6:
                raise OSError(errno.ENOSPC, "No space left on device")
            return super().write(piece[:2])

    writer = FolderStore(tmp_path).writer("a")
    writer._file.close()
    writer._file = Disk()
    writer.write(b"whole")
    assert writer._file.getvalue() == b"whole"
    with pytest.raises(OSError, match=r"cannot be written: No space left on device: '.*/a'"):
        writer.write(b"more")
