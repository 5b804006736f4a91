"""Stand in for CloudFront on the operator's machine, for a deployment with `-c cloudfront=no`.

A small server on 127.0.0.1 serves the published web app from its bucket, and passes `/api/` on to the API.

`sdk/cloud/web.py` calls `serve_site`. A *site* here is the web site, and not a client of a federation. `Outputs` are
the outputs of the deployment's stacks, such as its URLs and buckets. The files are read with the operator's AWS
credentials. Requests to the API carry only the token with which the browser has signed in.
"""

from collections.abc import Callable, Iterable
from http import client as http
from typing import Final
from urllib.parse import urlsplit
from wsgiref.types import StartResponse, WSGIEnvironment

from botocore.exceptions import BotoCoreError, ClientError
from cheroot.wsgi import Server

from edgetrain import limits
from edgetrain.cloud.api_client import Send, http_send
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import Outputs, read_outputs
from edgetrain.common.http import Reply
from edgetrain.deployment.web_headers import (
    CUSTOM_HEADERS,
    build_content_security_policy,
    get_pool_origin,
    list_bucket_origins,
)
from edgetrain.errors import EdgetrainError, ObjectNotFound, PortInUse, UsageError
from edgetrain.server.setup.web_site import API_URL, INDEX, WebFile
from edgetrain.server.state.fleet.sites import region_of
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.s3 import S3ObjectStore

#: The headers that the API gets, by their names in WSGI. The operator's AWS credentials are never added.
REQUEST_HEADERS: Final = {
    "CONTENT_TYPE": "Content-Type",
    "HTTP_ACCEPT": "Accept",
    "HTTP_AUTHORIZATION": "Authorization",
    "HTTP_IF_NONE_MATCH": "If-None-Match",
}
#: The headers of the API's reply that the browser does not get. They describe the connection to the API, and the body
#: before it was decoded.
DROPPED_HEADERS: Final = frozenset(
    {"connection", "keep-alive", "transfer-encoding", "content-encoding", "content-length"}
)


def serve_site(connection: Connection, on_ready: Callable[[str], None]) -> None:
    """Serve the web app on this machine until interrupted. `on_ready` gets the URL as soon as the port is open.

    Raises:
        UsageError: the deployment serves the web app itself.
        PortInUse: the port of its web URL is not free.
    """
    outputs = Outputs.parse(read_outputs(connection), connection)
    url = outputs.require("web_url")
    # Without CloudFront, the deployment's web URL is a local one with the port to which the sign-in returns.
    port = urlsplit(url).port
    if outputs.distribution_id is not None or port is None:
        raise UsageError(f"this deployment serves the web app itself: open {url}/")
    files = S3ObjectStore(connection.client("s3"), outputs.require("web_bucket"))
    server = Server(("127.0.0.1", port), LocalSite(outputs, files, http_send()), request_queue_size=64)
    server.max_request_body_size = limits.HTTP_API_PAYLOAD_BYTES
    try:
        server.prepare()
    except OSError as error:
        raise PortInUse(
            f"port {port}, to which the sign-in returns, is not free: stop the program that uses it, "
            "or deploy with -c web_port=N"
        ) from error
    try:
        on_ready(f"{url}/")
        server.serve()
    finally:
        server.stop()


class LocalSite:
    """A WSGI application for the web app of a deployment.

    `files` is the bucket to which the app was published, and `send` makes an HTTP request to the API.
    """

    def __init__(self, outputs: Outputs, files: ObjectStore, send: Send) -> None:
        self._url = outputs.require("web_url")
        self._api_url = outputs.require("api_url")
        self._security_headers = _build_security_headers(outputs)
        self._files = files
        self._send = send

    def __call__(self, request: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        try:
            reply = self._answer(request)
        except ObjectNotFound:
            reply = _make_text_reply(404, "This file is not published. `edgetrain setup` publishes the web app.")
        except (EdgetrainError, ClientError, BotoCoreError) as error:
            reply = _make_text_reply(502, str(error))
        headers = {name: value for name, value in reply.headers.items() if name not in DROPPED_HEADERS}
        headers |= self._security_headers | {"content-length": str(len(reply.body))}
        start_response(f"{reply.status} {http.responses.get(reply.status, 'Unknown')}", [*headers.items()])
        return [] if request["REQUEST_METHOD"] == "HEAD" else [reply.body]

    def _answer(self, request: WSGIEnvironment) -> Reply:
        """Return a redirect to the right host, the API's reply, or a file of the web app."""
        # The sign-in returns only to the host of the web URL, so any other name for this machine is redirected. This
        # also defeats DNS rebinding, in which a foreign page points its own name to this machine.
        if request.get("HTTP_HOST") != urlsplit(self._url).netloc:
            return Reply(307, {"location": f"{self._url}/"}, b"")
        method = request["REQUEST_METHOD"]
        # `REQUEST_URI` is the path with the query, as the browser has sent it. `API_URL` is the path `/api`.
        if request["REQUEST_URI"].startswith(f"{API_URL}/"):
            url = self._api_url + request["REQUEST_URI"].removeprefix(API_URL)
            headers = {name: request[key] for key, name in REQUEST_HEADERS.items() if request.get(key)}
            return self._send(method, url, headers, request["wsgi.input"].read() or None)
        if method not in ("GET", "HEAD"):
            return _make_text_reply(405, "The web app's files can only be read.")
        key = request["PATH_INFO"].lstrip("/") or INDEX
        # No file has such a name, and it could lead to another bucket if the URL has the bucket in its path.
        if ".." in key:
            raise ObjectNotFound(key)
        # `WebFile` gives the content type and the caching with which the file was published.
        file = WebFile(key, self._files.get(key))
        return Reply(
            200, {"content-type": file.headers["ContentType"], "cache-control": file.headers["CacheControl"]}, file.body
        )


def _make_text_reply(status: int, text: str) -> Reply:
    return Reply(status, {"content-type": "text/plain; charset=utf-8"}, text.encode())


def _build_security_headers(outputs: Outputs) -> dict[str, str]:
    """Return the headers that CloudFront would add, except the one that demands TLS."""
    sign_in = outputs.require("sign_in_url")
    region = region_of(outputs.state_machine_arn)
    is_embedded = sign_in.startswith("http:")  # an embedded cloud has one host for all services

    def list_origins(bucket: str) -> list[str]:
        return [sign_in] if is_embedded else list_bucket_origins(bucket, region)

    # The policy lets the page connect to the sign-in and to these two buckets, and load images from DataBucket.
    connects_to = [sign_in, *list_origins(outputs.models_bucket), *list_origins(outputs.runs_bucket)]
    if not is_embedded:
        connects_to.append(get_pool_origin(region))
    return {
        "content-security-policy": build_content_security_policy(connects_to, list_origins(outputs.data_bucket)),
        "x-content-type-options": "nosniff",
        "referrer-policy": "no-referrer",
        **{name.lower(): value for name, value in CUSTOM_HEADERS.items()},
    }
