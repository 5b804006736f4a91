"""Route POST /device/site/declaration: `edgetrain.server.api.devices.declare_site`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.declare_site import declare_site

stores = Stores()
handler = serve_route(partial(declare_site, stores.sites, stores.devices))
