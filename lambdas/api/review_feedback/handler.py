"""Route POST /feedback/{task}/{id}/review: `edgetrain.server.api.images.review_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.images.review_feedback import review_feedback

stores = Stores()
handler = serve_route(partial(review_feedback, stores.feedback, partial(datetime.now, UTC)))
