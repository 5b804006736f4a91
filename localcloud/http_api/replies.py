"""Convert the return values of functions to HTTP responses, and build the gateway's own responses.

This is part of the embedded cloud's API Gateway (HTTP APIs). `gateway.py` calls `read_answer` with the JSON that a
Lambda function has returned, and answers with status 500 if that is `Malformed`. A `Reply` is an HTTP response.
"""

import base64
import json
import re
from collections.abc import Mapping
from typing import Any, Final

from localcloud.wsgi import Reply

JSON: Final = "application/json"
TEXT: Final = "text/plain; charset=utf-8"
#: The `message` of each status that the gateway returns by itself.
MESSAGES: Final = {
    401: "Unauthorized",
    403: "Forbidden",
    404: "Not Found",
    413: "Request Entity Too Large",
    429: "Too Many Requests",
    431: "Request Header Fields Too Large",
    500: "Internal Server Error",
    503: "Service Unavailable",
}
#: Headers of a function's response that are left out, because they concern the transfer, which is the gateway's job.
DROPPED: Final = frozenset({"content-length", "transfer-encoding", "keep-alive", "upgrade", "te", "trailer"})
#: Headers of a function's response that are passed on with the prefix `x-amzn-remapped-`.
REMAPPED: Final = frozenset({"connection", "date", "server", "www-authenticate"})
#: The characters that HTTP allows in a header's name.
HEADER_NAME: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
#: The statuses whose responses have no body, and so no content type.
NO_BODY: Final = frozenset({204, 304})


class Malformed(Exception):
    """A function's response cannot be converted; the text says why."""


def gateway_reply(status: int, headers: Mapping[str, str] | None = None) -> Reply:
    """Build a response of the gateway itself, such as `{"message": "Not Found"}`."""
    body = json.dumps({"message": MESSAGES[status]}, separators=(",", ":")).encode()
    return Reply.of(status, body, JSON, headers)


def read_answer(payload: bytes) -> Reply:
    """Parse a function's response in payload format 2.0. A value without `statusCode` becomes a JSON body.

    That format is API Gateway's: an object with `statusCode`, and optionally `headers`, `cookies`, `body` and
    `isBase64Encoded`. Any other value gets status 200.

    Raises:
        Malformed: the response has invalid values.
    """
    try:
        answer = json.loads(payload)
    except ValueError:
        return Reply.of(200, payload, JSON)
    if not isinstance(answer, dict) or "statusCode" not in answer:
        return Reply.of(200, answer.encode() if isinstance(answer, str) else payload, JSON)
    headers = _headers(answer.get("headers"))
    status = _status(answer["statusCode"])
    body = _body(answer)
    kind = headers.pop("content-type", TEXT)
    cookies = answer.get("cookies") or []
    if not isinstance(cookies, list) or not all(isinstance(cookie, str) and _one_line(cookie) for cookie in cookies):
        raise Malformed("cookies is not a list of texts of one line each")
    if status in NO_BODY:
        return Reply(status, headers, (), tuple(cookies))
    whole = Reply.of(status, body, kind, headers)
    return Reply(whole.status, whole.headers, whole.body, tuple(cookies))


def _status(value: Any) -> int:
    """Return the status code, which a function may give as a number or as a text."""
    try:
        status = int(value) if isinstance(value, str | int) else 0
    except ValueError:
        status = 0
    if not 100 <= status <= 599:
        raise Malformed(f"statusCode is {value!r}: expected a number from 100 to 599")
    return status


def _body(answer: Mapping[str, Any]) -> bytes:
    """Return the body's bytes, decoded from base64 if the function says that it is encoded."""
    body = answer.get("body")
    if body is None:
        return b""
    if not isinstance(body, str):
        raise Malformed(f"body is a {type(body).__name__}: expected text")
    if not answer.get("isBase64Encoded"):
        return body.encode("utf-8", "surrogatepass")
    try:
        return base64.b64decode(body, validate=True)
    except ValueError as error:
        raise Malformed("body is not base64, and isBase64Encoded says that it is") from error


def _headers(returned: Any) -> dict[str, str]:
    """Return the headers to send, with names in lower case and values as texts."""
    if returned is None:
        return {}
    if not isinstance(returned, dict):
        raise Malformed(f"headers is a {type(returned).__name__}: expected an object")
    headers = {}
    for name, value in returned.items():
        if isinstance(value, list | dict):
            raise Malformed(f"header {name} is a {type(value).__name__}: expected text")
        if value is None:
            text = ""
        elif isinstance(value, bool):
            text = str(value).lower()
        else:
            text = str(value)
        if not HEADER_NAME.fullmatch(name) or not _one_line(text):
            raise Malformed(f"header {name!r} cannot be sent")
        if name.lower() in REMAPPED:
            headers[f"x-amzn-remapped-{name.lower()}"] = text
        elif name.lower() not in DROPPED:
            headers[name.lower()] = text
    return headers


def _one_line(text: str) -> bool:
    """Return whether a text is a valid header value: no control characters, and encodable as UTF-8."""
    # 9 is the tab, which is allowed. The range is that of lone surrogates, which JSON can contain and UTF-8 cannot.
    return not any((code < 32 and code != 9) or 0xD800 <= code <= 0xDFFF for code in map(ord, text))
