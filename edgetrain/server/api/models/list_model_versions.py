"""`GET /models/{task}/versions`: list the published versions in pages, newest first.

The query's `beside` names a version with which each listed one is compared. Only administrators, operators and their
scripts see the names of sites; other callers get their number.
"""

from edgetrain.contracts import Manifest
from edgetrain.contracts.listed.versions import Version
from edgetrain.contracts.verdicts import Comparison
from edgetrain.server.api.callers import sees_sites
from edgetrain.server.api.http import REVALIDATE, Request, Response, read_query
from edgetrain.server.api.messages import Versions
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.queries import VersionsQuery
from edgetrain.server.history.versions import read_version


def list_model_versions(catalogue: Catalogue, request: Request) -> Response:
    """Return one page. `limit` is its length, `next` is the value from the previous page.

    Raises:
        RequestRefused: a parameter is wrong, or no version of the task was published.
    """
    query = read_query(request, VersionsQuery)
    task = request.path["task"]
    rest = [version for version in catalogue.versions(task) if query.next is None or version < int(query.next)]
    page = rest[: query.limit]
    beside = None if query.beside is None else catalogue.manifest(task, query.beside)

    def compare(manifest: Manifest) -> Comparison | None:
        return None if beside is None or beside.version == manifest.version else catalogue.compare(manifest, beside)

    def describe(version: int) -> Version:
        # `with_attached` returns the manifest with the ONNX files that were added after its publication.
        manifest = catalogue.with_attached(task, version)
        return read_version(manifest, catalogue.read_uncached, names_sites=sees_sites(request), compare=compare)

    following = str(page[-1]) if len(rest) > query.limit else None
    reply = Versions(task=task, versions=tuple(map(describe, page)), next=following)
    return Response(200, reply, {"Cache-Control": REVALIDATE})
