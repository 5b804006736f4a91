"""Routes with which people send images for training, and reviewers accept or reject them."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.images.get_feedback import get_feedback
from edgetrain.server.api.images.list_feedback import list_feedback
from edgetrain.server.api.images.review_feedback import review_feedback
from edgetrain.server.api.images.send_feedback import send_feedback

stores = Stores()
now = partial(datetime.now, UTC)
handler = serve_routes(
    SendFeedback=partial(send_feedback, stores.feedback, stores.catalogue, now),
    ListFeedback=partial(list_feedback, stores.feedback),
    GetFeedback=partial(get_feedback, stores.feedback, now),
    ReviewFeedback=partial(review_feedback, stores.feedback, now),
)
