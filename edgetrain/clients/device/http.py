"""HTTP for devices: short answers as a whole, files in pieces.

Redirects are not followed, because a token is for one host.
"""

import io
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Final, Protocol

import urllib3

from edgetrain import limits
from edgetrain.common.pieces import verified
from edgetrain.common.proxies import pools
from edgetrain.errors import ApiUnavailable

CONNECT_SECONDS: Final = 10
#: Slightly longer than API Gateway's own time-out; for files, the time between two pieces.
READ_SECONDS: Final = limits.HTTP_API_TIMEOUT_SECONDS + 5
PIECE_BYTES: Final = 64 * limits.KIB
#: Connections to one host: a training client sends heartbeats from a second thread.
CONNECTIONS: Final = 2
#: Connections are not used again after this pause.
#: Routers forget idle ones without notice, and a request would then time out.
MAX_IDLE_SECONDS: Final = 120
#: How error messages name a file of a ticket.
TASK_FILE: Final = "a file of the task"


@dataclass(frozen=True)
class Answer:
    """An HTTP answer. Header names are lower-case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


class Http(Protocol):
    """The network. Both methods raise `ApiUnavailable` if there is no complete answer."""

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Answer:
        """Send one request and return the whole answer, whatever its status."""
        ...

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        """Download the content of a URL in pieces, from byte `start` on."""
        ...


class UrllibHttp:
    """The real network."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        timeout = urllib3.Timeout(connect=CONNECT_SECONDS, read=READ_SECONDS)
        # `pools` returns a function that chooses the pool for a URL, with the environment's proxy if it applies.
        self._open_pools = partial(pools, timeout=timeout, retries=False, maxsize=CONNECTIONS)
        self._pools = self._open_pools()
        self._clock = clock
        self._used_at = clock()

    def _choose_pool(self, url: str) -> urllib3.PoolManager:
        if self._clock() - self._used_at > MAX_IDLE_SECONDS:
            self._pools = self._open_pools()
        self._used_at = self._clock()
        return self._pools(url)

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Answer:
        """Send one request and return the whole answer, whatever its status.
        The body is sent as a file, in blocks, so that `CONNECT_SECONDS` limits each block and not the whole body.
        """
        length = {} if body is None else {"Content-Length": str(len(body))}
        blocks = None if body is None else io.BytesIO(body)
        try:
            reply = self._choose_pool(url).request(
                method, url, headers={**headers, **length}, body=blocks, redirect=False
            )
        except urllib3.exceptions.HTTPError as error:
            raise ApiUnavailable(f"{_host(url)} does not respond: {type(error).__name__}") from error
        return Answer(reply.status, {name.lower(): value for name, value in reply.headers.items()}, reply.data)

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        """Download a file from byte `start` on. A presigned URL is a secret, so no error message contains it."""
        headers = {"Range": f"bytes={start}-"} if start else {}
        try:
            reply = self._choose_pool(url).request("GET", url, headers=headers, preload_content=False, redirect=False)
            try:
                is_rest = reply.status == 206 and reply.headers.get("Content-Range", "").startswith(f"bytes {start}-")
                if reply.status != 200 and not is_rest:
                    raise ApiUnavailable(f"{_host(url)} returned status {reply.status} instead of a file")
                if reply.headers.get("Content-Type", "").lower().startswith("text/html"):
                    raise ApiUnavailable(
                        f"{_host(url)} returned a web page instead of a file: the network may require a sign-in"
                    )
                # The number of leading bytes that the caller already has, and that are skipped.
                known = 0 if is_rest else start  # a proxy may ignore the range
                for piece in reply.stream(PIECE_BYTES):
                    if len(piece) > known:
                        yield piece[known:]
                    known = max(0, known - len(piece))
            finally:
                reply.close()
        except urllib3.exceptions.HTTPError as error:
            raise ApiUnavailable(f"the download from {_host(url)} was interrupted: {type(error).__name__}") from error


def verify_pieces(pieces: Iterable[bytes], name: str, size: int, sha256: str) -> Iterator[bytes]:
    """Yield the pieces and check their size and SHA-256.

    Raises:
        ApiUnavailable: the content is not this file's; raised at the latest after the last piece.
    """
    return verified(pieces, size, sha256, ApiUnavailable(f"{name} does not match its SHA-256 {sha256}"))


def may_be_message(start: int, end: int, size: int) -> bool:
    """Return whether a download from byte `start` to `end` may be a proxy's message, and not a part of the file.

    That is so if it ended before the file's `size`, and is shorter than one piece.

    The caller then discards these bytes, so that a resumed download does not continue after an error page.
    """
    return end < min(size, start + PIECE_BYTES)


def require_whole(end: int, name: str, size: int, sha256: str) -> None:
    """Raise `ApiUnavailable` if an answer has ended before the file's end."""
    if end < size:
        raise ApiUnavailable(
            f"{name} does not match its SHA-256 {sha256}: the answer ended at byte {end:,} of {size:,}"
        )


def _host(url: str) -> str:
    return urllib3.util.parse_url(url).host or "that address"
