"""`GET /labels/{task}`: return the names of a task's classes.

`lambdas/api/viewing/handler.py` binds all arguments but the request. A detector answers with the numbers of classes,
so its callers look their names up here. The `Catalogue` reads the published versions and each task's live version from
ModelsBucket. A task may have its own endpoint, which may come with a model that it serves before any promotion.
"""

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

    A task with neither a live version nor an endpoint gives the labels of its newest version. While an endpoint waits
    for its first version, the answer has no labels and no version.

    Args:
        catalogue: The published versions.
        first_versions: For each task with an endpoint, the version that it serves before any promotion, or None.
        request: The request.
        first_labels: The labels of the models that come with the endpoints. Such a model answers even while its task
            has no published version, from which its labels could be read.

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
        # `min_score` is a detector's threshold, and normally comes from its detector.json. A version from a task's own
        # trainer lacks that file, but its attached `model.onnx` may be a detector with a threshold.
        if reply.min_score is None:
            reply = reply.model_copy(update={"min_score": catalogue.attached_min_score(task, version)})
    # The live version may change at any time, so caches have to ask again before they reuse the answer.
    return Response(200, reply, {"Cache-Control": REVALIDATE})
