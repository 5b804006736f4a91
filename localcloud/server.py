"""The HTTP/1.1 server of the embedded cloud: cheroot, with a thread for each current request.

It usually listens on the loopback interface. The private classes adapt cheroot, a WSGI server, where it loses something
that AWS's protocols need, such as repeated headers, or where it is slow. `CloudServer` is the interface for other
modules. `process.py` creates one for the AWS endpoint, and one for the web site (`web_server`).
"""

import errno
import io
import logging
import re
import socket
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from cheroot import wsgi
from cheroot.server import HeaderReader, HTTPConnection, HTTPRequest
from cheroot.server import comma_separated_headers as lists  # type: ignore[attr-defined] # its stub leaves it out
from cheroot.ssl.builtin import BuiltinSSLAdapter
from cheroot.wsgi import Gateway_10

from localcloud.errors import PortInUse
from localcloud.place import LOOPBACK
from localcloud.wsgi import SPELLINGS, Application, Environ

if TYPE_CHECKING:
    from localcloud.nearby.addresses import Certificate

logger = logging.getLogger(__name__)

#: The number of requests that are answered at a time, which is more than clients use. Further ones wait in a queue.
THREADS: Final = 128
#: Threads of the web site. Browsers open six connections each.
WEB_THREADS: Final = 32
LAST_PORT: Final = 65_535
#: The most idle connections that are kept open. Beyond this number, a connection is closed after its response.
IDLE_CONNECTIONS: Final = 1000
#: The sockets' time-out, after which an idle connection is closed.
IDLE_SECONDS: Final = 60
#: Seconds that current requests have to finish when the server stops.
STOP_SECONDS: Final = 2
#: The connections that the system queues until the server accepts them.
BACKLOG: Final = 512
#: The prefix of the headers with an S3 object's user-defined metadata.
METADATA: Final = b"x-amz-meta-"
#: Headers that cannot be lists. If one is repeated, the last value counts.
SINGLE: Final = frozenset({b"Content-Length", b"Content-Type", b"Host", b"Transfer-Encoding"})


class _Headers(dict[bytes, bytes]):
    """Headers that keep all values of repeated ones. cheroot only does this for headers that it knows as lists."""

    def __setitem__(self, name: bytes, value: bytes) -> None:
        # `lists` has the headers whose values cheroot has already joined before it sets them.
        if name in self and name not in SINGLE and name not in lists:
            separator = b"; " if name == b"Cookie" else b","
            value = separator.join((self[name], value))
        super().__setitem__(name, value)


class _HeaderReader(HeaderReader):
    """Reads headers into `_Headers`, because cheroot's own reader keeps only the last value of a repeated one."""

    def __call__(self, rfile: Any, hdict: dict[bytes, bytes] | None = None) -> dict[bytes, bytes]:
        read: dict[bytes, bytes] = super().__call__(rfile, _Headers())
        if hdict is None:
            return read
        hdict.update(read)
        return hdict


class _Request(HTTPRequest):
    """A request with all its headers."""

    header_reader = _HeaderReader()


class _Received(socket.SocketIO):
    """Counts the bytes received from a socket."""

    size = 0

    def readinto(self, b: Any) -> int | None:
        read = super().readinto(b)
        self.size += read or 0
        return read


class _Reader(io.BufferedReader):
    """A connection's input, with the `has_data` and `bytes_read` that cheroot expects.

    It replaces cheroot's own reader, which is written in Python, and takes a tenth of the time of a small request.
    """

    def __init__(self, connected: socket.socket, size: int) -> None:
        self._received = _Received(connected, "rb")
        super().__init__(self._received, size)
        self.bytes_read = 0

    def read(self, size: int | None = -1, /) -> bytes:
        return self._counted(super().read(size))

    def readline(self, size: int | None = -1, /) -> bytes:
        return self._counted(super().readline(size))

    def has_data(self) -> bool:
        """Return whether the next request has already begun to arrive."""
        # Bytes that were received but not yet read are in the buffer, where polling the socket would not find them.
        return self._received.size > self.bytes_read

    def _counted(self, read: bytes) -> bytes:
        self.bytes_read += len(read)
        return read


class _Writer:
    """A connection's output, which sends large responses without copying them.

    cheroot's own writer copies all the rest of a piece for each part that the socket accepts. `sendall` would apply the
    connection's time-out to the whole piece, and break off large responses to slow clients.
    """

    def __init__(self, connected: socket.socket) -> None:
        self._connected = connected

    def write(self, piece: bytes) -> None:
        left = memoryview(piece)
        while left:
            left = left[self._connected.send(left) :]


class _Connection(HTTPConnection):
    """A connection that uses `_Request`, `_Reader` and `_Writer` in place of cheroot's own."""

    RequestHandlerClass = _Request

    def __init__(self, server: Any, sock: socket.socket, _makefile: Any = None) -> None:
        # cheroot calls this to open each direction of the socket. It takes the place of cheroot's own `_makefile`.
        def open_one(connected: socket.socket, mode: str, size: int) -> _Reader | _Writer:
            return _Reader(connected, size) if "r" in mode else _Writer(connected)

        super().__init__(server, sock, open_one)


class _Gateway(Gateway_10):
    """Builds the WSGI environment, and preserves underscores in the names of metadata headers."""

    def get_environ(self) -> Environ:  # type: ignore[override] # its stub says None
        environ: Environ = super().get_environ()  # type: ignore[no-untyped-call]
        names = (name for name in self.req.inheaders if b"_" in name and name.lower().startswith(METADATA))
        # WSGI maps both `-` and `_` to `_`. `Request.headers` looks up the original names in this mapping.
        environ[SPELLINGS] = {
            "HTTP_" + n.decode("latin-1").upper().replace("-", "_"): n.decode("latin-1") for n in names
        }
        return environ


class _Server(wsgi.Server):
    """cheroot's server, with its errors in the cloud's log."""

    ConnectionClass = _Connection

    def error_log(self, msg: str = "", level: int = logging.INFO, traceback: bool = False) -> None:
        logger.log(level, msg, exc_info=traceback)


class CloudServer:
    """Serves an application on a port. The port is reserved immediately, and requests are answered after `start`."""

    def __init__(
        self, port: int, *, threads: int = THREADS, host: str = LOOPBACK, certificate: "Certificate | None" = None
    ) -> None:
        """Reserve the port (0: any free one). With a certificate, the server uses HTTPS.

        Raises:
            PortInUse: another program uses the port.
        """
        self._host = host
        self._server: Any = _Server(
            (host, port),
            None,  # the application, which `start` sets
            numthreads=threads,
            server_name="localcloud",
            request_queue_size=BACKLOG,
            timeout=IDLE_SECONDS,
            shutdown_timeout=STOP_SECONDS,
        )
        self._server.gateway = _Gateway
        if certificate is not None:
            self._server.ssl_adapter = BuiltinSSLAdapter(str(certificate.certificate), str(certificate.key))
        self._server.keep_alive_conn_limit = IDLE_CONNECTIONS
        try:
            self._server.prepare()
        except OSError as error:
            # cheroot reports a failed bind as a new error without a number, so its text is checked, too.
            if error.errno != errno.EADDRINUSE and "in use" not in str(error):
                raise
            raise PortInUse(
                f"port {port} on {host} is in use", "stop the program that uses it, or choose another port with --port"
            ) from error
        # Cheroot leaves this out for port 0, and closed connections would then block a restart on the same
        # port for a minute.
        self._server.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._thread = threading.Thread(target=self._server.serve, name="server", daemon=True)

    @property
    def port(self) -> int:
        """Return the reserved port."""
        return int(self._server.bind_addr[1])

    @property
    def endpoint(self) -> str:
        """Return the URL for clients."""
        return f"{'http' if self._server.ssl_adapter is None else 'https'}://{self._host}:{self.port}"

    def start(self, application: Application) -> None:
        """Begin to answer requests with a WSGI application, in a background thread."""
        self._server.wsgi_app = application
        self._thread.start()

    def stop(self) -> None:
        """Finish current requests within a short time, and close the port."""
        self._server.stop()
        if self._thread.ident is not None:  # a server may be stopped without ever having started
            self._thread.join()


def web_server(beside: int, record: Path, *, free: bool) -> CloudServer:
    """Create the web site's server, on the port that it had when the AWS endpoint last had the port `beside`.

    Browsers keep a site's stored data by its port. The file `record` has both ports of the last start.

    At other starts it takes the port after `beside`. It takes any free port if the wanted one is in use or does not
    exist, or if `free` is set.
    """
    last = re.fullmatch(rf"{beside} ([0-9]{{1,5}})", record.read_text()) if record.exists() else None
    wanted = beside + 1 if last is None else int(last[1])
    server = any_server(0 if free or wanted > LAST_PORT else wanted, threads=WEB_THREADS)
    # A port that is taken today stays in the record, so that browsers find their data again after the next start.
    if last is None:
        record.write_text(f"{beside} {server.port}")
    return server


def any_server(port: int, **settings: Any) -> CloudServer:
    """Create a server on this port, or on any free port if it is taken."""
    with suppress(PortInUse):
        return CloudServer(port, **settings)
    return CloudServer(0, **settings)


def stop_servers(servers: Sequence[CloudServer]) -> None:
    """Stop all servers in parallel, because each checks for the stop signal only periodically."""
    stopping = [threading.Thread(target=server.stop, name="stop") for server in servers]
    for thread in stopping:
        thread.start()
    for thread in stopping:
        thread.join()
