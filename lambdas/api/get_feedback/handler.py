"""Route GET /feedback/{task}/{id}: `edgetrain.server.api.images.get_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.images.get_feedback import get_feedback

stores = Stores()
handler = serve_route(partial(get_feedback, stores.feedback, partial(datetime.now, UTC)))
