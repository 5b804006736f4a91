"""Tie a store to its objects, so that a start never deletes the bodies of a later or another store as leftovers.

A start deletes every body that no row names. If only store.sqlite were restored from a backup, that would destroy the
newer objects. So each start gets a random id, which is written first to the store and then to a file among the objects.
A store that does not know the id in that file is refused. The store also keeps the previous id, in case the process is
killed between the two writes.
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
LAST_START: Final = Path(OBJECTS, "last_start")


def check_last_start(folder: Path, known: Collection[str]) -> str | None:
    """Return the id of the objects' last start, if they have one. Raise `StoreUnreadable` unless it is `known`."""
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
    store.put(Row(START, "", "", json.dumps({"ids": ids})))
    store.settle()
    path = folder / LAST_START
    written = path.with_suffix(".new")
    path.parent.mkdir(exist_ok=True)
    written.write_text(new)
    store.files.sync(written)
    store.files.replace(written, path)
    store.files.sync_folder(path.parent)
