"""Remember which examples a device has trained on in rounds, and since when.

The *shared* model is a published version. A *personal* model is one that the device has adapted to its own examples.
The shared model looks too good on examples that it was trained on, so the two are compared only on the others.
`training.py` records a round's examples, and `personal_inputs.py` asks which of them a version may have seen.

Examples are stored as 64-bit hashes of their encoded input. `x` has such inputs, one example in each row. A `manifest`
describes a version, and has the time of its publication. That time and the recorded ones are both by the deployment's
clock, so the device's own clock may be wrong.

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
#: The most entries that are kept although the owner's data no longer give their hash. They can matter again: an example
#: may be put back, or an earlier version of the model may encode the same data differently, and so give these hashes.
MAX_ABSENT: Final = 100_000


class TrainedExamples:
    """The record of trained examples, which is a file in the `folder` that the device has for a task's rounds.

    A device keeps it even if it makes no personal models, because its owner may want one later.
    """

    def __init__(self, folder: Path, disk: Disk) -> None:
        self._file = folder / FILE
        self._disk = disk
        #: Whether the device has had rounds that are not recorded, as under an earlier release.
        #: The sign is that `files`, the cache of the tickets' files, has content although there is no record.
        self.has_unknown_past = not self._file.exists() and any((folder / "files").glob("*"))
        # What `add` last recorded: the hashes of the data's files and of `task.json`, and the number of examples.
        # While these stay the same, the examples are not hashed again.
        self._added: object = None

    def add(self, x: Array, ticket: Ticket, data_sha256: str) -> None:
        """Record the examples of a ticket's round. Those that are recorded already keep their earlier time.

        `data_sha256` identifies the files from which they were read. If the record cannot be written, as on a full
        disk, the next round tries again.
        """
        if self._added == (identity := (data_sha256, ticket.spec.sha256, len(x))):
            return
        known = self._read()
        present = hash_rows(x)
        # Entries are stored oldest first. Of those that match no present example, only the last `MAX_ABSENT` stay.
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
        """Return a boolean for each example: whether the version may have trained on it.

        That is so if the example was in a round before the version was published.
        """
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


def _parse_time(text: str) -> float:
    """Convert a time in ISO 8601 into seconds since 1970."""
    return datetime.fromisoformat(text).timestamp()
