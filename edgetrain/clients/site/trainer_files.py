"""Keep a site's copies of the files that a trainer needs, so that they are not downloaded for every round.

A *trainer* is a task's own training code. Its `task.json` (`TaskSpec`) names further files, such as frozen weights, and
each ticket offers them for download. The site's courier calls `copy_files`, which stores them in the *inbox*: the part
of the site's bucket or folder that the *worker*, the part that trains, can read. The courier lists the copies in its
*order* to the worker (`ModelOrder`), and the worker reads them through `delivery_of`.

Objects in the inbox expire after `limits.SITE_WORK_DAYS`. So a copy's key has the day of its download, followed by the
file's SHA-256.
"""

from collections.abc import Callable, Sequence
from datetime import date, timedelta
from pathlib import Path

from edgetrain import limits
from edgetrain.clients.shared import layout
from edgetrain.contracts import ModelOrder, StoredFile, TaskFile, TaskSpec
from edgetrain.contracts.trainers import contents_of
from edgetrain.errors import WorkRefused
from edgetrain.models.delivery import Delivery, undelivered
from edgetrain.storage.base import ObjectStore


def copy_files(
    store: ObjectStore,
    spec: TaskSpec,
    offered: Sequence[TaskFile],
    download: Callable[[str, TaskFile], None],
    today: str,
) -> tuple[StoredFile, ...]:
    """Return a stored copy of each of a ticket's files, and download those that the site lacks.

    A copy from an earlier day is reused, unless it might expire during the work.

    Args:
        store: The site's bucket or folder.
        spec: The `task.json` of the ticket's program.
        offered: The ticket's files.
        download: Stores a file under the given key.
        today: The date in ISO 8601.

    Raises:
        WorkRefused: the ticket has other files than its program names.
    """
    named = {(file.sha256, file.size) for file in contents_of(spec.trainer).values()}
    if {(file.sha256, file.size) for file in offered} != named:
        raise WorkRefused("the ticket has other files than its program's task.json names", code="task")
    # Today and the days before it whose copies may be reused. Without any files, no day is listed.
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
    """Return a `Delivery`, which reads the order's copies by their SHA-256. It raises for any other file.

    `folder` is where the running trainer's files are written. With None, that is the temporary directory.
    """
    keys = {file.sha256: file.key for file in model.files}
    return Delivery(lambda sha256: store.pieces(keys.get(sha256) or undelivered(sha256)), folder)


def _keep_if_intact(store: ObjectStore, key: str, file: TaskFile) -> bool:
    """Return whether a copy exists and can be used. One on a server's disk may be damaged, and is then deleted."""
    found = store.find(key)
    # The checksum is empty if S3 has none for the whole object, as after an upload in parts.
    if found is not None and found.sha256 not in ("", file.sha256):
        store.delete(list(store.versions(key)))
        return False
    return found is not None
