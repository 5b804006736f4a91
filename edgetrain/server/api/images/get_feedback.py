"""`GET /feedback/{task}/{id}`: return one piece of feedback with the URL of its image.

*Feedback* is an image with corrected labels that a user or a device has sent. A *reviewer* decides whether it is used
for training. `shown` quotes and shortens a caller's text for an error message.
"""

from collections.abc import Callable
from datetime import datetime, timedelta

from edgetrain import limits
from edgetrain.contracts import Feedback
from edgetrain.errors import FeedbackNotFound, RequestRefused
from edgetrain.ids import is_id
from edgetrain.server.api.callers import check_reviewer
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, shown
from edgetrain.server.api.messages import FeedbackEntry, FeedbackShown
from edgetrain.server.api.models.catalogue import checked_task
from edgetrain.server.state.central.feedback import FeedbackStore


def get_feedback(store: FeedbackStore, now: Callable[[], datetime], request: Request) -> Response:
    """Return the feedback and a URL of its image that is valid for 15 minutes.

    Raises:
        RequestRefused: the caller is not a reviewer, or there is no feedback with this id.
    """
    check_reviewer(request)
    # The route has no query parameters, and this refuses any that were sent.
    parameters(request)
    return Response(200, shown_feedback(store, found_feedback(store, request), now()), {"Cache-Control": NO_STORE})


def entry_of(row: Feedback) -> FeedbackEntry:
    """Return the fields of a row that reviewers see, both in lists and in the entry itself."""
    return FeedbackEntry(**row.model_dump(include=set(FeedbackEntry.model_fields)))


def found_feedback(store: FeedbackStore, request: Request) -> Feedback:
    """Return the row that the path names.

    Raises:
        RequestRefused: there is none.
    """
    task = checked_task(request.path["task"])
    feedback_id = request.path["id"]
    try:
        # A malformed id gets the same answer as an unknown one, without a look-up.
        if is_id(feedback_id):
            return store.get(task, feedback_id)
    except FeedbackNotFound:
        pass
    raise RequestRefused(f"task {task} has no feedback {shown(feedback_id)}", code="feedback_not_found")


def shown_feedback(store: FeedbackStore, row: Feedback, now: datetime) -> FeedbackShown:
    """Return a row as reviewers see it."""
    expires_at = now + timedelta(seconds=limits.DOWNLOAD_SECONDS)
    return FeedbackShown(
        feedback=entry_of(row),
        labels=row.labels,
        url=store.image_address(row, seconds=limits.DOWNLOAD_SECONDS),
        expires_at=expires_at.isoformat(timespec="seconds"),
    )
