"""`POST /feedback/{task}/{id}/review`: store a reviewer's decision, which is final.

*Feedback* is an image with proposed or corrected boxes, from which a detector can be trained again. It is pending until
a reviewer accepts or rejects it. Its *objects* are rows `[class, xmin, ymin, xmax, ymax]`.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Final

from edgetrain.contracts import Decision
from edgetrain.errors import FeedbackReviewed, RequestRefused
from edgetrain.models.detection.corrections import checked_objects
from edgetrain.server.api.callers import check_reviewer
from edgetrain.server.api.http import NO_STORE, Request, Response, check_size, parameters, shown
from edgetrain.server.api.images.get_feedback import found_feedback
from edgetrain.server.api.images.sent_images import body_invalid, json_object
from edgetrain.server.api.messages import FeedbackReceipt
from edgetrain.server.state.central.feedback import FeedbackStore

#: The expected body, as error messages quote it.
EXPECTED: Final = '{"decision": "accept"}, or "reject", optionally with corrected "objects"'
#: The word in a request -> the status that is stored.
DECISIONS: Final[dict[str, Decision]] = {"accept": "ACCEPTED", "reject": "REJECTED"}


def review_feedback(store: FeedbackStore, now: Callable[[], datetime], request: Request) -> Response:
    """Accept or reject feedback; `objects` in the body replace those that were sent.

    Repeating the same decision changes nothing.

    Raises:
        RequestRefused: the caller is not a reviewer, the body is wrong, there is no such feedback,
            or another decision was stored before.
    """
    check_reviewer(request)
    # The route has no query parameters, and this refuses any that were sent.
    parameters(request)
    check_size(request.body)
    body = json_object(request.body, EXPECTED)
    if unknown := [name for name in body if name not in ("decision", "objects")]:
        raise body_invalid(f"the body has the unknown field {shown(unknown[0])}", EXPECTED)
    decision = body.get("decision")
    if not isinstance(decision, str) or decision not in DECISIONS:
        raise RequestRefused(f"decision is neither accept nor reject: expected {EXPECTED}", code="decision_invalid")
    # This reads the row that the path names. The classes of corrected objects are indexes into its `labels`.
    row = found_feedback(store, request)
    objects = checked_objects(body["objects"], row.labels) if "objects" in body else None
    try:
        decided = store.review(
            row.task,
            row.id,
            DECISIONS[decision],
            objects=objects,
            reviewed_at=now().isoformat(timespec="seconds"),
        )
    except FeedbackReviewed as error:
        # The store's error becomes a refusal, with a code that the API's callers can test for.
        raise RequestRefused(str(error), code="already_reviewed") from error
    reply = FeedbackReceipt(id=decided.id, task=decided.task, status=decided.status)
    return Response(200, reply, {"Cache-Control": NO_STORE})
