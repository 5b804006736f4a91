"""`GET /openapi.json`: return the API's description (OpenAPI 3.1), generated from the routes' types.

`python -m edgetrain.server.api.openapi FILE` writes it.
`make generate` writes the manual's copy, and a test fails when that is out of date.
"""

import json
import re
import sys
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from pydantic import TypeAdapter
from pydantic.alias_generators import to_snake

from edgetrain import __version__, limits
from edgetrain.common.whole_files import save_file
from edgetrain.contracts import Availability, scopes
from edgetrain.server.api import samples
from edgetrain.server.api.http import IDEMPOTENCY_KEY, REVALIDATE, Request, Response, parameters, properties_of
from edgetrain.server.api.messages import ErrorReply, GatewayReply
from edgetrain.server.api.openapi_errors import GATEWAY, JSON, Json, header, refusal, refusals
from edgetrain.server.api.queries import TASK, VERSION
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.base import REPEATED, ApiRoute, Examples, Reply

#: Placeholder in the documentation's copy: a deployed API inserts its own URL.
SIGN_IN_URL: Final = "https://DOMAIN.auth.REGION.amazoncognito.com"
#: Relative to this document, so it works below API Gateway's host, CloudFront's, and the embedded cloud's.
SERVER: Final = "../api"
SCOPES: Final = {scopes.written(scope): about for scope, about in scopes.SCOPES.items()}
TAGS: Final = {
    "predictions": "Answers of any served task (docs/predictions.md)",
    "files": "Answers for a large file, which is sent in pieces (docs/api.md)",
    "detections": "Object detection",
    "feedback": "Corrected images for training",
    "models": "Published versions",
    "releases": "Which versions endpoints and devices run",
    "rounds": "For browsers that train in a federation's rounds (docs/device_training.md)",
    "runs": "Federated runs and their progress, and central trainings",
    "fleet": "For operators of devices and sites",
    "changes": "The record of changes, for operators",
    "devices": "For enrolled devices (docs/devices.md)",
    "description": "This document",
}
PATH_PARAMETERS: Final[dict[str, Json]] = {
    "task": {"schema": TASK, "example": "objects"},
    "version": {"schema": VERSION, "example": 1},
    # `TASK` is the schema of any name or id.
    "run": {"schema": TASK, "example": samples.RUN["run_id"]},
    "device": {"schema": TASK, "description": "The device's id", "example": "0" * 32},
    "fleet": {"schema": TASK, "description": "The fleet's name", "example": "pumps"},
    "site": {"schema": TASK, "description": "The site's name", "example": "north"},
    "file": {"schema": TASK, "description": "A new id that the sender chooses", "example": "0" * 32},
    "id": {"schema": TASK, "example": samples.CORRECTION_ID},
}
ROUND_ID: Final[Json] = {"description": "The ticket's `round_id`", "schema": {"type": "string"}}
OF_ACTIONS: Final = {
    IDEMPOTENCY_KEY: (
        f"A random id of this change, such as a UUID. For {limits.ACTION_KEY_HOURS} hours, a repeat of the request "
        "gets the first answer and changes nothing"
    )
}
IF_NONE_MATCH: Final[Json] = {
    "name": "If-None-Match",
    "in": "header",
    "required": False,
    **header("An ETag from an earlier response, a list of them, or *"),
}
DEVICE_TOKEN: Final[Json] = {
    "type": "http",
    "scheme": "bearer",
    "bearerFormat": "JWT",
    "description": (
        "A token that the device signs with ES256: `iss` is its id, `aud` the audience from its enrolment, `iat`, "
        f"`exp` at most {limits.DEVICE_TOKEN_SECONDS} seconds later, `jti`. "
        "Requests that change something accept each token only once, and none whose `jti` starts with `read-`."
    ),
}


def get_openapi(sign_in_url: str, request: Request) -> Response:
    """Return the document of this deployment; `sign_in_url` is the base URL for tokens.

    Raises:
        RequestRefused: the query has parameters.
    """
    parameters(request)  # called only to refuse any parameter
    return Response(200, _written(sign_in_url), {"Cache-Control": REVALIDATE})


def text_of(document: Json) -> str:
    """Format the document as the documentation stores it."""
    return json.dumps(document, indent=2, ensure_ascii=False) + "\n"


def document(sign_in_url: str = SIGN_IN_URL) -> Json:
    """Build the whole description."""
    types: list[Any] = [ErrorReply, GatewayReply]
    types += [route.body for route in ROUTES.values() if route.body]
    types += [reply.body for route in ROUTES.values() for reply in route.replies.values() if reply.body]
    # Pydantic describes all types at once, so that they share their definitions. `references` has each type's schema
    # under the key (type, mode).
    references, definitions = TypeAdapter.json_schemas(
        [(kind, "validation", TypeAdapter(kind)) for kind in types], ref_template="#/components/schemas/{model}"
    )
    schemas = {kind: schema for (kind, _), schema in references.items()}
    paths = dict[str, Json]()
    for name, route in ROUTES.items():
        method, path = route.key.split()
        paths.setdefault(path, {})[method.lower()] = _operation(name, route, schemas)
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "Edgetrain",
            "version": __version__,
            "summary": (
                "Get predictions, detect objects in images, download published models, "
                "and take part in federated training."
            ),
            "description": (
                'Errors of the application are `{"error": {"code", "message"}}`; '
                'those of API Gateway are `{"message"}`. Get a '
                "token with `edgetrain token NAME` (docs/api.md)."
            ),
            "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"},
        },
        "servers": [{"url": SERVER, "description": "The stage that serves this document"}],
        "tags": [{"name": name, "description": about} for name, about in TAGS.items()],
        "security": _security(ROUTES["DetectObjects"]),  # tools take their default from it
        "paths": paths,
        "components": {
            "schemas": dict(sorted(definitions["$defs"].items())),
            # The shared responses for a status that only API Gateway sends, and no error code of a route.
            "responses": {f"Gateway{status}": refusal(status, [], True) for status in GATEWAY},
            "securitySchemes": {"signIn": _sign_in(sign_in_url), "device": DEVICE_TOKEN},
        },
    }


@lru_cache(1)
def _written(sign_in_url: str) -> bytes:
    return json.dumps(document(sign_in_url), ensure_ascii=False, separators=(",", ":")).encode()


def _sign_in(url: str) -> Json:
    return {
        "type": "oauth2",
        "description": "People use the authorization code flow with PKCE, machine users use client credentials.",
        "flows": {
            "authorizationCode": {
                "authorizationUrl": f"{url}/oauth2/authorize",
                "tokenUrl": f"{url}/oauth2/token",
                "scopes": {scopes.PERSON: "Everyone who has signed in", **SCOPES},
            },
            "clientCredentials": {"tokenUrl": f"{url}/oauth2/token", "scopes": SCOPES},
        },
    }


def _operation(name: str, route: ApiRoute, schemas: dict[Any, Json]) -> Json:
    """Describe one route. `schemas` has the JSON schema of each type of body."""
    security = _security(route)
    errors = ("parameter_invalid", *(("body_invalid",) if route.body or route.files else ()), *route.errors)
    errors += REPEATED if route.is_action else ()
    files = {kind: {"schema": {"type": "string", "contentMediaType": kind}} for kind in route.files}
    content = (_content(route, schemas) if route.body else {}) | files
    optional = {
        "description": route.about,
        "parameters": _parameters(route),
        "requestBody": content and {"required": _needs_body(route), "content": content},
    }
    replies = {str(status): _response(reply, schemas) for status, reply in route.replies.items()}
    return {
        "operationId": to_snake(name),
        "tags": [route.tag],
        "summary": route.summary,
        "security": security,
        **{key: value for key, value in optional.items() if value},
        "responses": replies | refusals(*errors, public=not security),
    }


def _needs_body(route: ApiRoute) -> bool:
    """Return whether a route refuses an empty body. One that can only have `seen` is optional."""
    return getattr(route.body, "model_fields", {}).keys() != {"seen"}


def _security(route: ApiRoute) -> list[Json]:
    """Return the alternative ways to be authorised: a device's token, or any one scope.

    The list is empty for a public route.
    """
    return [{"device": []}] if route.for_devices else [{"signIn": [scopes.written(scope)]} for scope in route.scopes]


def _parameters(route: ApiRoute) -> list[Json]:
    """Describe a route's parameters: those of its path, of its query, and its headers."""
    entries = [
        {
            "name": name,
            "in": "path",
            "required": True,
            **(ROUND_ID if "/rounds/" in route.key else PATH_PARAMETERS[name]),
        }
        for name in re.findall(r"{(\w+)}", route.key)
    ]
    if route.query is not None:
        for name, schema in properties_of(route.query).items():
            field = route.query.model_fields[name]
            # A client may send what it does not know about its availability as null.
            if name in Availability.model_fields and not field.is_required():
                schema = {**schema, "type": [schema["type"], "null"]}
            entry = {
                "name": name,
                "in": "query",
                "required": field.is_required(),
                "description": field.description or "",
            }
            entries.append({**entry, "schema": schema, **({"example": field.examples[0]} if field.examples else {})})
    headers = {**route.headers, **(OF_ACTIONS if route.is_action else {})}
    entries += [{"name": name, "in": "header", "required": False, **header(about)} for name, about in headers.items()]
    return [*entries, IF_NONE_MATCH] if 304 in route.replies else entries


def _response(reply: Reply, schemas: dict[Any, Json]) -> Json:
    optional = {
        "headers": {name: header(about) for name, about in reply.headers.items()},
        "content": reply.body and _content(reply, schemas),
    }
    return {"description": reply.about, **{key: value for key, value in optional.items() if value}}


def _content(message: ApiRoute | Reply, schemas: dict[Any, Json]) -> Json:
    shown: Json = {"example": message.example} if message.example else {}
    if isinstance(message.example, Examples):
        shown = {"examples": {name: {"value": value} for name, value in message.example.items()}}
    return {JSON: {"schema": schemas[message.body], **shown}}


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python -m edgetrain.server.api.openapi FILE")
    save_file(Path(sys.argv[1]), text_of(document()))
