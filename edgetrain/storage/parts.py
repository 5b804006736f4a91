"""Store and read a large file that arrives in parts.

Each part is an object named by its offset, so any later process can continue the transfer. All parts of one file share
a key `prefix`. Remote clients upload large updates in this way (`server/api/rounds/uploads.py`), and a site downloads
large files in this way (`clients/site/downloads.py`).

A writer stores each part at `part_key`. `StoredParts` shows how much has arrived, and reads the parts as one file.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Protocol

from edgetrain.storage.base import ListedObject, StoredVersion


class PartsStore(Protocol):
    """The methods of `ObjectStore` that parts need.

    `ahead` is the number of reads to start before their content is needed. It is 0 if reading waits for no network.
    """

    @property
    def ahead(self) -> int: ...

    def get(self, key: str) -> bytes: ...

    def listing(self, prefix: str) -> Iterator[ListedObject]: ...

    def versions(self, prefix: str) -> Iterator[StoredVersion]: ...

    def delete(self, versions: Sequence[StoredVersion]) -> None: ...


def part_key(prefix: str, offset: int) -> str:
    """Return the key of the part that begins at this byte."""
    return f"{prefix}{offset:012d}"


def delete_parts(store: PartsStore, prefix: str) -> None:
    """Delete all parts below a prefix, with all their versions in S3."""
    store.delete(list(store.versions(prefix)))


class StoredParts:
    """The beginning of a file that has arrived: its parts from the first byte up to the first gap.

    The parts are listed once, when the object is created. `len` is their number of bytes, and so the offset of the next
    part to send. Iterating yields each part's bytes.
    """

    def __init__(self, store: PartsStore, prefix: str) -> None:
        self._store = store
        self._prefix = prefix
        # The offset of each part, followed by the end of the last one.
        self._starts = [0]
        sizes = {found.key: found.size for found in store.listing(prefix)}
        # The next part is the one that begins where the last one ends. A missing or empty one ends the chain.
        while size := sizes.get(part_key(prefix, self._starts[-1])):
            self._starts.append(self._starts[-1] + size)
        #: The current part and the next few, by their numbers.
        self._reads: dict[int, Future[bytes]] = {}

    def __len__(self) -> int:
        return self._starts[-1]

    def __iter__(self) -> Iterator[bytes]:
        return map(self._read, range(len(self._starts) - 1))

    def part(self, offset: int, size: int) -> bytes:
        """Return `size` bytes from `offset` on, or fewer at the end. The range may span several stored parts.

        Raises `ObjectNotFound` if the parts were deleted meanwhile.
        """
        found = []
        end = min(offset + size, len(self))
        while offset < end:
            number = bisect_right(self._starts, offset) - 1
            start = self._starts[number]
            found.append(self._read(number)[offset - start : end - start])
            offset = self._starts[number + 1]
        return b"".join(found)

    def _read(self, number: int) -> bytes:
        """Return a part, and begin to read the next few in the background, as many as the store's `ahead` says."""
        # The window of reads moves if the part is outside it, or is no longer its first. Parts before it are dropped,
        # which bounds the memory.
        if number not in self._reads or number - 1 in self._reads:
            wanted = range(number, min(number + 1 + self._store.ahead, len(self._starts) - 1))
            pool = ThreadPoolExecutor(len(wanted))
            self._reads = {
                index: self._reads.get(index)
                or pool.submit(self._store.get, part_key(self._prefix, self._starts[index]))
                for index in wanted
            }
            # The submitted reads continue, and each thread ends after them.
            pool.shutdown(wait=False)
        return self._reads[number].result()
