"""The `Request` and `Reply` types with which all of the embedded cloud's services work, as a thin layer over WSGI.

WSGI (PEP 3333) is Python's interface between a web server and an application. The server passes a dictionary, the
*environment*, which has each header under a key such as `HTTP_X_AMZ_TARGET`, and the body as the stream `wsgi.input`.
`front.py` wraps it in a `Request`, gets a `Reply` from a service, and sends that.

`call` runs another WSGI application. That is how a service passes a request on to moto, the library that imitates AWS.
"""

import io
import re
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import parse_qs, quote

Environ = dict[str, Any]
StartResponse = Callable[..., Any]
Application = Callable[[Environ, StartResponse], Iterable[bytes]]

# Bodies are read in pieces of 256 KiB.
CHUNK: Final = 1 << 18
#: A Range header with a single range. Either end may be missing.
RANGE: Final = re.compile(r"bytes=(\d*)-(\d*)")
#: Control characters, which could end a header and inject another.
CONTROLS: Final = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
#: Key under which the server (and moto) stores the original spelling of header names, which WSGI loses:
#: S3 distinguishes `x-amz-meta-a_b` from `x-amz-meta-a-b`.
SPELLINGS: Final = "moto.preserved_header_names"
#: Headers with the id of a request. `Reply.send` adds the first, unless the reply has one of them, as those of API
#: Gateway and CloudFront do.
REQUEST_IDS: Final = frozenset({"x-amzn-requestid", "apigw-requestid", "x-amz-cf-id"})


@dataclass(frozen=True)
class Request:
    """A parsed WSGI environment."""

    environ: Environ

    @property
    def method(self) -> str:
        return str(self.environ["REQUEST_METHOD"])

    @cached_property
    def path(self) -> str:
        """Return the decoded path."""
        # WSGI represents the path's bytes as Latin-1 characters, whereas clients send UTF-8.
        return str(self.environ.get("PATH_INFO", "")).encode("latin-1").decode("utf-8", "replace") or "/"

    @property
    def encoded_path(self) -> str:
        """Return the path as the client sent it.

        A slash within a part is `%2F` there, and would split the part if it were decoded.
        """
        sent = str(self.environ.get("REQUEST_URI") or "").partition("?")[0]
        return sent if sent.startswith("/") else quote(self.path)

    @cached_property
    def query(self) -> dict[str, str]:
        """Return the query parameters. If one is repeated, the first value counts."""
        parsed = parse_qs(self.environ.get("QUERY_STRING", ""), keep_blank_values=True)
        return {name: values[0] for name, values in parsed.items()}

    def header(self, name: str, default: str = "") -> str:
        """Return the value of a header."""
        key = name.upper().replace("-", "_")
        if key not in {"CONTENT_TYPE", "CONTENT_LENGTH"}:
            key = f"HTTP_{key}"
        return str(self.environ.get(key, default))

    def headers(self, prefix: str) -> dict[str, str]:
        """Return all headers whose names begin with `prefix`, in lower case.

        The result lacks Content-Type and Content-Length, which WSGI stores without the prefix `HTTP_`.
        """
        start = "HTTP_" + prefix.upper().replace("-", "_")
        spelled = self.environ.get(SPELLINGS) or {}
        # Without a stored spelling, the name is the key without `HTTP_`, and with hyphens.
        return {
            spelled.get(name, name[5:].replace("_", "-")).lower(): str(value)
            for name, value in self.environ.items()
            if name.startswith(start)
        }

    def byte_range(self, size: int) -> tuple[int, int] | None:
        """Return the first and the last byte, inclusive, that the Range header requests of content with `size` bytes.

        The first may be beyond the content's end, which the caller has to refuse. None means the whole content. As in
        S3, that is also the result for an invalid range, and for several ranges.
        """
        match = RANGE.fullmatch(self.header("range").strip())
        if match is None or match.groups() == ("", ""):
            return None
        first, last = match.groups()
        if first and last and int(last) < int(first):
            return None
        # Without a first position, as in `bytes=-500`, the number counts the bytes at the end.
        start = int(first) if first else max(0, size - int(last))
        end = min(int(last), size - 1) if first and last else size - 1
        return start, end

    def chunks(self) -> Iterator[bytes]:
        """Yield the body in pieces. It can be read once."""
        stream = self.environ["wsgi.input"]
        # The server decodes the chunks, and ends the stream with the body. Otherwise only Content-Length shows its end.
        if "chunked" in self.header("transfer-encoding").lower():
            while piece := stream.read(CHUNK):
                yield piece
            return
        left = int(self.header("content-length") or 0)
        while left > 0 and (piece := stream.read(min(left, CHUNK))):
            left -= len(piece)
            yield piece

    def skip_body(self) -> None:
        """Read the rest of the body, which would otherwise be parsed as the connection's next request."""
        for _ in self.chunks():
            pass

    def body(self) -> bytes:
        """Return the whole body. Later readers of the environment read it again from memory."""
        body = b"".join(self.chunks())
        self.replace_body(body)
        return body

    def replace_body(self, body: bytes) -> None:
        """Replace the body for later readers of the environment."""
        self.environ["wsgi.input"] = io.BytesIO(body)
        self.environ["CONTENT_LENGTH"] = str(len(body))
        self.environ.pop("HTTP_TRANSFER_ENCODING", None)


@dataclass(frozen=True)
class Reply:
    """A response: status, headers, a body in pieces, and cookies (one Set-Cookie header for each)."""

    status: int
    headers: Mapping[str, str] = field(default_factory=dict)
    body: Iterable[bytes] = ()
    cookies: tuple[str, ...] = ()

    @classmethod
    def of(cls, status: int, body: bytes, content_type: str, headers: Mapping[str, str] | None = None) -> "Reply":
        """Build a response with a body in memory."""
        described = {"Content-Type": content_type, "Content-Length": str(len(body)), **(headers or {})}
        return cls(status, described, [body] if body else ())

    @property
    def succeeded(self) -> bool:
        return 200 <= self.status < 300

    def send(self, start_response: StartResponse) -> Iterable[bytes]:
        """Pass the status and the headers to the WSGI server's `start_response`, and return the body for it to send."""
        headers = [*self.headers.items(), *(("Set-Cookie", cookie) for cookie in self.cookies)]
        if REQUEST_IDS.isdisjoint(name.lower() for name in self.headers):
            headers.append(("x-amzn-RequestId", request_id()))
        start_response(status_line(self.status), [(name, header_text(value)) for name, value in headers])
        return self.body


def call(application: Application, environ: Environ) -> Reply:
    """Call a WSGI application, and read its whole response."""
    answered: list[tuple[str, list[tuple[str, str]]]] = []
    pieces = application(environ, lambda status, headers, *_: answered.append((status, headers)))
    try:
        body = b"".join(pieces)
    finally:
        close = getattr(pieces, "close", None)
        if close is not None:
            close()
    # An application may start its response again after an error, and the last call counts.
    status, headers = answered[-1]
    # Set-Cookie may occur several times, which the dictionary of the other headers could not hold.
    cookies = tuple(value for name, value in headers if name.lower() == "set-cookie")
    others = {name: value for name, value in headers if name.lower() != "set-cookie"}
    return Reply(int(status.split(" ", 1)[0]), others, [body] if body else (), cookies)


def status_line(status: int) -> str:
    """Return a status line such as `404 Not Found`."""
    try:
        return f"{status} {HTTPStatus(status).phrase}"
    except ValueError:
        return f"{status} Unknown"


def header_text(value: object) -> str:
    """Encode a header's value for WSGI: characters represent the bytes of UTF-8, on one line (RFC 9110, 5.5)."""
    return CONTROLS.sub(" ", str(value)).encode("utf-8", "replace").decode("latin-1")


def request_id() -> str:
    return str(uuid.uuid4())
