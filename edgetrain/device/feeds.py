"""The bytes of a live camera: from its URL, or from standard input."""

import io
import select
from collections.abc import Generator
from typing import Final
from urllib.parse import unquote

import urllib3

from edgetrain.device.http import CONNECT_SECONDS
from edgetrain.errors import ApiUnavailable, UsageError
from edgetrain.support.proxies import pools

PIECE_BYTES: Final = 1 << 16
#: Seconds after which a silent pipe lets its reader check whether it should stop.
PIPE_SECONDS: Final = 1.0
#: What to do about a status.
REMEDIES: Final = {
    401: "write the URL as http://USER:PASSWORD@HOST/..., or, for digest authentication, use "
    "`curl -sN --digest -u USER URL | edgetrain device run --camera -`",
    404: "check the path of its stream or snapshot in the camera's manual",
}


class CameraUrl:
    """A camera's URL. It may contain a password, so messages name only the host."""

    def __init__(self, url: str) -> None:
        """Raise `UsageError` if the URL is malformed."""
        try:
            parts = urllib3.util.parse_url(url)
        except urllib3.exceptions.LocationParseError:
            parts = urllib3.util.Url()
        if not parts.host:
            raise UsageError("the URL of --camera is malformed: expected http://HOST:PORT/PATH")
        self._url, self._host = parts._replace(auth=None).url, parts.host
        account = None if parts.auth is None else unquote(parts.auth)
        self._headers = urllib3.make_headers(basic_auth=account)
        self._pool = pools(retries=False)(self._url)

    def pieces(self, seconds: float) -> Generator[bytes, None, None]:
        """Request the URL, and yield the answer's bytes as soon as they arrive.

        Raises:
            ApiUnavailable: the camera refuses, the connection breaks, or nothing arrives for `seconds`.
        """
        camera, timeout = f"the camera at {self._host}", urllib3.Timeout(connect=CONNECT_SECONDS, read=seconds)
        try:
            reply = self._pool.request(
                "GET", self._url, headers=self._headers, timeout=timeout, preload_content=False, redirect=False
            )
            try:
                if reply.status != 200:
                    remedy = REMEDIES.get(reply.status, "expected 200, with an image or an MJPEG stream")
                    raise ApiUnavailable(f"{camera} returned status {reply.status}: {remedy}")
                while piece := reply.read1(PIECE_BYTES, decode_content=True):
                    yield piece
            finally:
                reply.close()
        except urllib3.exceptions.ReadTimeoutError as error:
            raise ApiUnavailable(f"{camera} sent nothing for {seconds:g} seconds") from error
        except urllib3.exceptions.ProtocolError as error:
            raise ApiUnavailable(f"the connection to {camera} was interrupted") from error
        except urllib3.exceptions.HTTPError as error:
            raise ApiUnavailable(
                f"{camera} cannot be reached ({type(error).__name__}): check its address, and that it is switched on"
            ) from error


def next_piece(stream: io.BufferedIOBase) -> bytes | None:
    """Return what a pipe has, which is empty at its end; None if it stays silent for a moment."""
    try:
        is_ready = bool(select.select([stream], [], [], PIPE_SECONDS)[0])
    except io.UnsupportedOperation:  # it is in memory
        is_ready = True
    return stream.read1(PIECE_BYTES) if is_ready else None
