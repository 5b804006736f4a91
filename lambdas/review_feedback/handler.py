"""Route POST /feedback/{task}/{id}/review: `edgetrain.api.review_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.review_feedback import review_feedback
from edgetrain.lambda_entry.route_entry import feedback, serve_route

handler = serve_route(partial(review_feedback, feedback(), partial(datetime.now, UTC)))
