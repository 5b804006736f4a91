"""`GET /labels/{task}`: return the names of a task's classes."""

from collections.abc import Mapping

from edgetrain.api.catalogue import Catalogue, checked_task, checked_version
from edgetrain.api.http import REVALIDATE, Request, Response, read_query
from edgetrain.api.messages import Labels
from edgetrain.api.queries import LabelsQuery
from edgetrain.contracts import DetectorSpec


def get_labels(catalogue: Catalogue, first_versions: Mapping[str, int | None], request: Request) -> Response:
    """Return the labels of the version that the endpoint serves; no labels and no version while it waits for its first one.

    The parameter `version` chooses another version. `first_versions`: see `Catalogue.labelled`.

    Raises:
        RequestRefused: there is no such task, or the version does not exist or has no labels.
    """
    named = read_query(request, LabelsQuery).version
    task = checked_task(request.path["task"])
    version = catalogue.labelled(task, first_versions) if named is None else checked_version(named)
    spec = None if version is None else catalogue.description(task, version)
    reply = Labels(
        task=task,
        version=version,
        labels=() if spec is None else spec.labels,
        min_score=spec.min_score if isinstance(spec, DetectorSpec) else None,
    )
    return Response(200, reply, {"Cache-Control": REVALIDATE})
