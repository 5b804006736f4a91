"""Route POST /feedback: `edgetrain.server.api.images.send_feedback`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.images.send_feedback import send_feedback

stores = Stores()
handler = serve_route(partial(send_feedback, stores.feedback, stores.catalogue, partial(datetime.now, UTC)))
