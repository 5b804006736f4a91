"""Rows of the store: write order, shared transactions, and errors for foreign or damaged files."""

import sqlite3
import threading

import pytest

from localcloud.durable import Row, Store, StoreFailed
from localcloud.errors import StoreUnreadable
from localcloud.tests.helpers.durable import RecordingFiles


def rows(store: Store, kind: str = "k") -> list[tuple[str, str, str]]:
    return [(row.owner, row.name, row.text) for row in store.rows(kind)]


def test_what_is_settled_is_there_for_the_next_process(tmp_path):
    store = Store(tmp_path)
    store.put(Row("k", "b", "2", "x"))
    store.put(Row("k", "a", "1", "y"))
    store.put(Row("k", "b", "2", "z"))
    store.put(Row("other", "b", "2", "w"))
    store.settle()
    store.put(Row("k", "b", "3", "not settled"))
    assert rows(Store(tmp_path)) == [("a", "1", "y"), ("b", "2", "z")]
    store.delete("k", "a", "1")
    store.drop("k", "b")
    store.settle()
    assert rows(Store(tmp_path)) == []
    assert rows(Store(tmp_path), "other") == [("b", "2", "w")]


def test_every_commit_reaches_the_disk(tmp_path):
    """`synchronous = full` (2): in write-ahead mode, SQLite syncs the log at each commit."""
    database = Store(tmp_path)._database
    assert database.execute("pragma journal_mode").fetchone() == ("wal",)
    assert database.execute("pragma synchronous").fetchone() == (2,)


class WaitingFiles(RecordingFiles):
    """A commit blocks until the test releases it."""

    def __init__(self) -> None:
        super().__init__()
        self.entered = threading.Event()
        self.go = threading.Event()

    def commit(self, database: sqlite3.Connection) -> None:
        self.entered.set()
        assert self.go.wait(30)
        super().commit(database)


def test_all_waiting_writes_share_one_commit(tmp_path):
    files = WaitingFiles()
    store = Store(tmp_path, files)

    def change(number: int) -> None:
        store.put(Row("k", "", str(number), ""))
        store.settle()

    first = threading.Thread(target=change, args=(0,))
    first.start()
    assert files.entered.wait(30)
    others = [threading.Thread(target=change, args=(number,)) for number in range(1, 9)]
    for thread in others:
        thread.start()
    while len(store._waiting) < 8:
        threading.Event().wait(0.005)
    files.go.set()
    for thread in [first, *others]:
        thread.join()
    assert [name for name, _ in files.steps].count("commit") == 2
    assert len(rows(Store(tmp_path))) == 9


def test_what_could_not_be_written_is_written_with_the_next_request(tmp_path):
    files = RecordingFiles()
    store = Store(tmp_path, files)
    files.ends_at = len(files.steps)
    store.put(Row("k", "", "1", "first"))
    with pytest.raises(StoreFailed, match="could not be written"):
        store.settle()
    assert rows(Store(tmp_path)) == []
    files.ends_at = None
    store.put(Row("k", "", "1", "second"))
    store.settle()
    assert rows(Store(tmp_path)) == [("", "1", "second")]


def test_a_file_that_is_no_store_is_refused(tmp_path):
    (tmp_path / "store.sqlite").write_text("this is no database, and longer than its header " * 20)
    with pytest.raises(StoreUnreadable, match=r"store\.sqlite is not a store .* --data-dir"):
        Store(tmp_path)


def test_another_versions_store_is_refused_and_not_touched(tmp_path):
    Store(tmp_path).close()
    database = sqlite3.connect(tmp_path / "store.sqlite")
    database.execute("pragma user_version = 7")
    database.commit()
    database.close()
    before = (tmp_path / "store.sqlite").read_bytes()
    with pytest.raises(StoreUnreadable, match=r"version 7 .* expected 3"):
        Store(tmp_path)
    assert (tmp_path / "store.sqlite").read_bytes() == before


@pytest.mark.parametrize("is_empty", [False, True])
def test_no_new_store_replaces_a_lost_one(tmp_path, is_empty):
    """A new store refers to no body, so the start would delete them all."""
    (tmp_path / "objects/ab").mkdir(parents=True)
    (tmp_path / "objects/ab/abcd").write_text("body")
    if is_empty:
        (tmp_path / "store.sqlite").touch()
    for _ in range(2):
        with pytest.raises(StoreUnreadable, match="is missing or empty"):
            Store(tmp_path)
    assert (tmp_path / "store.sqlite").exists() == is_empty
