"""Receive the bytes of a live camera, from its URL or from standard input.

`cameras.py` turns them into frames. Most of this file deals with the many ways in which cameras ask for a password.
"""

import io
import re
import select
import ssl
from collections.abc import Generator
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import unquote, unquote_to_bytes, urljoin, urlsplit

import urllib3

from edgetrain.common.http import CONNECT_SECONDS
from edgetrain.common.proxies import proxy_for
from edgetrain.errors import ApiUnavailable, UsageError

if TYPE_CHECKING:
    import requests

PIECE_BYTES: Final = 1 << 16
#: Seconds after which a silent pipe lets its reader check whether it should stop.
PIPE_SECONDS: Final = 1.0
MAX_REDIRECTS: Final = 5
UNAUTHORIZED: Final = 401
#: What to do about a status.
REMEDIES: Final = {
    UNAUTHORIZED: "check user and password, and write the URL as http://USER:PASSWORD@HOST/...",
    404: "check the path of its stream or snapshot in the camera's manual",
}
#: A URL's scheme, its account (USER:PASSWORD), and the rest. A password may have any character, even a slash, so a
#: URL parser cannot split it off. HOST:PORT followed by a path is not taken for an account.
ACCOUNT: Final = re.compile(r"(\w+://)(?:([^/?#]*|(?![^/?#]*:\d+[/?])[^/?#:\[]*:.*)@(?![^/?#]*@))?(.*)", re.DOTALL)


class CameraUrl:
    """A camera's URL. It may contain a password, so messages name only the host."""

    def __init__(self, url: str) -> None:
        """Raise `UsageError` if the URL is malformed."""
        import requests

        found = ACCOUNT.fullmatch(url)
        try:
            parts = urllib3.util.parse_url(found[1] + found[3] if found else "")
        except urllib3.exceptions.LocationParseError:
            parts = urllib3.util.Url()
        if found is None or not parts.host:
            raise UsageError("the URL of --camera is malformed: expected http://HOST:PORT/PATH")
        self._url = parts.url
        self._host = parts.host
        self._account = found[2]
        self._session = requests.Session()
        self._session.trust_env = False  # it would send requests for the local network to a proxy, and read ~/.netrc
        # Trust the machine's certificates, including those of SSL_CERT_FILE. `requests` would use only its own bundle.
        trusted = ssl.get_default_verify_paths()
        self._session.verify = trusted.cafile or trusted.capath or True
        #: The way of authentication that the camera has accepted last. The password is not sent before it is needed.
        self._auth: Any = None

    def pieces(self, seconds: float) -> Generator[bytes]:
        """Request the URL, and yield the answer's bytes as soon as they arrive.

        Raises:
            ApiUnavailable: the camera refuses, the connection breaks, or nothing arrives for `seconds`.
        """
        import requests

        camera = f"the camera at {self._host}"
        try:
            with self._follow(seconds) as reply:
                if reply.status_code != requests.codes.ok:
                    remedy = REMEDIES.get(reply.status_code, "expected 200, with an image or an MJPEG stream")
                    raise ApiUnavailable(f"{camera} returned status {reply.status_code}: {remedy}")
                while piece := reply.raw.read1(PIECE_BYTES, decode_content=True):
                    yield piece
        except (requests.ReadTimeout, urllib3.exceptions.ReadTimeoutError) as error:
            raise ApiUnavailable(f"{camera} sent nothing for {seconds:g} seconds") from error
        except requests.exceptions.SSLError as error:
            raise ApiUnavailable(
                f"{camera} has no certificate for this address that this machine trusts: set SSL_CERT_FILE to a file "
                "with the certificates of the camera and of the API, or use http:// in a network that you trust"
            ) from error
        except urllib3.exceptions.HTTPError as error:
            raise ApiUnavailable(f"the connection to {camera} was interrupted") from error
        except (requests.RequestException, ValueError) as error:  # the second: a redirect to something that is no URL
            raise ApiUnavailable(
                f"{camera} cannot be reached ({type(error).__name__}): check its address, and that it is switched on"
            ) from error

    def _follow(self, seconds: float) -> "requests.Response":
        """Request the URL, follow its redirects, and return the last answer.

        They are followed by hand, because each step has its own proxy, and only the camera's host gets the password.
        """
        url = self._url
        for _ in range(MAX_REDIRECTS + 1):
            # "https" sorts after "http", so a redirect from https to http gets no password.
            is_own = (
                urlsplit(url).hostname == urlsplit(self._url).hostname
                and urlsplit(url).scheme >= urlsplit(self._url).scheme
            )
            reply = self._authenticate(url, seconds) if is_own else self._get(url, None, seconds)
            if not reply.is_redirect:
                return reply
            reply.close()
            url = urljoin(url, reply.headers["Location"])
        raise ApiUnavailable(
            f"the camera at {self._host} redirects more than {MAX_REDIRECTS} times: expected an image or a stream"
        )

    def _authenticate(self, url: str, seconds: float) -> "requests.Response":
        """Request a URL in the way that was accepted last, and then in those that the camera asks for."""
        reply = self._get(url, self._auth, seconds)
        is_page = reply.headers.get("Content-Type", "").startswith("text/html")
        # Some cameras ask for the password with another status, or with a page for signing in.
        is_refused = reply.status_code == UNAUTHORIZED or (
            self._auth is None and not reply.is_redirect and (is_page or not reply.ok)
        )
        for auth in self._ways(reply.headers.get("WWW-Authenticate", "")):
            if is_refused and auth != self._auth:
                reply.close()
                reply = self._get(url, auth, seconds)
                is_refused = reply.status_code == UNAUTHORIZED
                self._auth = self._auth if is_refused else auth
        return reply

    def _ways(self, challenge: str) -> list[Any]:
        """Return the ways to answer a challenge. A password is UTF-8, but some older cameras expect Latin-1."""
        from requests.auth import HTTPBasicAuth, HTTPDigestAuth

        if self._account is None:
            return []
        user, _, password = self._account.partition(":")
        # `challenge` is the camera's WWW-Authenticate header. Basic authentication is tried unless it offers Digest.
        if "digest" in challenge.lower():
            return [HTTPDigestAuth(unquote(user), unquote(password))]
        ways = [HTTPBasicAuth(unquote_to_bytes(user), unquote_to_bytes(password))]
        # If the account has characters beyond ASCII, and all exist in Latin-1, it is also tried as text, which
        # `requests` encodes as Latin-1.
        if "\x7f" < max(unquote(self._account), default="") <= "\xff":
            ways.append(HTTPBasicAuth(unquote(user), unquote(password)))
        return ways

    def _get(self, url: str, auth: Any, seconds: float) -> "requests.Response":
        proxy = proxy_for(url)
        return self._session.get(
            url,
            auth=auth,
            timeout=(CONNECT_SECONDS, seconds),
            stream=True,
            allow_redirects=False,
            proxies={} if proxy is None else {"all": proxy},
        )


def next_piece(stream: io.BufferedIOBase, seconds: float | None = None) -> bytes | None:
    """Return what a pipe has, which is empty at its end; None if it stays silent for `seconds`, or for a moment."""
    try:
        is_ready = bool(select.select([stream], [], [], seconds or PIPE_SECONDS)[0])
    except io.UnsupportedOperation:  # it is in memory
        is_ready = True
    return stream.read1(PIECE_BYTES) if is_ready else None
