"""Download and upload files over links that break. Devices, roll-outs and sites all use this.

A broken download continues at the byte where it stopped. An upload is divided into parts, whose size adapts to the
link: it shrinks when parts fail, and grows when they get through.

The files are in S3, and are reached by presigned URLs (docs/adr/0055). To *offer* an update is to announce it to the
API. The `UpdateReply` either says that the update is `counted`, or has an `Upload`: a URL for the whole update, or URLs
for the next `parts` that are missing. The client uploads these and offers again, so the API, and not the client, keeps
track of what has arrived.
"""

import math
import time
from collections.abc import Callable, Iterator
from typing import Final

from edgetrain import limits
from edgetrain.clients.device.http import Http
from edgetrain.contracts import UpdateReply, Upload
from edgetrain.errors import ApiUnavailable, TransferUnfinished
from edgetrain.federated.headers import ByteSource

#: The shortest time between two messages about the progress of a transfer.
PROGRESS_SECONDS: Final = 10
#: S3's status for an upload to an existing name: the first upload arrived, but its answer was lost.
STORED_BEFORE: Final = 412
#: After a failed upload, the size of parts is divided by this number.
SHRINK: Final = 4


class Transfers:
    """One client's transfers.

    A transfer continues by itself as long as it makes progress, and raises `ApiUnavailable` when it makes none. After
    the time `until` it raises `TransferUnfinished`. `say` gets a line about a long transfer from time to time.

    `until` is a time of `clock`, and unlimited by default. A site's courier sets it, so that a transfer pauses before
    its Lambda function times out. `uploaded_bytes` is the sum of all successful uploads.
    """

    def __init__(
        self, http: Http, say: Callable[[str], None] = lambda _: None, clock: Callable[[], float] = time.time
    ) -> None:
        self._http = http
        self._say = say
        self._clock = clock
        self.until = math.inf
        self._part_bytes = limits.TRANSFER_PART_BYTES
        self.uploaded_bytes = 0

    def download(self, url: str, size: int, start: int = 0) -> Iterator[bytes]:
        """Yield a file of `size` bytes from byte `start` on. The caller checks its size and its hash."""
        report = self._progress("downloaded", size)
        done = start
        # A broken connection is opened again if it has brought any bytes. `TransferUnfinished` is a kind of
        # `ApiUnavailable`, and must not be retried.
        while done < size:
            before = done
            try:
                for piece in self._http.pieces(url, done):
                    done += len(piece)
                    yield piece
                    report(done)
            except TransferUnfinished:
                raise
            except ApiUnavailable:
                if done == before:
                    raise
            else:
                return

    def upload(self, offer: Callable[[int], UpdateReply], update: ByteSource) -> None:
        """Offer an update and upload what the API lacks, until the update is counted in its round.

        `offer` calls the API. Its argument is the size of the parts, in bytes, that this link can carry.

        Raises:
            ApiUnavailable: even the smallest parts fail, or the API does not find what was uploaded.
            TransferUnfinished: the time `until` has come.
        """
        report = self._progress("uploaded", update.size)
        reply = offer(self._part_bytes)
        # The offset at which the last successful `_send` began; -1 at the start and after a setback.
        last_sent = -1
        setbacks = 0
        while (upload := reply.upload) is not None:
            offset = upload.parts[0].offset if upload.parts else 0
            # A setback is a reply that asks again for bytes that were sent. Setbacks are limited, so that the loop
            # ends.
            if offset <= last_sent:
                setbacks = setbacks + 1
                last_sent = -1
            if setbacks > limits.UPLOAD_SETBACKS:
                raise ApiUnavailable("the API did not find the uploaded update")
            try:
                self._send(upload, update, report)
            except TransferUnfinished:
                raise
            except ApiUnavailable:
                if not self._shrink_parts(upload, update.size):
                    raise
                report(offset)
            else:
                last_sent = offset
            reply = offer(self._part_bytes)
        if not reply.counted:
            raise ApiUnavailable("the API did not find the uploaded update")

    def _send(self, upload: Upload, update: ByteSource, report: Callable[[int], None]) -> None:
        """Send the whole update, or the parts that the API names. Each part is retried once.

        The size of the next parts is halved if many uploads broke, and doubled if none did.
        """
        if not upload.parts:
            self.put(upload.url, upload.headers, _read(update, 0, update.size))
            return
        breaks = 0
        for number, part in enumerate(upload.parts):
            body = _read(update, part.offset, part.size)
            try:
                self.put(part.url, part.headers, body)
            except ApiUnavailable:
                breaks += 1
                self.put(part.url, part.headers, body)
            report(part.offset + part.size)
            # One break is tolerated, and one more for every `SHRINK` parts. Beyond that, stop here: `upload` then asks
            # the API for the rest in smaller parts.
            if breaks > 1 + number / SHRINK and self._part_bytes > limits.MIN_PART_BYTES:
                self._part_bytes = max(self._part_bytes // 2, limits.MIN_PART_BYTES)
                return
        if not breaks and 2 * self._part_bytes < update.size:  # otherwise the API would want it whole
            self._part_bytes = min(2 * self._part_bytes, limits.TRANSFER_PART_BYTES)

    def _shrink_parts(self, failed: Upload, size: int) -> bool:
        """Reduce the size of parts after a failed upload of an update of `size` bytes.

        Return False if the size cannot be reduced, because the upload was already at most `limits.MIN_PART_BYTES`.
        """
        tried = failed.parts[0].size if failed.parts else size
        smaller = max(min(tried, self._part_bytes) // SHRINK, limits.MIN_PART_BYTES)
        is_smaller = smaller < min(tried, self._part_bytes)
        self._part_bytes = min(smaller, self._part_bytes)
        return is_smaller

    def put(self, url: str, headers: dict[str, str], body: bytes) -> None:
        """Send bytes to a presigned URL, once."""
        status = self._http.request("PUT", url, headers, body).status
        if not 200 <= status < 300 and status != STORED_BEFORE:
            raise ApiUnavailable(f"the upload failed with status {status}")
        self.uploaded_bytes += len(body)

    def _progress(self, verb: str, size: int) -> Callable[[int], None]:
        """Return a callback for the number of transferred bytes.

        It prints the progress, and ends the transfer at the time `until`.
        """
        said_at = self._clock()

        def report(done: int) -> None:
            nonlocal said_at
            now = self._clock()
            if done < size and (now >= self.until or now >= said_at + PROGRESS_SECONDS):
                said_at = now
                line = f"{verb} {done / 1e6:,.1f} of {size / 1e6:,.1f} MB"
                self._say(line)
                if now >= self.until:
                    raise TransferUnfinished(f"{line}: the next attempt continues")

        return report


def _read(source: ByteSource, offset: int, size: int) -> bytes:
    buffer = bytearray(size)
    source.read_into(offset, memoryview(buffer))
    return bytes(buffer)
