"""Remember which examples a device has trained on in rounds, and since when.

A shared model looks too good on examples that it was trained on, so a personal model is compared with it only on the
others. Examples are stored as hashes.

`mark_round` and `is_in_round` let the making of a personal model pause while a round needs the cores.
"""

import fcntl
import io
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain.clients.device.disk import Disk, replace_file
from edgetrain.common.array_types import Array
from edgetrain.contracts import Manifest, Ticket
from edgetrain.tasks.example_identity import Mask, hash_rows

FILE: Final = "trained_examples.npy"
#: The hash of an example's input, and the deployment's time of its first round, in seconds since 1970.
ENTRY: Final = np.dtype([("key", "<u8"), ("since", "<f8")])
#: The most entries of examples that have left the folder.
#: They may return, or an earlier version may encode them in this way.
MAX_ABSENT: Final = 100_000


class TrainedExamples:
    """The record in a task's training `folder`.

    Every device keeps it, because its owner may want a personal model later.
    """

    def __init__(self, folder: Path, disk: Disk) -> None:
        self._file = folder / FILE
        self._disk = disk
        #: Whether the device has had rounds that are not recorded, as under an earlier release.
        self.has_unknown_past = not self._file.exists() and any((folder / "files").glob("*"))
        # What `add` has last recorded: the files, the task and the number of examples. The same are not hashed again.
        self._added: object = None

    def add(self, x: Array, ticket: Ticket, data_sha256: str) -> None:
        """Record the examples of a ticket's round.

        `data_sha256` identifies their files. On a full disk, the next round tries again.
        """
        if self._added == (identity := (data_sha256, ticket.spec.sha256, len(x))):
            return
        known = self._read()
        present = hash_rows(x)
        # Forget the oldest entries of examples that have left the folder, beyond the last `MAX_ABSENT`.
        known = np.delete(known, np.flatnonzero(~np.isin(known["key"], present))[:-MAX_ABSENT])
        keys = np.setdiff1d(present, known["key"])
        new = np.empty(len(keys), ENTRY)
        new["key"] = keys
        # The time at which the ticket was received is its deadline minus its seconds. With an unknown past, the time 0
        # makes the examples count as seen by every version.
        new["since"] = 0 if self.has_unknown_past else _parse_time(ticket.deadline) - ticket.seconds
        with suppress(OSError):  # a gap in the record only favours the shared model (ADR 18)
            if len(new):
                np.save(body := io.BytesIO(), np.concatenate([known, new]))
                replace_file(self._disk, self._file, body.getvalue())
            self._added = identity
            self.has_unknown_past = False

    def find_seen(self, x: Array, manifest: Manifest) -> Mask:
        """Return which examples a version may have trained on: those that were in a round before it was published."""
        known = self._read()
        return np.isin(hash_rows(x), known["key"][known["since"] <= _parse_time(manifest.created_at)])

    def may_have_trained(self, manifest: Manifest) -> bool:
        """Return whether the device has had any round before a version was published."""
        return self.has_unknown_past or bool((self._read()["since"] <= _parse_time(manifest.created_at)).any())

    def _read(self) -> Array:
        """Return the entries; none if the file is missing or damaged."""
        with suppress(OSError, ValueError, EOFError):
            entries: Array = np.load(self._file)
            if entries.dtype == ENTRY:
                return entries
        return np.empty(0, ENTRY)


@contextmanager
def mark_round(folder: Path) -> Iterator[None]:
    """Let `is_in_round` return True for a task's training folder during the block, in all threads and processes."""
    with ExitStack() as held:
        with suppress(FileNotFoundError):  # the round itself reports a folder that is gone
            handle = os.open(folder, os.O_RDONLY)
            held.callback(os.close, handle)
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def is_in_round(folder: Path) -> bool:
    """Return whether the device is working on a round of the task with this training folder."""
    try:
        handle = os.open(folder, os.O_RDONLY)
    except FileNotFoundError:
        return False
    try:
        fcntl.flock(handle, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(handle)
    return False


def _parse_time(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()
