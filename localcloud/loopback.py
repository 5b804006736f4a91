"""boto3 clients for code in the cloud's own process. Requests reach the front directly, without a socket.

botocore lets a handler of its event `before-send` return the response itself. That handler converts the request to a
WSGI environment, and calls the application in the same thread. So internal calls pass through IAM and are saved like
any other request.
"""

import io
import threading
from typing import Any
from urllib.parse import unquote, urlsplit

from botocore.awsrequest import AWSPreparedRequest, AWSResponse
from botocore.config import Config

from localcloud.iam.acting import CALLER, acting
from localcloud.place import REGION
from localcloud.service_models import model_loader
from localcloud.wsgi import Application, Environ, call

#: Nothing listens there: requests are answered before they are sent.
ENDPOINT = "http://localhost"
#: The access key of the cloud itself in its records.
KEY = "localcloud"


def session_with(key: str, secret: str, token: str | None = None) -> Any:
    """Return a boto3 session with these keys, which does not parse the services' models again."""
    from boto3.session import Session
    from botocore.session import get_session

    core = get_session()
    core.register_component("data_loader", model_loader())
    return Session(key, secret, token, REGION, botocore_session=core)


class Loopback:
    """boto3 clients whose requests an application answers in the calling thread."""

    def __init__(self, application: Application) -> None:
        self._application = application
        self._session = session_with(KEY, KEY)
        self._clients: dict[str, Any] = {}
        self._lock = threading.Lock()

    def client(self, service: str) -> Any:
        """Return a client of `service`, created on first use."""
        with self._lock:
            return self._clients.get(service) or self._make(service)

    def _make(self, service: str) -> Any:
        # There is no network to fail, so nothing is retried. A bucket is in the path, because the host is fixed.
        config = Config(retries={"total_max_attempts": 1}, s3={"addressing_style": "path"})
        client = self._session.client(service, endpoint_url=ENDPOINT, config=config)
        client.meta.events.register("before-send", self._answer)
        self._clients[service] = client
        return client

    def _answer(self, request: AWSPreparedRequest, **_: Any) -> AWSResponse:
        environ = environ_of(request)
        # A thread may call services under another identity, which IAM then checks. Without one, the cloud itself calls.
        if (caller := acting()) is not None:
            environ[CALLER] = caller
        reply = call(self._application, environ)
        body = b"".join(reply.body)
        headers: Any = dict(reply.headers)
        return AWSResponse(request.url, reply.status, headers, _Raw(body))


class _Raw(io.BytesIO):
    """The object from which botocore reads a response's body."""

    def stream(self, amount: int = 1 << 16, **_: Any) -> Any:
        while piece := self.read(amount):
            yield piece


def environ_of(request: AWSPreparedRequest) -> Environ:
    """Convert a botocore request to a WSGI environment."""
    parts = urlsplit(request.url)
    body = request.body or b""
    if hasattr(body, "read"):
        body = body.read()
    if isinstance(body, str):
        body = body.encode()
    environ: Environ = {
        "REQUEST_METHOD": request.method,
        "SCRIPT_NAME": "",
        "PATH_INFO": unquote(parts.path or "/", "latin-1"),
        "REQUEST_URI": parts.path or "/",
        "QUERY_STRING": parts.query,
        "SERVER_NAME": "localhost",
        "SERVER_PORT": "80",
        "SERVER_PROTOCOL": "HTTP/1.1",
        "REMOTE_ADDR": "",
        "wsgi.version": (1, 0),
        "wsgi.url_scheme": "http",
        "wsgi.input": io.BytesIO(body),
        "wsgi.errors": io.StringIO(),
        "wsgi.multithread": True,
        "wsgi.multiprocess": False,
        "wsgi.run_once": False,
        "CONTENT_LENGTH": str(len(body)),
    }
    for name, value in request.headers.items():
        key = name.upper().replace("-", "_")
        text = value.decode("latin-1") if isinstance(value, bytes) else str(value)
        if key == "CONTENT_TYPE":
            environ[key] = text
        # These three describe the transport, and the body is already complete in memory.
        elif key not in {"CONTENT_LENGTH", "TRANSFER_ENCODING", "EXPECT"}:
            environ[f"HTTP_{key}"] = text
    environ.setdefault("HTTP_HOST", parts.netloc)
    return environ
