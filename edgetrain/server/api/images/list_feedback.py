"""`GET /feedback/{task}`: list pending or reviewed feedback in pages.

*Feedback* is an image with corrected labels that a user or a device has sent. It is pending until a *reviewer* accepts
it for training, or rejects it. `FeedbackStore` reads its rows from the state table, and `entry_of` reduces a row to the
fields that reviewers see. The response must not be cached (`NO_STORE`).
"""

from typing import Final

from edgetrain.contracts import FeedbackStatus
from edgetrain.server.api.callers import check_reviewer
from edgetrain.server.api.http import NO_STORE, Request, Response, read_query
from edgetrain.server.api.images.get_feedback import entry_of
from edgetrain.server.api.messages import FeedbackList
from edgetrain.server.api.models.catalogue import checked_task
from edgetrain.server.api.queries import FeedbackQuery
from edgetrain.server.state.central.feedback import FeedbackStore

#: The query's `status` -> the stored status to select. None selects all.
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
    # `page.after` is where the next page begins, or None after the last one.
    reply = FeedbackList(task=task, feedback=tuple(map(entry_of, page.rows)), next=page.after)
    return Response(200, reply, {"Cache-Control": NO_STORE})
