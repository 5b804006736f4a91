"""Route GET /device/site/work: `edgetrain.server.api.devices.get_site_work`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.get_site_work import get_site_work

stores = Stores()
handler = serve_route(partial(get_site_work, stores.rounds, stores.sites))
