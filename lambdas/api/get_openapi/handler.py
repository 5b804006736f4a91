"""Route GET /openapi.json: `edgetrain.server.api.openapi`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.openapi import get_openapi

stores = Stores()
handler = serve_route(partial(get_openapi, stores.variable("SIGN_IN_URL")))
