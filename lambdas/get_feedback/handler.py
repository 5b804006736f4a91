"""Route GET /feedback/{task}/{id}: `edgetrain.api.get_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.api.get_feedback import get_feedback
from edgetrain.lambda_entry.route_entry import feedback, serve_route

handler = serve_route(partial(get_feedback, feedback(), partial(datetime.now, UTC)))
