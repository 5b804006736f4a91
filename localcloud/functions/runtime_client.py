"""The module `runtime_client` of the portable runtime: awslambdaric compiles its own only on Linux.

It has the four functions that awslambdaric calls.
The runtime links to it, so it imports no other module of this project.
"""

import functools
import http.client
import os

INVOCATIONS = "/2018-06-01/runtime/invocation"
DEADLINE = "Lambda-Runtime-Deadline-Ms"

_headers: dict[str, str] = {}


def initialize_client(user_agent: str) -> None:
    """Set the name under which requests are sent."""
    _headers["User-Agent"] = user_agent


def next() -> tuple[bytes, dict[str, str | int]]:  # noqa: A001 (awslambdaric's name)
    """Wait for an event, and return it with its headers."""
    event, headers = _ask("GET", "next")
    return event, {**headers, DEADLINE: int(headers[DEADLINE])}


def post_invocation_result(request_id: str, result: bytes, content_type: str, _invocation_id: str | None) -> None:
    """Send the handler's result."""
    _ask("POST", f"{request_id}/response", result, content_type)


def post_error(request_id: str, error: str, _xray_fault: str, _invocation_id: str | None) -> None:
    """Send the handler's error, which is JSON.

    The embedded cloud keeps no traces, so X-Ray's description is left out.
    """
    _ask("POST", f"{request_id}/error", error.encode())


@functools.cache
def _connection() -> http.client.HTTPConnection:
    # A function's `socket.setdefaulttimeout` must not limit the wait for an event.
    return http.client.HTTPConnection(os.environ["AWS_LAMBDA_RUNTIME_API"], timeout=None)


def _ask(
    method: str, path: str, body: bytes | None = None, content_type: str = "application/json"
) -> tuple[bytes, dict[str, str]]:
    connection = _connection()
    connection.request(method, f"{INVOCATIONS}/{path}", body, {**_headers, "Content-Type": content_type})
    response = connection.getresponse()
    content = response.read()
    if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
        raise RuntimeError(f"the Runtime API answered {method} {path} with {response.status}: {content!r}")
    return content, dict(response.getheaders())
