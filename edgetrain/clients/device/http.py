"""HTTP for devices: short answers as a whole, files in pieces.

Redirects are not followed, because a token is for one host.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Protocol

from edgetrain.common.http import PIECE_BYTES, Connections, Reply, name_host
from edgetrain.common.pieces import verified
from edgetrain.errors import ApiUnavailable

#: How error messages name a file of a ticket.
TASK_FILE: Final = "a file of the task"


class Http(Protocol):
    """The network. Both methods raise `ApiUnavailable` if there is no complete answer."""

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Reply:
        """Send one request and return the whole answer, whatever its status."""
        ...

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        """Download the content of a URL in pieces, from byte `start` on."""
        ...


class UrllibHttp(Connections):
    """The real network."""

    def pieces(self, url: str, start: int = 0) -> Iterator[bytes]:
        """Download a file from byte `start` on. A presigned URL is a secret, so no error message contains it."""
        with self.download(url, start) as reply:
            is_rest = reply.status == 206 and reply.headers.get("Content-Range", "").startswith(f"bytes {start}-")
            if reply.status != 200 and not is_rest:
                raise ApiUnavailable(f"{name_host(url)} returned status {reply.status} instead of a file")
            if reply.headers.get("Content-Type", "").lower().startswith("text/html"):
                raise ApiUnavailable(
                    f"{name_host(url)} returned a web page instead of a file: the network may require a sign-in"
                )
            # The number of leading bytes that the caller already has, and that are skipped.
            known = 0 if is_rest else start  # a proxy may ignore the range
            for piece in reply.stream(PIECE_BYTES):
                if len(piece) > known:
                    yield piece[known:]
                known = max(0, known - len(piece))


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
