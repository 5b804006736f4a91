"""Send HTTP requests: those of devices, of sites and of the Python API, and the downloads of public data sets.

The library is urllib3, which comes with boto3, and so is in every Lambda function and container. It trusts the
machine's certificates, or those of `SSL_CERT_FILE`. Nothing is retried here, because only the caller knows whether a
request may be repeated. A presigned URL is a secret, so error messages name only the host.
"""

import io
import json
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any, Final
from urllib.parse import unquote, urlsplit

import urllib3

from edgetrain import limits
from edgetrain.common.proxies import proxy_for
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
#: Makes urllib3 follow redirects, without repeating a request that has failed.
ONLY_REDIRECTS: Final = urllib3.Retry(connect=False, read=False, other=0, respect_retry_after_header=False)


@dataclass(frozen=True)
class Reply:
    """An HTTP response. Header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    def read_object(self) -> dict[str, Any]:
        """Return the JSON object in the body, or an empty one if the body is anything else."""
        try:
            document = json.loads(self.body)
        except ValueError:
            return {}
        return document if isinstance(document, dict) else {}

    def read_problem(self) -> tuple[str, str]:
        """Return the code and the message of an error of the API.

        The code is empty for API Gateway's own errors, and for any body that is not an error.
        """
        match self.read_object():
            case {"error": {"code": str(code), "message": str(message)}}:
                return code, message
            case {"message": str(message)} if message:
                return "", message
        return "", "no reason given"

    def read_seconds(self, header: str, default: float) -> float:
        """Return a header's whole number of seconds, or `default` if the header is missing or has anything else."""
        text = self.headers.get(header, "")
        return float(text) if text.isdecimal() else default


class Connections:
    """A client's connections, each through the proxy that `proxy_for` chooses.

    `remedy` ends the error's message if a host does not respond.
    """

    def __init__(self, clock: Callable[[], float] = time.monotonic, *, remedy: str = "") -> None:
        self._clock = clock
        self._used_at = clock()
        self._remedy = f": {remedy}" if remedy else ""
        # There is one manager for each proxy, and one for direct requests, so that connections are reused.
        self._get_pool = cache(_open_pool)

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None) -> Reply:
        """Send one request and return the whole reply, whatever its status.

        Redirects are not followed, because a token is for one host. The body is sent as a file, in blocks, so that
        `CONNECT_SECONDS` limits each block and not the whole body.

        Raises:
            ApiUnavailable: there is no complete reply.
        """
        length = {} if body is None else {"Content-Length": str(len(body))}
        blocks = None if body is None else io.BytesIO(body)
        response = self._send(method, url, headers={**headers, **length}, body=blocks, redirect=False)
        return Reply(response.status, {name.lower(): value for name, value in response.headers.items()}, response.data)

    @contextmanager
    def download(self, url: str, start: int, *, follows_redirects: bool = False) -> Iterator[urllib3.BaseHTTPResponse]:
        """Ask for a file from byte `start` on, and yield the response, whose body the block reads.

        Raises:
            ApiUnavailable: there is no response, or it breaks off.
        """
        headers = {"Range": f"bytes={start}-"} if start else {}
        retries = ONLY_REDIRECTS if follows_redirects else False
        response = self._send(
            "GET", url, headers=headers, preload_content=False, redirect=follows_redirects, retries=retries
        )
        try:
            with response:
                yield response
        except urllib3.exceptions.HTTPError as error:
            raise ApiUnavailable(
                f"the download from {name_host(url)} ended after {response.tell():,} bytes ({_explain(error)})"
            ) from error

    def _send(self, method: str, url: str, **settings: Any) -> urllib3.BaseHTTPResponse:
        """Send a request with urllib3's `settings`, or raise `ApiUnavailable`."""
        try:
            return self._choose_pool(url).request(method, url, **settings)
        except urllib3.exceptions.ReadTimeoutError as error:
            raise ApiUnavailable(f"{name_host(url)} did not answer in time: try again later") from error
        except urllib3.exceptions.HTTPError as error:
            raise ApiUnavailable(f"{name_host(url)} does not respond ({_explain(error)}){self._remedy}") from error

    def _choose_pool(self, url: str) -> urllib3.PoolManager:
        if self._clock() - self._used_at > MAX_IDLE_SECONDS:
            self._get_pool.cache_clear()
        self._used_at = self._clock()
        return self._get_pool(proxy_for(url))


def name_host(url: str) -> str:
    """Return how a message names the host of a URL."""
    return urlsplit(url).hostname or "that address"


def _open_pool(proxy: str | None) -> urllib3.PoolManager:
    """Return a new manager of connections through `proxy`, or of direct connections if that is None."""
    timeout = urllib3.Timeout(connect=CONNECT_SECONDS, read=READ_SECONDS)
    if proxy is None:
        return urllib3.PoolManager(timeout=timeout, retries=False, maxsize=CONNECTIONS)
    parts = urlsplit(proxy)
    # urllib3 does not send the user and the password of a proxy's URL by itself, so they become a header.
    account = f"{unquote(parts.username)}:{unquote(parts.password or '')}" if parts.username else None
    headers = urllib3.make_headers(proxy_basic_auth=account)
    return urllib3.ProxyManager(proxy, proxy_headers=headers, timeout=timeout, retries=False, maxsize=CONNECTIONS)


def _explain(error: urllib3.exceptions.HTTPError) -> str:
    """Return the system's words for a failure, or else its kind. urllib3's own message may contain the URL."""
    return getattr(error.__context__, "strerror", None) or type(error).__name__
