"""The durable rows of a cloud, in SQLite with a write-ahead log.

`put`, `delete` and `drop` only queue a change, so a service can call them while it holds its own lock. Before it
answers the request, it calls `settle`, which waits for the disk. This is a group commit: the first thread that settles
writes the queued changes of all threads in one transaction, so concurrent requests share one sync.

The embedded cloud's services answer from memory, and read these rows when it starts.
"""

import sqlite3
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

from localcloud.durable.bodies import RESTORE_ALL, refuse_lost_store
from localcloud.durable.files import Files
from localcloud.errors import StoreUnreadable

FILE: Final = "store.sqlite"
#: The file with the journal of Step Functions' executions. It is in the same folder, but this module does not open it.
EXECUTIONS: Final = "executions.sqlite"
#: Version of the table and its content. A store of a later version is left untouched.
#: `localcloud/migrations.py` reads the rows of the other versions.
VERSION: Final = 3
SCHEMA: Final = """
create table rows (
  kind text not null,
  owner text not null,
  name text not null,
  text text not null,
  primary key (kind, owner, name)
);
"""
_PUT: Final = "insert or replace into rows values (?, ?, ?, ?)"
_DELETE: Final = "delete from rows where kind = ? and owner = ? and name = ?"
_DROP: Final = "delete from rows where kind = ? and owner = ?"


class StoreFailed(Exception):
    """A change could not be written, for example because the disk is full. The next request writes it again."""


class Row(NamedTuple):
    """A row, whose key is its `kind`, `owner` and `name`, and whose `text` is JSON.

    For an object of S3, for example, the kind is `object`, the owner its bucket, and the name its key.
    """

    kind: str
    owner: str
    name: str
    text: str


def check_version(database: sqlite3.Connection, path: Path) -> int:
    """Return the version of the store at `path`, which is 0 for a new one.

    Raise `StoreUnreadable` if a later version has written it, or if it is *lost*: empty or missing, although the bodies
    of objects are stored next to it. A start with an empty store would delete those as leftovers.
    """
    version: int = database.execute("pragma user_version").fetchone()[0]
    if version == 0:
        refuse_lost_store(path)
    if version > VERSION:
        raise StoreUnreadable(
            f"{path} has version {version} of the embedded cloud's store, expected {VERSION}",
            "start it with the version of the program that wrote it, or choose another --data-dir",
        )
    return version


class Store:
    """The rows. Changes are written in order. Call `settle` before answering a request.

    Thread-safe.
    """

    def __init__(self, folder: Path, files: Files | None = None) -> None:
        """Open the store in a folder, or create it.

        `files` makes the calls that wait for the disk. Tests replace it to observe their order.

        Raises:
            StoreUnreadable: the file is lost or not a store, or a later version of this program wrote it.
        """
        self.files = files or Files()
        self._path = folder / FILE
        folder.mkdir(parents=True, exist_ok=True)
        self._database = self._open()
        # A new file survives a power failure only once its name in the folder is on disk.
        self.files.sync_folder(folder)
        #: Guards the queue `_waiting`. It is not held during a write, so that other threads can go on queueing.
        #: It is reentrant, because `together` holds it while changes are queued.
        self._lock = threading.RLock()
        #: Held by the one thread that is writing a transaction.
        self._writing = threading.Lock()
        self._waiting: list[tuple[str, tuple[Any, ...]]] = []
        #: Numbers of the last change, and of the last change that is on disk.
        self._last_queued = self._last_settled = 0

    def _open(self) -> sqlite3.Connection:
        # This is checked before connecting, which would create the file.
        if not self._path.exists():
            refuse_lost_store(self._path)
        # Any thread may write, one at a time. Without an isolation level, Python begins no transactions by itself.
        database = sqlite3.connect(self._path, check_same_thread=False, isolation_level=None)
        try:
            version = check_version(database, self._path)
            database.execute("pragma journal_mode = wal")
            # A commit then returns only once the log is on disk.
            database.execute("pragma synchronous = full")
            if version < VERSION:
                schema = SCHEMA if version == 0 else ""
                database.executescript(f"begin; {schema} pragma user_version = {VERSION}; commit;")
        except sqlite3.DatabaseError as error:
            database.close()
            raise StoreUnreadable(
                f"{self._path} is not a store of the embedded cloud ({error})",
                RESTORE_ALL,
            ) from error
        except BaseException:
            database.close()
            raise
        return database

    # --- changes

    def put(self, row: Row) -> None:
        """Add a row, or replace the one with the same kind, owner and name."""
        self._change(_PUT, tuple(row))

    def delete(self, kind: str, owner: str, name: str) -> None:
        """Remove a row, if it exists."""
        self._change(_DELETE, (kind, owner, name))

    def drop(self, kind: str, owner: str) -> None:
        """Remove all rows of an owner."""
        self._change(_DROP, (kind, owner))

    @contextmanager
    def together(self) -> Iterator[None]:
        """Write the changes of this block in one transaction. Call `settle` after it."""
        # `settle` needs this lock to take the queue, so it gets all of the block's changes or none.
        with self._lock:
            yield

    def _change(self, statement: str, values: tuple[Any, ...]) -> None:
        with self._lock:
            self._waiting.append((statement, values))
            self._last_queued += 1

    def settle(self) -> None:
        """Return once all earlier changes are on disk.

        Raises:
            StoreFailed: the changes could not be written.
        """
        wanted = self._last_queued
        if self._last_settled >= wanted:
            return
        with self._writing:
            if self._last_settled >= wanted:  # another thread has written our changes, too
                return
            with self._lock:
                changes = self._waiting
                last = self._last_queued
                self._waiting = []
            try:
                self._write(changes)
            except BaseException as error:
                # The changes return to the front of the queue, so that the next call writes them in their order.
                with self._lock:
                    self._waiting = changes + self._waiting
                raise StoreFailed(f"{self._path} could not be written: {error}") from error
            self._last_settled = last

    def _write(self, changes: Iterable[tuple[str, tuple[Any, ...]]]) -> None:
        self._database.execute("begin immediate")
        try:
            for statement, values in changes:
                self._database.execute(statement, values)
            self.files.commit(self._database)
        except BaseException:
            if self._database.in_transaction:
                self._database.execute("rollback")
            raise

    def close(self) -> None:
        """Write pending changes, and close the file."""
        self.settle()
        with self._writing:
            self._database.close()

    # --- reading

    def rows(self, kind: str) -> Iterator[Row]:
        """List the rows of a kind that are on disk, by owner and name. Use it before requests are answered.

        Raises:
            StoreUnreadable: the file is damaged.
        """
        query = "select kind, owner, name, text from rows where kind = ? order by owner, name"
        try:
            for row in self._database.execute(query, (kind,)):
                yield Row(*row)
        except sqlite3.DatabaseError as error:
            raise StoreUnreadable(f"{self._path} is damaged ({error})", RESTORE_ALL) from error
