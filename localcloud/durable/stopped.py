"""Read and check the data directory of a stopped cloud. Nothing is converted or changed, and moto is not loaded.

The *store* (`FILE`) is an SQLite database whose rows have a kind, an owner, a name and a JSON text. `EXECUTIONS` is a
second database, for Step Functions. A *body* is the content of an S3 object, in a file named by its hash.
"""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

from localcloud.durable.bodies import OBJECTS, RESTORE_ALL, check_body, locate_body, refuse_lost_store
from localcloud.durable.starts import START, check_last_start
from localcloud.durable.store import EXECUTIONS, FILE, check_version
from localcloud.errors import StoreUnreadable

#: The kinds of rows for CloudFormation's stacks, DynamoDB's items and S3's objects.
STACK: Final = "stack"
ITEM: Final = "item"
OBJECT: Final = "object"


class SavedStack(NamedTuple):
    """The text of a stack's template, and its outputs by name."""

    template: str
    outputs: dict[str, str]


def read_saved_stacks(folder: Path) -> dict[str, SavedStack]:
    """Return the stacks by name. Raise `StoreUnreadable` if the store is damaged, or of a later version."""
    stacks = {}
    for row in _read_rows(folder, "select text from rows where kind = ?", STACK):
        outputs = {output["key"]: output["value"] for output in row["outputs"]}
        stacks[row["name"]] = SavedStack(row["template"], outputs)
    return stacks


def find_saved_item(folder: Path, table: str, *key: str) -> dict[str, Any] | None:
    """Return the item with this key of strings in DynamoDB's format, or None. Raises `StoreUnreadable`."""
    # This must be the text that `_key` in `dynamodb_keeping.py` writes: the type and value of each part of the key.
    name = json.dumps([["S", part] for part in key])
    rows = _read_rows(folder, "select text from rows where kind = ? and owner = ? and name = ?", ITEM, table, name)
    return rows[0] if rows else None


def check_saved_data(folder: Path) -> None:
    """Raise `StoreUnreadable` if a file is lost, damaged or from another time, so that the cloud would not start."""
    for path in (folder / FILE, folder / EXECUTIONS):
        if path.exists():
            _check_database(path)
    # Each start writes a random id both into the store and next to the bodies. If the store lacks the bodies' id, the
    # two are from different times.
    starts = _read_rows(folder, "select text from rows where kind = ?", START)
    check_last_start(folder, [start for row in starts for start in row["ids"]])
    # An object's row has its bucket as the owner, its key as the name, and the list of its versions as the text.
    query = "select json_object('bucket', owner, 'key', name, 'versions', json(text)) from rows where kind = ?"
    for row in _read_rows(folder, query, OBJECT):
        for version in row["versions"]:
            if "sha256" in version:  # a delete marker has no body
                body = locate_body(folder / OBJECTS, version["sha256"])
                check_body(body, version["contentsize"], row["bucket"], row["key"])


def _check_database(path: Path) -> None:
    with _open_read_only(path) as database:
        (result,) = database.execute("pragma quick_check(1)").fetchone()
    if result != "ok":
        raise StoreUnreadable(f"{path} is damaged ({' '.join(result.split())})", RESTORE_ALL)


def _read_rows(folder: Path, query: str, *values: str) -> list[dict[str, Any]]:
    path = folder / FILE
    if not path.exists():
        # This raises only if bodies exist. Otherwise the cloud has saved nothing yet.
        refuse_lost_store(path)
        return []
    with _open_read_only(path) as database:
        # Version 0 is a new store, from which there is nothing to read.
        if check_version(database, path) == 0:
            return []
        return [json.loads(text) for (text,) in database.execute(query, values)]


@contextmanager
def _open_read_only(path: Path) -> Iterator[sqlite3.Connection]:
    """Open a database for the block, whose errors of reading become `StoreUnreadable`."""
    # A killed cloud has its last rows in the log. Without a log, `immutable` keeps SQLite from creating one.
    access = "mode=ro" if path.with_name(f"{path.name}-wal").exists() else "immutable=1"
    try:
        with closing(sqlite3.connect(f"{path.absolute().as_uri()}?{access}", uri=True)) as database:
            yield database
    except sqlite3.OperationalError as error:
        raise StoreUnreadable(f"{path} cannot be read ({error})", f"check its permissions, or {RESTORE_ALL}") from error
    except (sqlite3.DatabaseError, ValueError) as error:
        raise StoreUnreadable(f"{path} is damaged ({error})", RESTORE_ALL) from error
