"""The Lambda Runtime API for one function process: HTTP/1.1 on a separate loopback port.

The *runtime client* is the loop in a function's process that calls the handler. It asks this server for the next event,
waits until the reply brings one, and then posts the handler's response or error. `process.py` creates a `RuntimeApi`
for each process, and decides how to answer each `Call`. This module only speaks HTTP.

It has no thread, and reading never blocks: the thread that runs the invocation polls the sockets, and calls this module
when data arrives. Separate ports, and request ids that only one process knows, isolate functions from each other.
"""

import contextlib
import json
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from localcloud import limits

#: The version of the Runtime API.
PREFIX: Final = "/2018-06-01/runtime"
#: The limit for a request's head: its first line and its headers.
HEADER_BYTES: Final = 2 * limits.MIB  # an error's X-Ray cause is sent in a header
#: The most bytes that one read takes from a socket.
RECEIVE_BYTES: Final = 256 * limits.KIB
#: A runtime client that does not read its event in this time is stuck; the invocation's own timeout handles it.
SEND_SECONDS: Final = 5.0
REASONS: Final = {200: "OK", 202: "Accepted", 400: "Bad Request", 404: "Not Found"}
#: The interim response for a client that waits for permission to send its body (`Expect: 100-continue`).
CONTINUE: Final = b"HTTP/1.1 100 Continue\r\n\r\n"


@dataclass(frozen=True)
class Call:
    """A complete request of the runtime client. If it exceeds the limit, `body` is empty and `too_large` is set."""

    connection: "Connection"
    method: str
    path: str
    headers: Mapping[str, str]
    body: bytes
    too_large: bool = False

    @property
    def is_next(self) -> bool:
        """Return True if the runtime asks for an event."""
        return self.method == "GET" and self.path == f"{PREFIX}/invocation/next"

    def is_answer(self, request_id: str, kind: str) -> bool:
        """Return whether this posts the result of the invocation `request_id`. `kind` is `response` or `error`."""
        return self.method == "POST" and self.path == f"{PREFIX}/invocation/{request_id}/{kind}"

    @property
    def is_init_error(self) -> bool:
        """Return True if the function's module could not be loaded."""
        return self.method == "POST" and self.path == f"{PREFIX}/init/error"

    def accept(self) -> None:
        """Confirm a `response` or an `error`, for which the runtime client waits."""
        self.connection.reply(202, b'{"status":"OK"}')

    def refuse(self, status: int, error_type: str, message: str) -> None:
        """Reject the request with an error."""
        body = json.dumps({"errorType": error_type, "errorMessage": message}).encode()
        self.connection.reply(status, body)


@dataclass
class Connection:
    """A connection of the runtime client. `limit` is the maximum size of a body in bytes."""

    socket: socket.socket
    limit: int
    _buffer: bytearray = field(default_factory=bytearray)
    # The method, path and headers of a request whose body has not arrived completely.
    _head: tuple[str, str, dict[str, str]] | None = None
    # The bytes of an oversized body that are still to come. They are discarded.
    _skip: int = 0

    def fileno(self) -> int:
        """Return the descriptor, for polling."""
        return self.socket.fileno()

    def receive(self) -> Call | None:
        """Read the available data. Return the request once it is complete.

        Raises:
            EOFError: the client closed the connection or sent invalid HTTP.
        """
        try:
            chunk = self.socket.recv(RECEIVE_BYTES)
        except BlockingIOError:
            return None
        except OSError as error:
            raise EOFError from error
        if not chunk:
            raise EOFError
        skipped = min(self._skip, len(chunk))
        self._skip -= skipped
        self._buffer += memoryview(chunk)[skipped:]
        return self._call()

    def reply(self, status: int, body: bytes = b"", headers: Mapping[str, str] | None = None) -> None:
        """Send a response.

        Head and body go out in one call, because two calls would cause a delayed acknowledgement of 40 ms.
        """
        head = {"Content-Type": "application/json", "Content-Length": str(len(body)), **(headers or {})}
        lines = [f"HTTP/1.1 {status} {REASONS[status]}", *(f"{name}: {value}" for name, value in head.items())]
        message = ("\r\n".join(lines) + "\r\n\r\n").encode("ascii") + body
        with contextlib.suppress(OSError):  # the polling thread notices a process that has ended or is stuck
            self._send(message)

    def close(self) -> None:
        """Close the connection. Further calls have no effect."""
        self.socket.close()

    def _send(self, message: bytes) -> None:
        """Send all bytes. If they do not fit into the socket's buffer, wait up to `SEND_SECONDS` for the client."""
        try:
            sent = self.socket.send(message)
        except BlockingIOError:
            sent = 0
        if sent < len(message):  # the message exceeds the socket's buffer
            self.socket.settimeout(SEND_SECONDS)
            try:
                self.socket.sendall(memoryview(message)[sent:])
            finally:
                self.socket.setblocking(False)

    def _call(self) -> Call | None:
        """Take a complete request out of the buffer, or return None. A body beyond the limit is skipped."""
        if self._head is None:
            end = self._buffer.find(b"\r\n\r\n")
            if end < 0:
                if len(self._buffer) > HEADER_BYTES:
                    raise EOFError
                return None
            self._head = _parse_head(bytes(self._buffer[:end]))
            del self._buffer[: end + 4]
            if "100-continue" in self._head[2].get("expect", "").lower():
                self.socket.sendall(CONTINUE)
        method, path, headers = self._head
        length = _content_length(headers)
        if length > self.limit:
            # The call is returned at once. `receive` discards the rest of the body as it arrives.
            self._skip = length - len(self._buffer)
            self._buffer.clear()
            self._head = None
            return Call(self, method, path, headers, b"", too_large=True)
        if len(self._buffer) < length:
            return None
        body = bytes(self._buffer[:length])
        del self._buffer[:length]
        self._head = None
        return Call(self, method, path, headers, body)


class RuntimeApi:
    """The listening socket, and the open `connections` by their descriptors.

    `limit` is the maximum size of a request's body, in bytes.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=8)
        self._listener.setblocking(False)
        self.connections: dict[int, Connection] = {}

    @property
    def address(self) -> str:
        """Return the value of AWS_LAMBDA_RUNTIME_API."""
        host, port = self._listener.getsockname()
        return f"{host}:{port}"

    def fileno(self) -> int:
        """Return the listening socket's descriptor, for polling."""
        return self._listener.fileno()

    def accept(self) -> Connection | None:
        """Return the new connection, if it is still open."""
        try:
            connected, _ = self._listener.accept()
        except OSError:
            return None
        connected.setblocking(False)
        with contextlib.suppress(OSError):  # macOS refuses it for a connection that was reset, which `receive` notices
            connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection = Connection(connected, self._limit)
        self.connections[connection.fileno()] = connection
        return connection

    def close(self) -> None:
        """Close all sockets. Further calls have no effect."""
        self._listener.close()
        for connection in self.connections.values():
            connection.close()
        self.connections.clear()


def _parse_head(head: bytes) -> tuple[str, str, dict[str, str]]:
    """Return a request's method, its path, and its headers by lower-case name. Raises `EOFError` if it is not HTTP."""
    first, *lines = head.decode("latin-1").split("\r\n")
    try:
        method, path, _ = first.split(" ")
    except ValueError as error:
        raise EOFError(f"no HTTP request: {first[:80]!r}") from error
    headers = {}
    for line in lines:
        name, _, value = line.partition(":")
        headers[name.strip().lower()] = value.strip()
    return method, path, headers


def _content_length(headers: Mapping[str, str]) -> int:
    """Return the length of the body. Raises `EOFError` for an invalid length, or for a body that is sent in chunks."""
    if "transfer-encoding" in headers:
        raise EOFError("the runtime client sends whole bodies")
    text = headers.get("content-length", "0")
    if not text.isdecimal():
        raise EOFError(f"no length: {text!r}")
    return int(text)
