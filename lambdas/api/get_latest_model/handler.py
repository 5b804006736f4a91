"""Route GET /models/{task}/latest: `edgetrain.server.api.models.get_latest_model`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.models.get_latest_model import get_latest_model

stores = Stores()
handler = serve_route(partial(get_latest_model, stores.catalogue))
