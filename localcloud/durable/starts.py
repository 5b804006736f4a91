"""Tie a store to its objects, so that a start never deletes the bodies of a later or another store as leftovers.

The embedded cloud's data directory (`folder`) has two parts. The *store* is an SQLite file with the rows of all
services. The content of each S3 object, its *body*, is a separate file in the folder `OBJECTS`.

When the cloud starts, it deletes every body that no row names. If only store.sqlite were restored from a backup, that
would destroy the newer objects. So each start gets a random id, which is written first to the store and then to a file
among the objects. A store that does not know the id in that file is refused. The store also keeps the previous id, in
case the process is killed between the two writes.

`cloud.py` calls `record_start`, and `stopped.py` runs only the check, for a cloud that is not running.
"""

import json
import secrets
from collections.abc import Collection
from pathlib import Path
from typing import Final

from localcloud.durable.bodies import OBJECTS
from localcloud.durable.store import FILE, Row, Store
from localcloud.errors import StoreUnreadable

#: The kind of the row with the ids.
START: Final = "start"
#: The file with the id of the last start, relative to the data directory.
LAST_START: Final = Path(OBJECTS, "last_start")


def check_last_start(folder: Path, known: Collection[str]) -> str | None:
    """Return the id in the file `LAST_START`, or None if there is no such file.

    Raises:
        StoreUnreadable: the id is not among those that the store has, which are `known`.
    """
    try:
        last = (folder / LAST_START).read_text(errors="replace")
    except FileNotFoundError:
        return None
    if last not in known:
        raise StoreUnreadable(
            f"{folder / FILE} is older than {folder / OBJECTS}, or belongs to another cloud",
            f"restore the whole data directory from one backup; or copy it without {LAST_START}, and start the copy, "
            "which deletes the objects that this store lacks",
        )
    return last


def record_start(store: Store, folder: Path) -> None:
    """Check that a store belongs to the objects in its folder, and give both a new id. Raises `StoreUnreadable`."""
    known = [start for row in store.rows(START) for start in json.loads(row.text)["ids"]]
    last = check_last_start(folder, known)
    new = secrets.token_hex(16)
    ids = [new] if last is None else [last, new]
    # There is only one such row, so its owner and name are empty. `settle` waits until it is on the disk.
    store.put(Row(START, "", "", json.dumps({"ids": ids})))
    store.settle()
    # Only then is the file replaced, atomically, so that it never has an id that the store lacks.
    path = folder / LAST_START
    written = path.with_suffix(".new")
    path.parent.mkdir(exist_ok=True)
    written.write_text(new)
    store.files.sync(written)
    store.files.replace(written, path)
    store.files.sync_folder(path.parent)
