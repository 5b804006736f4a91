"""`GET /feedback/{task}`: list pending or reviewed feedback in pages."""

from typing import Final

from edgetrain.contracts import FeedbackStatus
from edgetrain.server.api.callers import check_reviewer
from edgetrain.server.api.http import NO_STORE, Request, Response, read_query
from edgetrain.server.api.images.get_feedback import entry_of
from edgetrain.server.api.messages import FeedbackList
from edgetrain.server.api.models.catalogue import checked_task
from edgetrain.server.api.queries import FeedbackQuery
from edgetrain.server.state.central.feedback import FeedbackStore

STATUSES: Final[dict[str, FeedbackStatus | None]] = {
    "pending": "PENDING",
    "accepted": "ACCEPTED",
    "rejected": "REJECTED",
    "all": None,
}


def list_feedback(store: FeedbackStore, request: Request) -> Response:
    """Return one page, ordered by id.

    `status` selects the feedback (default: pending), `limit` is the page's length,
    `next` is the value from the previous page.

    Raises:
        RequestRefused: the caller is not a reviewer, or a parameter is wrong.
    """
    check_reviewer(request)
    query = read_query(request, FeedbackQuery)
    task = checked_task(request.path["task"])
    page = store.page(task, STATUSES[query.status], length=query.limit, after=query.next)
    reply = FeedbackList(task=task, feedback=tuple(map(entry_of, page.rows)), next=page.after)
    return Response(200, reply, {"Cache-Control": NO_STORE})
