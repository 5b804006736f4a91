"""Copy the operator's files into a site's store, with little memory, and in as many attempts as the link needs.

The courier (`courier.py`) is the only caller. It downloads the files that a ticket names, such as the program and the
global model, for the site's worker. Each is described by a `TaskFile`: its URL, its size and its SHA-256.

The courier may be a Lambda function, whose time can end in the middle of a large file. So such a file is stored in
parts as it arrives, and the next call continues after them. When all are there, they are checked and joined.

A *piece* is the bytes of one read. A *part* is a stored object of several pieces, whose key has the file's SHA-256 and
the part's offset. `StoredParts` lists the parts that follow each other without a gap from the file's start.
`Transfers.until` is the time at which the courier has to stop.
"""

import time
from collections.abc import Callable
from itertools import chain

from edgetrain import limits
from edgetrain.clients.device.http import TASK_FILE, may_be_message, require_whole, verify_pieces
from edgetrain.clients.device.transfers import Transfers
from edgetrain.clients.shared import layout
from edgetrain.contracts import TaskFile
from edgetrain.errors import ApiUnavailable, ObjectNotFound, TransferUnfinished
from edgetrain.storage.base import ObjectStore, put_pieces
from edgetrain.storage.parts import StoredParts, delete_parts, part_key

#: The message if the parts have disappeared: another call for the same file has joined them, and then deleted them.
#: `TASK_FILE` is how messages name the file.
TAKEN = f"other work has received {TASK_FILE} at the same time, and has taken its parts: the next attempt continues"


class Downloads:
    """Downloads into a store. What has arrived of a large file is stored in parts, until all of it is there."""

    def __init__(self, store: ObjectStore, transfers: Transfers, clock: Callable[[], float] = time.time) -> None:
        self._store = store
        self._transfers = transfers
        self._clock = clock

    def store(self, key: str, file: TaskFile, head: bytes = b"") -> None:
        """Download a file, and store it under `key` if its content matches its SHA-256.

        `head` is stored in front of the content. The courier uses it to put the worker's order before the weights.

        Raises:
            ApiUnavailable: the link is down, or the file has other content.
            TransferUnfinished: the time is over, or another call has deleted the parts. The next call continues.
        """
        if file.size <= limits.TRANSFER_PART_BYTES:
            pieces = verify_pieces(self._transfers.download(file.url, file.size), TASK_FILE, file.size, file.sha256)
            self._store.put_once(key, b"".join([head, *pieces]))
            return
        prefix = layout.parts(file.sha256)
        parts = StoredParts(self._store, prefix)
        if len(parts) < file.size:  # the length counts bytes, not parts
            arrived = self._download_rest(file, prefix, len(parts))
            # Joining cannot be continued by a later call, so it begins only if there is time for all of it.
            if self._clock() + file.size / limits.JOINED_BYTES_A_SECOND > self._transfers.until:
                raise TransferUnfinished(f"{TASK_FILE} has arrived: the next attempt checks it")
            parts = StoredParts(self._store, prefix)
            # The store now has fewer bytes than this call left there, so another call has deleted parts.
            if len(parts) < min(arrived, file.size):
                raise TransferUnfinished(TAKEN)
        try:
            # If the check fails, even after the last part, `put_pieces` stores nothing.
            put_pieces(self._store, key, chain([head], verify_pieces(parts, TASK_FILE, file.size, file.sha256)))
        except ObjectNotFound as error:
            raise TransferUnfinished(TAKEN) from error
        except ApiUnavailable:  # the parts have the wrong content, so the download has to start again
            delete_parts(self._store, prefix)
            raise
        delete_parts(self._store, prefix)

    def _download_rest(self, file: TaskFile, prefix: str, offset: int) -> int:
        """Download the file from byte `offset` on, store it as parts below `prefix`, and return the offset reached."""
        buffer = bytearray()
        # From here on, `offset` is the position of the buffer's first byte in the file.
        start = offset
        try:
            for piece in self._transfers.download(file.url, file.size, offset):
                buffer += piece
                # The answer is longer than the file. The check in `store` then rejects the parts.
                if offset + len(buffer) > file.size:
                    break
                if len(buffer) >= limits.TRANSFER_PART_BYTES:
                    body = bytes(buffer)
                    buffer = bytearray()
                    self._store.put_once(part_key(prefix, offset), body)
                    offset += len(body)
            end = offset + len(buffer)
            # A short answer that ends early may be a proxy's error page, which must not be kept as a part.
            if may_be_message(start, end, file.size):
                buffer.clear()
            # Raises `ApiUnavailable` if the answer has ended before the file's end.
            require_whole(end, TASK_FILE, file.size, file.sha256)
        finally:
            # Also after an error, what has arrived is kept for the next call.
            if buffer:
                self._store.put_once(part_key(prefix, offset), bytes(buffer))
        return end
