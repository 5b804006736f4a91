"""Parse requests to the sign-in endpoints, and build their responses.

These are the HTTP helpers of the embedded cloud's Cognito, for its sign-in pages (`login.py`) and its OAuth endpoints
(`exchange.py`). `Request` and `Reply` are the cloud's wrappers around WSGI.
"""

import json
from collections.abc import Mapping
from http.cookies import CookieError, SimpleCookie
from typing import Any, Final
from urllib.parse import parse_qsl, urlencode, urlsplit

from localcloud.wsgi import Reply, Request

FORM: Final = "application/x-www-form-urlencoded"
#: The largest body of a form.
FORM_BYTES: Final = 64 * 1024
#: The headers that keep responses with codes or tokens out of caches.
NO_STORE: Final = {"Cache-Control": "no-store", "Pragma": "no-cache"}
#: For endpoints that pages of other origins call. Tokens are in bodies, never in cookies, so any origin is safe.
ANY_ORIGIN: Final = {"Access-Control-Allow-Origin": "*"}


class BadRequest(Exception):
    """The request is not a form, is too long, or repeats a parameter."""


def query_of(request: Request) -> dict[str, str]:
    """Return the query parameters.

    Raises:
        BadRequest: a parameter occurs twice.
    """
    return _once(str(request.environ.get("QUERY_STRING", "")))


def form_of(request: Request) -> dict[str, str]:
    """Return the fields of a form.

    Raises:
        BadRequest: the body is not a form or is too long, or a field occurs twice.
    """
    if request.header("content-type").split(";")[0].strip().lower() != FORM:
        raise BadRequest(f"expected a body of {FORM}")
    length = request.header("content-length")
    if not length.isdecimal() or int(length) > FORM_BYTES:
        raise BadRequest(f"expected a body of at most {FORM_BYTES} bytes and its length")
    return _once(request.body().decode("utf-8", "replace"))


def _once(text: str) -> dict[str, str]:
    """Parse URL-encoded parameters. Raise `BadRequest` if there are too many, or one is repeated, as OAuth forbids."""
    try:
        pairs = parse_qsl(text, keep_blank_values=True, max_num_fields=100)
    except ValueError as error:
        raise BadRequest("too many parameters") from error
    parameters = dict(pairs)
    if len(parameters) != len(pairs):
        raise BadRequest("a parameter is given twice")
    return parameters


def cookie_of(request: Request, name: str) -> str:
    """Return a cookie's value, empty if it is missing."""
    try:
        cookies = SimpleCookie(request.header("cookie"))
    except CookieError:
        return ""
    return cookies[name].value if name in cookies else ""


def set_cookie(name: str, value: str, *, seconds: int, path: str) -> str:
    """Return the value of a Set-Cookie header for an HttpOnly, SameSite cookie that expires after `seconds`.

    The cookie is not `Secure`, because the embedded cloud has no TLS.
    """
    return f"{name}={value}; Path={path}; Max-Age={seconds}; HttpOnly; SameSite=Lax"


def json_reply(status: int, document: Mapping[str, Any], headers: Mapping[str, str] | None = None) -> Reply:
    """Return a JSON response that pages of any origin may read."""
    body = json.dumps(document).encode()
    return Reply.of(status, body, "application/json;charset=UTF-8", {**NO_STORE, **ANY_ORIGIN, **(headers or {})})


def error_reply(code: str, status: int = 400) -> Reply:
    """Return an OAuth error response."""
    return json_reply(status, {"error": code})


def redirect(location: str, cookies: tuple[str, ...] = ()) -> Reply:
    """Return a redirect (302) to `location` that also sets the `cookies`, which are results of `set_cookie`."""
    return Reply(302, {"Location": location, "Content-Length": "0", **NO_STORE}, (), cookies)


def with_parameters(url: str, parameters: Mapping[str, str]) -> str:
    """Return the URL with parameters added to its query. They are encoded, so they cannot inject headers."""
    separator = "&" if urlsplit(url).query else "?"
    return f"{url}{separator}{urlencode(parameters)}"
