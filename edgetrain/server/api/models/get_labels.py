"""`GET /labels/{task}`: return the names of a task's classes."""

from collections.abc import Mapping, Sequence

from edgetrain.server.api.http import REVALIDATE, Request, Response, read_query
from edgetrain.server.api.messages import Labels
from edgetrain.server.api.models.catalogue import Catalogue, checked_task, checked_version
from edgetrain.server.api.queries import LabelsQuery


def get_labels(
    catalogue: Catalogue,
    first_versions: Mapping[str, int | None],
    request: Request,
    *,
    first_labels: Sequence[Labels] = (),
) -> Response:
    """Return the labels of the live version, or of the one that the parameter `version` names.

    While an endpoint waits for its first version, the answer has no labels and no version.

    Args:
        catalogue: The published versions.
        first_versions: For each task with an endpoint, the version that it serves before any promotion, or None.
        request: The request.
        first_labels: The labels of the models that come with the endpoints, which answer before they are registered.

    Raises:
        RequestRefused: there is no such task, or the version does not exist or has no labels.
    """
    named = read_query(request, LabelsQuery).version
    task = checked_task(request.path["task"])
    version = catalogue.labelled(task, first_versions) if named is None else checked_version(named)
    first = next((labels for labels in first_labels if (labels.task, labels.version) == (task, version)), None)
    if version is None:
        reply = Labels(task=task, version=None, labels=())
    elif first is not None and not catalogue.published(task):
        reply = first
    else:
        reply = Labels.of(task, version, catalogue.description(task, version))
        # A trainer's version has no detector.json, but its attached `model.onnx` may be a detector with a threshold.
        if reply.min_score is None:
            reply = reply.model_copy(update={"min_score": catalogue.attached_min_score(task, version)})
    return Response(200, reply, {"Cache-Control": REVALIDATE})
