"""Determine the operation of a request from the service's protocol and botocore's model.

The embedded cloud checks each request against IAM's policies. For that, `requests.py` has to know which operation it
is, such as `PutItem`, and with which parameters. AWS's protocols name the operation in different places (see
`operation_of`). A *model* is botocore's description of a service's API. Some services also use `json_of` and `form_of`
to read their requests.
"""

import json
import re
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final
from urllib.parse import parse_qsl, unquote

from localcloud.wsgi import Request

#: Service name in signatures -> name in botocore, if they differ.
MODELS: Final = {
    "monitoring": "cloudwatch",
    "states": "stepfunctions",
    "apigateway": "apigatewayv2",
    "email": "ses",
    "elasticloadbalancing": "elbv2",
}
FORM: Final = "application/x-www-form-urlencoded"
#: Smithy's RPC protocol over CBOR, which CloudWatch uses.
CBOR: Final = re.compile(r"/service/[^/]+/operation/([^/]+)")
#: A parameter in the path of a REST operation: `{Name}`, or `{Key+}` for one that may contain slashes.
PARAMETER: Final = re.compile(r"\{(\w+)(\+?)\}")


@dataclass(frozen=True)
class Operation:
    """An operation's name in the service's API, and the request's parameters from its body, query or path."""

    name: str
    parameters: dict[str, Any]


def operation_of(service: str, request: Request) -> Operation | None:
    """Return the operation of a request, or None if it is unknown. `service` is the name in its signature."""
    # The JSON protocol has a header such as `DynamoDB_20120810.PutItem`.
    if target := request.header("x-amz-target"):
        return Operation(target.rpartition(".")[2], json_of(request))
    if match := CBOR.fullmatch(request.path):
        return Operation(match[1], _cbor(request.body()))
    # The query protocol has the parameter `Action`, in a form or in the URL.
    form = form_of(request) if _has_form(request) else request.query
    if "Action" in form:
        return Operation(form["Action"], form)
    # In a REST protocol, the method and the path identify the operation. The body is not read for parameters.
    for method, path, name in _routes(MODELS.get(service, service)):
        match = path.fullmatch(request.encoded_path) if method == request.method else None
        if match is not None:
            return Operation(name, {key: unquote(value) for key, value in match.groupdict().items()} | request.query)
    return None


def _has_form(request: Request) -> bool:
    return request.method == "POST" and request.header("content-type").startswith(FORM)


def form_of(request: Request) -> dict[str, str]:
    """Return the parameters of the query protocol from body and query. The query takes precedence."""
    return dict(parse_qsl(request.body().decode("utf-8", "replace"), keep_blank_values=True)) | request.query


def json_of(request: Request) -> dict[str, Any]:
    """Return the body's JSON object, or an empty one if it is invalid."""
    try:
        parsed = json.loads(request.body() or b"{}")
    except ValueError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


def _cbor(body: bytes) -> dict[str, Any]:
    """Return the map in a CBOR body, or an empty one if it is invalid."""
    from botocore.parsers import RpcV2CBORParser

    parser: Any = RpcV2CBORParser()
    try:
        parsed = parser.parse_data_item(parser.get_peekable_stream_from_bytes(body)) if body else {}
    except ValueError, IndexError, KeyError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


@lru_cache(maxsize=32)
def without_signature(service: str) -> frozenset[str]:
    """Return a service's operations that need no signature, such as Cognito's InitiateAuth.

    Policies do not apply to them.
    """
    return frozenset(
        operation.name for operation in _described(MODELS.get(service, service)) if operation.auth_type == "none"
    )


@lru_cache(maxsize=32)
def _routes(model: str) -> tuple[tuple[str, "re.Pattern[str]", str], ...]:
    """Return (HTTP method, pattern of the path, name) for each of a service's operations.

    Those with the fewest parameters come first, so that a fixed path wins over one with a parameter in its place.
    """
    routes = []
    for operation in _described(model):
        http = operation.http
        path = str(http.get("requestUri", "/")).partition("?")[0]
        routes.append((path.count("{"), http.get("method", "POST"), _pattern(path), operation.name))
    return tuple((method, pattern, name) for _, method, pattern, name in sorted(routes, key=lambda route: route[0]))


def _described(model: str) -> list[Any]:
    """Return the operations in botocore's model of a service, or none if the service is unknown.

    The model is loaded by moto's function, because moto needs the same one.
    """
    from botocore.exceptions import UnknownServiceError

    from localcloud.moto_internals import get_service_model

    try:
        described = get_service_model(model)
    except UnknownServiceError:
        return []
    return [described.operation_model(name) for name in described.operation_names]


def _pattern(path: str) -> "re.Pattern[str]":
    """Convert a path with parameters to a regular expression. A parameter with a plus matches slashes, too."""
    parts = []
    end = 0
    for match in PARAMETER.finditer(path):
        parts += [re.escape(path[end : match.start()]), f"(?P<{match[1]}>{'.+' if match[2] else '[^/]+'})"]
        end = match.end()
    # A slash at the end of the path is optional.
    return re.compile("".join([*parts, re.escape(path[end:])]).rstrip("/") + "/?")
