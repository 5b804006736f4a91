"""Route POST /device/site/answers: `edgetrain.server.api.devices.add_site_answer`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.add_site_answer import add_site_answer

stores = Stores()
handler = serve_route(partial(add_site_answer, stores.rounds, stores.sites, stores.devices))
