"""A client of Lambda's Runtime API in pure Python, in place of the compiled one that awslambdaric has only on Linux.

awslambdaric is AWS's loop in a function's process: it fetches an event from the Runtime API, calls the handler, and
posts the result. For the HTTP requests, it imports a module `runtime_client`, and calls the four public functions that
are defined here. It therefore dictates their names and parameters.

`runtime.py` links this file into the *portable* runtime, the functions' Python environment on other systems. That
environment does not have `localcloud`, so this file must import no other module of this project.
"""

import functools
import http.client
import os

INVOCATIONS = "/2018-06-01/runtime/invocation"
DEADLINE = "Lambda-Runtime-Deadline-Ms"

# The headers of every request.
_headers: dict[str, str] = {}


def initialize_client(user_agent: str) -> None:
    """Set the User-Agent header of all later requests."""
    _headers["User-Agent"] = user_agent


def next() -> tuple[bytes, dict[str, str | int]]:  # noqa: A001 (awslambdaric's name)
    """Wait for an event, and return it with its headers."""
    event, headers = _ask("GET", "next")
    # awslambdaric expects the deadline as a number, in milliseconds since 1970.
    return event, {**headers, DEADLINE: int(headers[DEADLINE])}


def post_invocation_result(request_id: str, result: bytes, content_type: str, _invocation_id: str | None) -> None:
    """Send the handler's result."""
    _ask("POST", f"{request_id}/response", result, content_type)


def post_error(request_id: str, error: str, _xray_fault: str, _invocation_id: str | None) -> None:
    """Send the handler's error, which is JSON.

    `_xray_fault` describes the error for X-Ray. It is not sent, because the embedded cloud keeps no traces.
    """
    _ask("POST", f"{request_id}/error", error.encode())


@functools.cache
def _connection() -> http.client.HTTPConnection:
    # A function's `socket.setdefaulttimeout` must not limit the wait for an event.
    return http.client.HTTPConnection(os.environ["AWS_LAMBDA_RUNTIME_API"], timeout=None)


def _ask(
    method: str, path: str, body: bytes | None = None, content_type: str = "application/json"
) -> tuple[bytes, dict[str, str]]:
    """Send a request to a `path` below `INVOCATIONS`, and return the response's body and headers.

    Raises `RuntimeError` for a status of 300 or more.
    """
    connection = _connection()
    connection.request(method, f"{INVOCATIONS}/{path}", body, {**_headers, "Content-Type": content_type})
    response = connection.getresponse()
    content = response.read()
    if response.status >= http.HTTPStatus.MULTIPLE_CHOICES:
        raise RuntimeError(f"the Runtime API answered {method} {path} with {response.status}: {content!r}")
    return content, dict(response.getheaders())
