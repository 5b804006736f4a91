"""A site's copies of the files that trainers name.

The courier stores them in the inbox, which the part that trains can read.
"""

from collections.abc import Callable, Sequence
from datetime import date, timedelta
from pathlib import Path

from edgetrain import limits
from edgetrain.clients.shared import layout
from edgetrain.common.delivery import Delivery, undelivered
from edgetrain.contracts import ModelOrder, StoredFile, TaskFile, TaskSpec
from edgetrain.contracts.trainers import contents_of
from edgetrain.errors import WorkRefused
from edgetrain.storage.base import ObjectStore


def copy_files(
    store: ObjectStore,
    spec: TaskSpec,
    offered: Sequence[TaskFile],
    download: Callable[[str, TaskFile], None],
    today: str,
) -> tuple[StoredFile, ...]:
    """Return the copies of a ticket's files. One from an earlier day is reused unless it might expire during the work.

    Raises:
        WorkRefused: the ticket has other files than its program names.
    """
    named = {(file.sha256, file.size) for file in contents_of(spec.trainer).values()}
    if {(file.sha256, file.size) for file in offered} != named:
        raise WorkRefused("the ticket has other files than its program's task.json names", code="task")
    days = (date.fromisoformat(today) - timedelta(days=ago) for ago in range(limits.SITE_FILES_DAYS if named else 0))
    # SHA-256 -> the key of a copy from one of the last days.
    known = {key.rpartition("/")[2]: key for day in days for key in store.keys(layout.trainer_files(day.isoformat()))}
    copies = []
    for file in offered:
        key = known.get(file.sha256)
        if key is None or not _keep_if_intact(store, key, file):
            key = layout.trainer_files(today) + file.sha256
            download(key, file)
        copies.append(StoredFile(key=key, sha256=file.sha256, size=file.size))
    return tuple(copies)


def delivery_of(store: ObjectStore, model: ModelOrder, folder: Path | None) -> Delivery:
    """Return the delivery of an order's copies into `folder`."""
    keys = {file.sha256: file.key for file in model.files}
    return Delivery(lambda sha256: store.pieces(keys.get(sha256) or undelivered(sha256)), folder)


def _keep_if_intact(store: ObjectStore, key: str, file: TaskFile) -> bool:
    """Return whether a copy can be used. One on a server's disk may be damaged, and is then deleted."""
    found = store.find(key)
    # The checksum is empty if S3 has none for the whole object, as after an upload in parts.
    if found is not None and found.sha256 not in ("", file.sha256):
        store.delete(list(store.versions(key)))
        return False
    return found is not None
