"""The buckets of a simulation that keeps no records.

A deployed run keeps every update and every round's model. A simulation without `folder=` needs only the last and the
best models, so `TidyFolder` frees the rest after each round, and its folder does not grow with the rounds.

A simulation runs the same steps as a deployment, with folders in place of buckets: an object's key is a file's path.
`preparing.py` puts a `TidyFolder` in the place of RunsBucket, and `rounds.py` calls its `after_round`. A *record* is a
small JSON object that a step writes about a round. Clients may train in other processes, which see only the files, and
not what this process holds in memory.
"""

import hashlib
import shutil
from collections.abc import Collection
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.pieces import Body
from edgetrain.common.temporary_folder import TemporaryFolder
from edgetrain.federated.headers import ByteSource, MemorySource
from edgetrain.storage.base import StoredObject, Written
from edgetrain.storage.folder import VERSION, FolderStore, PrivateFolder

#: Endings of the records that never become files, because the processes that train do not read them.
IN_MEMORY: Final = ("/batches.json", "/sealed.json", "/closed.json", "/evaluated.json")
#: The updates that this process itself makes in a round also stay in memory, up to this many bytes in all (64 MiB).
MAX_HELD_BYTES: Final = 2**26


class TidyFolder(PrivateFolder):
    """A store for runs that deletes the tensors which no later round reads.

    The records of finished rounds move into memory, for the result and its report.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        # Key -> the body and the description of each object that is in memory. `_updates` has the keys of this round's
        # updates among them, and `_held_bytes` their size.
        self._records: dict[str, tuple[bytes, StoredObject | None]] = {}
        #: The earlier rounds that are still on the disk, because they may be published.
        self._spared: set[int] = set()
        self._updates: list[str] = []
        self._held_bytes = 0

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        """Return an object's bytes, from memory or else from its file."""
        return self._records[key][0] if key in self._records else super().get(key, version_id=version_id)

    def find(self, key: str, *, version_id: str | None = None) -> StoredObject | None:
        """Return an object's description, or None if it is neither in memory nor a file."""
        return self._records[key][1] if key in self._records else super().find(key, version_id=version_id)

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open an object for reading in parts, from memory or else from its file."""
        if key in self._records:
            return MemorySource(self._records[key][0])
        return super().open(key, version_id=version_id, size=size)

    def put_once(self, key: str, body: Body, *, content_type: str = "") -> Written:
        """Store an object unless it exists: in memory if it is `IN_MEMORY` or an update that fits, else as a file."""
        # The first branch takes the tensors of an update, and the second writes a file. What remains goes into memory.
        if (
            key.split("/")[-2] == "updates"
            and not key.endswith(".json")
            and self._held_bytes + len(body) <= MAX_HELD_BYTES
        ):
            self._held_bytes += len(body)
            self._updates.append(key)
        elif not key.endswith(IN_MEMORY):
            return super().put_once(key, body, content_type=content_type)
        if key in self._records and (existing := self.find(key)) is not None:
            return Written(existing, created=False)
        record = bytes(body)
        # A folder keeps no earlier versions of an object, so all have the same version id.
        stored = StoredObject(key, VERSION, hashlib.sha256(record).hexdigest(), len(record))
        self._records[key] = record, stored
        return Written(stored, created=True)

    def after_round(self, run_id: str, number: int, best: Collection[int] = ()) -> None:
        """Delete what is no longer needed after round `number`: its updates and sums, and the earlier models.

        The models of the `best` rounds stay. The files of the updates and sums are not removed, but recycled: the next
        round writes into them.
        """
        while self._updates:
            self._records.pop(self._updates.pop(), None)
        self._held_bytes = 0
        # These two keys are made only for the names of their folders.
        for key in (keys.update(run_id, number, "any"), keys.partial_sum(run_id, number, 0)):
            self.recycle(key.rpartition("/")[0] + "/")
        self._spared.add(number - 1)
        for earlier in self._spared.difference(best):
            self._free(run_id, earlier)
        self._spared.intersection_update(best)

    def _free(self, run_id: str, number: int) -> None:
        """Delete a round's model and folder, after moving its records into memory. Round 0 has only the first model."""
        (self._folder / keys.global_model(run_id, number)).unlink()
        if number:
            folder = keys.closed_round(run_id, number).rpartition("/")[0] + "/"
            # The list of each client's last counted update is not kept, because only the next round needs it.
            self._records |= {
                key: (self.get(key), self.find(key))
                for key in self.keys(folder)
                if key.endswith(".json") and key != keys.counted_updates(run_id, number)
            }
            self.forget(folder)


class KeptStates(FolderStore):
    """The clients' states, moved out of a simulation's folder before that is deleted.

    A client's *state* is what it keeps between rounds, such as the weights of its personal model. The simulation's
    result reads them from here (`sdk/simulation/outcome.py`), and they are deleted together with the last result that
    uses them.
    """

    def __init__(self, data: Path) -> None:
        """`data` is the folder that stands for the simulation's DataBucket."""
        self._temporary = TemporaryFolder()
        folder = self._temporary.path
        if (data / keys.STATES_PREFIX).is_dir():
            shutil.move(data / keys.STATES_PREFIX, folder / keys.STATES_PREFIX)
        super().__init__(folder)
