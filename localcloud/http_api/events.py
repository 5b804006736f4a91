"""Build a function's event from a request, in payload format 2.0.

This imitates what an HTTP API of API Gateway passes to a Lambda function. The event has the host name, the port and the
scheme that the request would have on AWS, and not those of this machine.
"""

import base64
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, Protocol
from urllib.parse import parse_qsl, unquote

from localcloud.place import ACCOUNT, LOOPBACK, REGION
from localcloud.wsgi import Request

#: Bodies of these types are passed as text. All others, and those without a type, are base64 (as measured on AWS).
TEXT: Final = frozenset({"application/json", "application/xml", "application/javascript"})
#: The format `%b` would depend on the locale.
MONTHS: Final = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
#: Headers that the event's `headers` lack: those of the connection, and the cookies, which have a field of their own.
OF_THE_CONNECTION: Final = frozenset({"connection", "keep-alive", "transfer-encoding", "upgrade", "te", "cookie"})


@dataclass(frozen=True, kw_only=True)
class Call:
    """A request to a stage, without its body. Header names are in lower case.

    `path` includes the stage, and is decoded. `query` is still percent-encoded.
    """

    api_id: str
    stage: str
    request_id: str
    at: datetime
    method: str
    path: str
    query: str
    protocol: str
    source_ip: str
    headers: Mapping[str, str]

    @property
    def domain(self) -> str:
        """Return the API's host name on AWS."""
        return f"{self.api_id}.execute-api.{REGION}.amazonaws.com"

    @property
    def time(self) -> str:
        """Return the time in the common log format: `12/Mar/2020:19:03:58 +0000`."""
        return f"{self.at:%d}/{MONTHS[self.at.month - 1]}/{self.at:%Y:%H:%M:%S} +0000"

    @property
    def epoch_milliseconds(self) -> int:
        return int(self.at.timestamp() * 1000)


class Admitted(Protocol):
    """A caller that an authorizer has accepted."""

    def in_event(self) -> dict[str, Any]:
        """Return the event's `requestContext.authorizer`."""
        ...

    def in_log(self) -> dict[str, Any]:
        """Return the values of `$context.authorizer.NAME` for access logs."""
        ...


def make_request_id() -> str:
    """Return a request id in API Gateway's format: `JKJaXmPLvHcESHA=`."""
    # The replacements leave only letters and digits before the padding.
    return base64.urlsafe_b64encode(secrets.token_bytes(11)).decode().replace("-", "A").replace("_", "B")


def utc_now() -> datetime:
    return datetime.now(UTC)


def read_call(api_id: str, stage: str, request: Request, path: str) -> Call:
    """Convert an HTTP request to a stage's request. `path` is percent-encoded."""
    environ = request.environ
    # The empty prefix selects all headers but these two, which WSGI stores separately.
    headers = request.headers("")
    for name in ("content-type", "content-length"):
        if request.header(name):
            headers[name] = request.header(name)
    return Call(
        api_id=api_id,
        stage=stage,
        request_id=make_request_id(),
        at=utc_now(),
        method=request.method,
        path=unquote(path),
        query=str(environ.get("QUERY_STRING", "")),
        protocol=str(environ.get("SERVER_PROTOCOL") or "HTTP/1.1"),
        source_ip=str(environ.get("REMOTE_ADDR") or LOOPBACK),
        headers=headers,
    )


def make_event(
    call: Call,
    body: bytes,
    *,
    route_key: str,
    parameters: Mapping[str, str],
    variables: Mapping[str, str],
    authorised: Admitted | None,
) -> dict[str, Any]:
    """Build the event. Keys without a value in the request (parameters, cookies, a body) are absent.

    `route_key` is the matched route, such as `GET /items/{id}`, and `parameters` are the values of its placeholders.
    `variables` are the stage's. `authorised` is None if no authorizer has admitted the caller.
    """
    event: dict[str, Any] = {
        "version": "2.0",
        "routeKey": route_key,
        "rawPath": call.path,
        "rawQueryString": call.query,
    }
    if cookies := [cookie for part in call.headers.get("cookie", "").split(";") if (cookie := part.strip())]:
        event["cookies"] = cookies
    event["headers"] = _headers(call, body)
    if query := query_parameters(call.query):
        event["queryStringParameters"] = query
    event["requestContext"] = _context(call, route_key, authorised)
    if parameters:
        event["pathParameters"] = dict(parameters)
    if variables:
        event["stageVariables"] = dict(variables)
    is_text = arrives_as_text(call.headers.get("content-type", ""))
    if body:
        event["body"] = body.decode("utf-8", "replace") if is_text else base64.b64encode(body).decode()
    event["isBase64Encoded"] = bool(body) and not is_text
    return event


def make_authorizer_event(
    call: Call,
    *,
    route_key: str,
    parameters: Mapping[str, str],
    variables: Mapping[str, str],
    route_arn: str,
    sources: Sequence[str],
) -> dict[str, Any]:
    """Build the event for an authorizer's function: the route's event without the body.

    `sources` are the identity sources' values.
    """
    event = make_event(call, b"", route_key=route_key, parameters=parameters, variables=variables, authorised=None)
    del event["isBase64Encoded"]
    # The event was built without the body, but the header has to keep the request's real length.
    event["headers"]["content-length"] = call.headers.get("content-length") or "0"
    first_fields = {"version": event.pop("version"), "type": "REQUEST", "routeArn": route_arn}
    return {**first_fields, "identitySource": list(sources) or None, **event}


def arrives_as_text(content_type: str) -> bool:
    """Return whether a body of this type is passed as text. With a charset other than UTF-8 it is not."""
    kind, _, settings = content_type.lower().partition(";")
    if "charset" in settings and "utf-8" not in settings:
        return False
    kind = kind.strip()
    return kind.startswith("text/") or kind in TEXT


def _headers(call: Call, body: bytes) -> dict[str, str]:
    """Return the event's headers, sorted by name.

    The caller's own trace id is kept, but the length, the host and the `x-forwarded-` headers are set here.
    """
    headers = {name: value for name, value in call.headers.items() if name not in OF_THE_CONNECTION}
    forwarded = headers.get("x-forwarded-for", "")
    return dict(
        sorted(
            {
                "x-amzn-trace-id": f"Root=1-{int(call.at.timestamp()):08x}-{secrets.token_hex(12)}",
                **headers,
                "content-length": str(len(body)),
                "host": call.domain,
                "x-forwarded-for": f"{forwarded}, {call.source_ip}" if forwarded else call.source_ip,
                "x-forwarded-port": "443",
                "x-forwarded-proto": "https",
            }.items()
        )
    )


def query_parameters(query: str) -> dict[str, str]:
    """Parse query parameters. Repeated values are joined by commas."""
    parameters: dict[str, str] = {}
    for name, value in parse_qsl(query, keep_blank_values=True):
        parameters[name] = f"{parameters[name]},{value}" if name in parameters else value
    return parameters


def _context(call: Call, route_key: str, authorised: Admitted | None) -> dict[str, Any]:
    context: dict[str, Any] = {"accountId": ACCOUNT, "apiId": call.api_id}
    if authorised is not None:
        context["authorizer"] = authorised.in_event()
    return {
        **context,
        "domainName": call.domain,
        "domainPrefix": call.api_id,
        "http": {
            "method": call.method,
            "path": call.path,
            "protocol": call.protocol,
            "sourceIp": call.source_ip,
            "userAgent": call.headers.get("user-agent", ""),
        },
        "requestId": call.request_id,
        "routeKey": route_key,
        "stage": call.stage,
        "time": call.time,
        "timeEpoch": call.epoch_milliseconds,
    }
