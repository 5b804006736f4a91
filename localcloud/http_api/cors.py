"""Compute the headers for cross-origin requests (CORS), as API Gateway does for an HTTP API.

A browser lets a page read a response from another *origin* (scheme, host and port) only if the response's headers allow
the page's origin. Before many requests, it first asks with a *preflight* request, whose method is OPTIONS.

`gateway.py` calls these functions. `Cors` is the API's configuration, and `origin` is the request's header of that
name, or empty. A request from an origin that is not allowed is still answered, but without these headers.
"""

from collections.abc import Mapping
from typing import Final

from localcloud.http_api.definition import Cors

#: The beginning of the names of all CORS headers.
PREFIX: Final = "access-control-"
#: Entries of a configuration's origins that allow every origin with that scheme.
SCHEMES: Final = ("http://*", "https://*")


def allowed_origin(cors: Cors, origin: str) -> str | None:
    """Return `access-control-allow-origin` for a page of `origin`, or None if it may not use the API."""
    if not origin:
        return None
    if "*" in cors.origins:
        return "*"
    wanted = origin.lower()
    # Without its final `*`, such a pattern is the beginning of an origin.
    if any(wanted.startswith(allowed[:-1]) for allowed in cors.origins if allowed in SCHEMES):
        return origin
    return origin if wanted in {allowed.lower() for allowed in cors.origins} else None


def reply_headers(cors: Cors | None, origin: str) -> dict[str, str]:
    """Return the CORS headers of a response; none without a configuration, or if `origin` is not allowed."""
    allowed = None if cors is None else allowed_origin(cors, origin)
    if cors is None or allowed is None:
        return {}
    headers = {"access-control-allow-origin": allowed}
    if cors.credentials:
        headers["access-control-allow-credentials"] = "true"
    if cors.exposed:
        headers["access-control-expose-headers"] = ",".join(cors.exposed)
    return headers


def preflight_headers(cors: Cors, origin: str, asks: str) -> dict[str, str]:
    """Return the headers of a preflight response; none if `origin` is not allowed.

    `asks` is the request's `access-control-request-method`. If it is empty, the request is not a preflight, and gets
    none either. The method is not checked here: the browser compares it with the allowed ones.
    """
    if not asks:
        return {}
    headers = reply_headers(cors, origin)
    if not headers:
        return {}
    headers.pop("access-control-expose-headers", None)
    if cors.methods:
        headers["access-control-allow-methods"] = ",".join(cors.methods)
    if cors.headers:
        headers["access-control-allow-headers"] = ",".join(cors.headers)
    if cors.max_age is not None:
        headers["access-control-max-age"] = str(cors.max_age)
    return headers


def without_cors(headers: Mapping[str, str]) -> dict[str, str]:
    """Remove a function's own CORS headers, which API Gateway ignores if the API has a CORS configuration."""
    return {name: value for name, value in headers.items() if not name.lower().startswith(PREFIX)}
