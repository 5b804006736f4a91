"""Route POST /device/site/leave: `edgetrain.server.api.devices.remove_site`."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.remove_site import remove_site

stores = Stores()
handler = serve_route(partial(remove_site, stores.sites, stores.devices, stores.waiting, partial(datetime.now, UTC)))
