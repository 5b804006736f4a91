"""`GET /predictions` and `GET /predictions/{task}`: list the tasks that answer, and describe the input of one.

A task answers, or is *served*, if it has a live version. Promotion sets that version. Before any promotion, a task with
its own endpoint may serve a *first version* that came with the deployment. That version has no description until
`edgetrain setup` has *registered* it.

Both routes read only the published descriptions of the versions, and call no endpoint. Their handler is in
`lambdas/api/predictions/`.
"""

from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final

from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.errors import RequestRefused
from edgetrain.models.inference.interfaces import list_ignored_columns
from edgetrain.server.api.callers import is_operator
from edgetrain.server.api.http import REVALIDATE, Request, Response, parameters
from edgetrain.server.api.models.catalogue import Catalogue, checked_task
from edgetrain.server.api.models.get_latest_model import unless_unchanged
from edgetrain.server.api.predictions.messages import ServedTask, ServedTaskEntry, ServedTasks
from edgetrain.server.state.central.endpoints import not_promoted

#: Tasks that are read at once; boto3 keeps ten connections.
AT_ONCE: Final = 8


def list_served_tasks(catalogue: Catalogue, first_versions: Mapping[str, int | None], request: Request) -> Response:
    """Return the tasks that have a live version.

    Args:
        catalogue: reads the published versions and each task's pointer to its live one.
        first_versions: for each task with its own endpoint, the version that it serves before any promotion, or None.
        request: the HTTP request.

    Raises:
        RequestRefused: the query has parameters.
    """
    # This route has no parameters, so the call only refuses any that were sent.
    parameters(request)
    # Task -> the numbers of its published versions.
    published = catalogue.published()
    names = sorted(published)
    with ThreadPoolExecutor(AT_ONCE) as threads:
        versions = threads.map(partial(catalogue.live, first_versions=first_versions), names)
        # An endpoint's first version may not be registered yet, and then has no description.
        live = {task: one for task, one in zip(names, versions, strict=True) if one and one in published[task]}
        served = threads.map(partial(_described, catalogue), live, live.values())
    # The list has only some fields of each task's full description.
    tasks = (ServedTaskEntry(**one.model_dump(include=set(ServedTaskEntry.model_fields))) for one in served)
    return Response(200, ServedTasks(tasks=tuple(tasks)), {"Cache-Control": REVALIDATE})


def get_served_task(
    catalogue: Catalogue,
    first_versions: Mapping[str, int | None],
    is_open: Callable[[Manifest], bool],
    request: Request,
) -> Response:
    """Return the input and the answers of a task's live version, or 304 if the caller has them.

    `is_open` returns whether everybody may download a version.

    Raises:
        RequestRefused: the task has no live version, or its first one has not been registered.
    """
    parameters(request)  # refuses any query parameter
    task = checked_task(request.path["task"])
    version = catalogue.live(task, first_versions)
    if version is None:
        raise not_promoted(task)
    if version == first_versions.get(task) and not catalogue.published(task):
        raise RequestRefused(
            f"the first version of task {task} has not been registered yet: an operator can run `edgetrain setup`",
            code="task_not_found",
        )
    served = _described(catalogue, task, version)
    spec = catalogue.description(task, version)
    if isinstance(spec, TaskSpec) and spec.trainer is not None:
        served = served.model_copy(update={"not_in_browser": "onnx"})
    elif isinstance(spec, TaskSpec) and spec.token_inputs:
        served = served.model_copy(update={"not_in_browser": "tokens"})
    elif not is_operator(request, "release") and not is_open(catalogue.manifest(task, version)):
        served = served.model_copy(update={"not_in_browser": "closed"})
    return unless_unchanged(request, served.model_dump_json().encode())


def _described(catalogue: Catalogue, task: str, version: int) -> ServedTask:
    """Return a version's interface, with its number and the columns that its task ignores."""
    ignored = list_ignored_columns(catalogue.description(task, version))
    return ServedTask(**{**dict(catalogue.interface(task, version)), "task": task}, version=version, ignored=ignored)
