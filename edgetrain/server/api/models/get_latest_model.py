"""`GET /models/{task}/latest`: return the newest version's manifest, or 304 if the caller has it.

A *manifest* describes a published version of a task's model, and `Catalogue` reads it from ModelsBucket. Other routes
reuse `unless_unchanged` and `names` for their own ETags.
"""

import hashlib

from edgetrain.federated.privacy.site_names import anonymize_manifest
from edgetrain.server.api.callers import sees_sites
from edgetrain.server.api.http import REVALIDATE, Request, Response, parameters
from edgetrain.server.api.models.catalogue import Catalogue


def get_latest_model(catalogue: Catalogue, request: Request) -> Response:
    """Return the manifest as stored, or 304 if the caller has it.

    Callers without a role get it without the names of sites.

    Raises:
        RequestRefused: no version of the task was published.
    """
    # The route has no query parameters, so this only refuses any that were sent.
    parameters(request)
    task = request.path["task"]
    # `versions` lists the newest first.
    stored = catalogue.manifest_bytes(task, catalogue.versions(task)[0])
    return unless_unchanged(request, stored if sees_sites(request) else anonymize_manifest(stored))


def unless_unchanged(request: Request, body: bytes) -> Response:
    """Return JSON with its SHA-256 as a strong ETag, or 304 if the request names that ETag."""
    etag = f'"{hashlib.sha256(body).hexdigest()}"'
    # `REVALIDATE` lets a client cache the body, but makes it ask again with the ETag before each use.
    headers = {"ETag": etag, "Cache-Control": REVALIDATE}
    if names(request.headers.get("if-none-match", ""), etag):
        return Response(304, None, headers)
    return Response(200, body, headers)


def names(if_none_match: str, etag: str) -> bool:
    """Return whether the header `If-None-Match` matches `etag`.

    The header is `*` or a list of tags, in which weak ones (`W/"..."`) also count (RFC 9110, 13.1.2).
    """
    listed = [tag.strip() for tag in if_none_match.split(",")]
    return listed == ["*"] or etag in {tag.removeprefix("W/") for tag in listed}
