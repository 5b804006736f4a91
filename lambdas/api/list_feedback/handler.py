"""Route GET /feedback/{task}: `edgetrain.server.api.images.list_feedback`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.images.list_feedback import list_feedback

stores = Stores()
handler = serve_route(partial(list_feedback, stores.feedback))
