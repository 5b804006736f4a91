"""An API and its requests as plain values."""

import io
from datetime import UTC, datetime
from typing import Any

from localcloud.http_api.definition import (
    Authorizer,
    Cors,
    Definition,
    Integration,
    LambdaAuthorizer,
    Route,
    Stage,
    route_key,
)
from localcloud.http_api.events import Call
from localcloud.wsgi import Request

API = "abcdefghij"
ORIGIN = "https://app.example.com"


def make_call(**changes: Any) -> Call:
    given: dict[str, Any] = {
        "api_id": API,
        "stage": "api",
        "request_id": "JKJaXmPLvHcESHA=",
        "at": datetime(2020, 3, 12, 19, 3, 58, 390_000, tzinfo=UTC),
        "method": "GET",
        "path": "/api/x",
        "query": "",
        "protocol": "HTTP/1.1",
        "source_ip": "192.0.2.1",
        "headers": {},
    }
    return Call(**(given | changes))


def make_request(path: str = "/", method: str = "GET", body: bytes = b"", query: str = "", **headers: str) -> Request:
    environ: dict[str, Any] = {
        "REQUEST_METHOD": method,
        "PATH_INFO": path.encode().decode("latin-1"),
        "QUERY_STRING": query,
        "SERVER_PROTOCOL": "HTTP/1.1",
        "REMOTE_ADDR": "192.0.2.1",
        "wsgi.input": io.BytesIO(body),
    }
    if body:
        environ["CONTENT_LENGTH"] = str(len(body))
    for name, value in headers.items():
        key = name.upper()
        environ[key if key in {"CONTENT_TYPE", "CONTENT_LENGTH"} else f"HTTP_{key}"] = value
    return Request(environ)


def make_stage(*routes: Route, cors: Cors | None = None, asks: LambdaAuthorizer | None = None, **changes: Any) -> Stage:
    definition = Definition(
        routes=routes or (Route(key=route_key("GET /x"), integration_id="i"),),
        integrations={
            "i": Integration(function="f", timeout_seconds=30),
            "hasty": Integration(function="f", timeout_seconds=0),
        },
        authorizers={
            "a": Authorizer(
                issuer="https://issuer", audience=frozenset({"me"}), identity_source="$request.header.Authorization"
            ),
            **({} if asks is None else {asks.authorizer_id: asks}),
        },
        cors=cors,
    )
    return Stage(**{"name": "api", "definition": definition, **changes})
