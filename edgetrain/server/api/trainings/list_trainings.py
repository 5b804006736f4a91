"""`GET /trainings`: list the central trainings in pages, newest first. Only administrators may.

`fresh` makes a response with status 200 that must not be cached.
"""

from collections.abc import Callable

from edgetrain import limits
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import Request, Response, fresh, page_after, read_query
from edgetrain.server.api.queries import TrainingsQuery
from edgetrain.server.api.runs.status import KnownExecutions
from edgetrain.server.api.trainings.messages import TrainingList
from edgetrain.server.history.trainings import TrainingHistory
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.executions import Execution


class Trainings(TrainingHistory):
    """The trainings for callers who poll. Executions are cached, so that they do not exhaust Step Functions' quota."""

    def __init__(self, runs: ObjectStore, describe: Callable[[str], Execution | None]) -> None:
        super().__init__(runs, KnownExecutions(describe).describe)


def list_trainings(trainings: Trainings, request: Request) -> Response:
    """Return one page, or with `id` one training and the metrics of its epochs.

    Raises:
        RequestRefused: the caller is not an administrator, or a parameter is wrong.
    """
    check_admin(request)
    query = read_query(request, TrainingsQuery)
    selected = {
        one.record.training_id: one
        for one in trainings.list_numbered()
        if query.id in (None, one.record.training_id) and query.task in (None, one.record.task)
    }
    # `query.next` is the last id of the previous page, and `following` is that value for the next request.
    page, following = page_after(selected, query.next, limits.RUNS_PAGE)
    return fresh(TrainingList(trainings=trainings.entries(page, has_history=query.id is not None), next=following))
