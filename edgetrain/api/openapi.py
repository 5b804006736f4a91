"""`GET /openapi.json`: return the API's description (OpenAPI 3.1), generated from the contracts.

`python -m edgetrain.api.openapi docs/openapi.json` writes the copy in the documentation; a test fails when the copy is out of date.
"""

import json
import sys
from functools import lru_cache
from pathlib import Path
from typing import Final

from pydantic.json_schema import models_json_schema

from edgetrain import __version__, limits
from edgetrain.api.callers import ADMIN
from edgetrain.api.http import REVALIDATE, Request, Response, parameters
from edgetrain.api.messages import (
    DetectionRequest,
    Download,
    ErrorReply,
    GatewayReply,
    Labels,
    Prediction,
    Versions,
)
from edgetrain.api.openapi_contributions import (
    CONTRIBUTION_MODELS,
    contribution_paths,
    device_contribution_paths,
)
from edgetrain.api.openapi_devices import DEVICE_MODELS, SCHEME, device_paths
from edgetrain.api.openapi_feedback import FEEDBACK_MODELS, feedback_paths
from edgetrain.api.openapi_parts import (
    DETECT,
    GATEWAY,
    JSON,
    READING,
    Json,
    answer,
    header,
    query,
    ref,
    refusal,
    refusals,
    task,
)
from edgetrain.api.openapi_runs import RUN_MODELS, run_paths
from edgetrain.api.samples import PICTURE, PREDICTION
from edgetrain.contracts import Contract, Manifest, scopes
from edgetrain.contracts.scopes import written
from edgetrain.keys import ID_PATTERN

#: Placeholder in the documentation's copy: a deployed API inserts its own URL.
SIGN_IN_URL: Final = "https://DOMAIN.auth.REGION.amazoncognito.com"
#: Relative to this document, so it works below API Gateway's host, CloudFront's, and the embedded cloud's.
SERVER: Final = "../api"
SCOPES: Final = {written(scope): about for scope, about in scopes.SCOPES.items()}
VERSION: Final = {"type": "integer", "minimum": 1, "maximum": 10**9 - 1}
DETECTION_CODES: Final = (
    *("body_invalid", "file_missing", "file_invalid", "name_invalid", "picture_empty", "picture_damaged"),
    *("picture_too_large", "picture_dimensions", "picture_type", "unsupported_media_type"),
    *("endpoint_busy", "endpoint_failed", "endpoint_unavailable", "too_slow", *READING),
)
MODELS: Final[tuple[type[Contract], ...]] = (
    DetectionRequest,
    Prediction,
    Labels,
    Manifest,
    Versions,
    Download,
    *FEEDBACK_MODELS,
    *CONTRIBUTION_MODELS,
    *RUN_MODELS,
    *DEVICE_MODELS,
    ErrorReply,
    GatewayReply,
)


def get_openapi(sign_in_url: str, request: Request) -> Response:
    """Return the document of this deployment; `sign_in_url` is the base URL for tokens.

    Raises:
        RequestRefused: the query has parameters.
    """
    parameters(request)
    return Response(200, _written(sign_in_url), {"Cache-Control": REVALIDATE})


def text_of(document: Json) -> str:
    """Format the document as the documentation stores it."""
    return json.dumps(document, indent=2, ensure_ascii=False) + "\n"


def document(sign_in_url: str = SIGN_IN_URL) -> Json:
    """Build the whole description."""
    _, definitions = models_json_schema(
        [(model, "validation") for model in MODELS], ref_template="#/components/schemas/{model}"
    )
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "Edgetrain",
            "version": __version__,
            "summary": "Detect objects in pictures, download published models, and take part in federated training.",
            "description": (
                'Errors of the application are `{"error": {"code", "message"}}`; those of API Gateway are `{"message"}`. Get a '
                "token with `edgetrain token NAME` (docs/api.md)."
            ),
            "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"},
        },
        "servers": [{"url": SERVER, "description": "The stage that serves this document"}],
        "tags": [
            {"name": "detections", "description": "Object detection"},
            {"name": "feedback", "description": "Corrected pictures for training"},
            {"name": "models", "description": "Published versions"},
            {"name": "rounds", "description": "For browsers that train in a federation's rounds (docs/clients.md)"},
            {"name": "runs", "description": "Federated runs and their progress"},
            {"name": "devices", "description": "For enrolled devices (docs/devices.md)"},
            {"name": "description", "description": "This document"},
        ],
        "security": [{"signIn": [DETECT]}, {"signIn": [ADMIN]}],
        "paths": {
            "/detections": {"post": _detect_objects()},
            **feedback_paths(),
            "/labels/{task}": {"get": _get_labels()},
            "/models/{task}/latest": {"get": _get_latest_model()},
            "/models/{task}/versions": {"get": _list_model_versions()},
            "/models/{task}/{version}/download": {"get": _download_model()},
            **contribution_paths(),
            **run_paths(),
            **device_paths(),
            **device_contribution_paths(),
            "/openapi.json": {"get": _get_openapi()},
        },
        "components": {
            "schemas": dict(sorted(definitions["$defs"].items())),
            "responses": {f"Gateway{status}": refusal(status, [], True) for status in GATEWAY},
            "securitySchemes": {"signIn": _sign_in(sign_in_url), "device": SCHEME},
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
                "scopes": SCOPES,
            },
            "clientCredentials": {"tokenUrl": f"{url}/oauth2/token", "scopes": SCOPES},
        },
    }


# --- the routes ------------------------------------------------------------------------------------------------------


def _detect_objects() -> Json:
    file: Json = {"schema": {"type": "string", "contentMediaType": "image/jpeg"}}
    most = limits.MAX_DETECTIONS
    return {
        "operationId": "detect_objects",
        "tags": ["detections"],
        "summary": "Detect objects in a picture",
        "description": (
            f"JPEG or PNG by content, at most {limits.PICTURE_BYTES} bytes and {limits.PICTURE_SIDE} pixels a side. EXIF's orientation is "
            "respected: coordinates are those of the upright picture. The picture is stored for a day under the id in "
            "`X-Picture-Id`, unless the deployment does not store pictures."
        ),
        "parameters": [
            query(
                "task",
                {"type": "string", "pattern": ID_PATTERN, "default": "objects"},
                "The task whose detector to use",
            ),
            query("min_score", {"type": "number", "minimum": 0, "maximum": 1}, "Minimum score of the detections"),
            query("max_detections", {"type": "integer", "minimum": 1, "maximum": most}, "Maximum number of detections"),
        ],
        "requestBody": {
            "required": True,
            "content": {
                JSON: {
                    "schema": ref(DetectionRequest),
                    "example": {"name": "sample.jpg", "file": f"data:image/jpeg;base64,{PICTURE}"},
                },
                "image/jpeg": file,
                "image/png": {"schema": {"type": "string", "contentMediaType": "image/png"}},
            },
        },
        "responses": {
            "200": {
                "description": "The detections, best first; empty if there are none",
                "headers": {
                    "X-Picture-Id": header("Id of the stored picture; absent if pictures are not stored"),
                    "X-Model-Version": header("The model version of the endpoint"),
                },
                "content": {
                    JSON: {
                        "schema": {"type": "array", "items": ref(Prediction), "minItems": 1, "maxItems": 1},
                        "example": PREDICTION,
                    }
                },
            },
            **refusals(*DETECTION_CODES),
        },
    }


def _get_labels() -> Json:
    return {
        "operationId": "get_labels",
        "tags": ["models"],
        "summary": "Class names of a task",
        "parameters": [
            task(),
            query("version", VERSION, "The X-Model-Version of a detection (default: the live version)"),
        ],
        "responses": {
            "200": answer("The labels of the version", Labels),
            **refusals(*READING, "version_invalid", "file_not_found"),
        },
    }


def _get_latest_model() -> Json:
    manifest = answer("The stored manifest of the newest version", Manifest)
    etag = {"ETag": header("Strong: the SHA-256 of the manifest")}
    known = {"name": "If-None-Match", "in": "header", "required": False, "schema": {"type": "string"}}
    return {
        "operationId": "get_latest_model",
        "tags": ["models"],
        "summary": "The newest published version",
        "parameters": [task(), {**known, "description": "An ETag from an earlier response, a list of them, or *"}],
        "responses": {
            "200": {**manifest, "headers": etag},
            "304": {"description": "Not modified", "headers": etag},
            **refusals(*READING),
        },
    }


def _list_model_versions() -> Json:
    page = {
        "type": "integer",
        "minimum": 1,
        "maximum": limits.VERSIONS_PAGE,
        "default": limits.DEFAULT_VERSIONS_PAGE,
    }
    return {
        "operationId": "list_model_versions",
        "tags": ["models"],
        "summary": "Published versions, newest first",
        "parameters": [
            task(),
            query("limit", page, "Maximum number of versions on a page"),
            query("next", {"type": "string", "pattern": "^[1-9][0-9]{0,8}$"}, "Value of `next` from the previous page"),
        ],
        "responses": {"200": answer("One page", Versions), **refusals(*READING)},
    }


def _download_model() -> Json:
    return {
        "operationId": "download_model",
        "tags": ["models"],
        "summary": "Download URLs of a version's files",
        "description": f"The URLs are valid for {limits.DOWNLOAD_SECONDS // 60} minutes. Check the SHA-256 of each downloaded file.",
        "parameters": [
            task(),
            {"name": "version", "in": "path", "required": True, "schema": VERSION, "example": 1},
            query("file", {"type": "string"}, "Name of one file (default: all files)"),
        ],
        "responses": {
            "200": answer("A URL for each file", Download),
            **refusals(*READING, "version_invalid", "version_not_found", "file_not_found"),
        },
    }


def _get_openapi() -> Json:
    return {
        "operationId": "get_openapi",
        "tags": ["description"],
        "summary": "This document",
        "security": [],
        "responses": {
            "200": {"description": "OpenAPI 3.1", "content": {JSON: {"schema": {"type": "object"}}}},
            **refusals("parameter_invalid", public=True),
        },
    }


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python -m edgetrain.api.openapi FILE")
    Path(sys.argv[1]).write_text(text_of(document()), encoding="utf-8")
