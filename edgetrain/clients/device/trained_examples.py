"""Open a device's record of the examples that it has trained on in rounds (`clients/shared/kept_sides.py`).

The record's times are by the deployment's clock, as is the time of a version's publication, so the device's own clock
may be wrong. `folder` is the one that the device has for a task's rounds.

`mark_round` and `is_in_round` let the making of a personal model pause while a round needs the cores.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from pathlib import Path

from edgetrain.clients.device.unrecorded import read_past
from edgetrain.clients.shared.kept_sides import KeptSides, advise_forgetting
from edgetrain.clients.shared.side_record import forget_training
from edgetrain.migrations.folders.devices import HASHES_FILE
from edgetrain.storage.folder import DurableFolder


def open_sides(folder: Path) -> KeptSides:
    """Return the sides of the examples of the folder's task."""
    store = DurableFolder(folder)
    return KeptSides(store, folder.name, advise_forgetting("device", folder.name), lambda: read_past(store, folder))


def forget_examples(folder: Path) -> None:
    """Let every example count as new."""
    forget_training(DurableFolder(folder), folder.name)
    (folder / HASHES_FILE).unlink(missing_ok=True)


@contextmanager
def mark_round(folder: Path) -> Iterator[None]:
    """Let `is_in_round` return True for a task's training folder during the block, in all threads and processes."""
    with ExitStack() as held:
        with suppress(FileNotFoundError):  # the round itself reports a folder that is gone
            handle = os.open(folder, os.O_RDONLY)
            held.callback(os.close, handle)
            # The mark is an exclusive lock on the folder. It ends when the handle is closed, or the process dies.
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def is_in_round(folder: Path) -> bool:
    """Return whether the device is working on a round of the task with this training folder."""
    try:
        handle = os.open(folder, os.O_RDONLY)
    except FileNotFoundError:
        return False
    try:
        # A shared lock is refused at once while `mark_round` holds the exclusive one.
        fcntl.flock(handle, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(handle)
    return False


def parse_time(text: str) -> float:
    """Convert a time in ISO 8601 into seconds since 1970."""
    return datetime.fromisoformat(text).timestamp()
