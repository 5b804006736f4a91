"""Routes GET /devices and GET /sites: `edgetrain.server.api.fleet.list_fleet`."""

import time
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.fleet.list_fleet import list_devices, list_sites
from edgetrain.server.api.fleet.members import Fleet

stores = Stores()
FLEET = Fleet(stores.devices, stores.sites, stores.models, time.time)
handler = serve_routes(ListDevices=partial(list_devices, FLEET), ListSites=partial(list_sites, FLEET))
