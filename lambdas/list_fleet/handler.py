"""Routes GET /devices and GET /sites: `edgetrain.api.list_fleet`."""

from functools import partial

from edgetrain.api.list_fleet import list_devices, list_sites
from edgetrain.lambda_entry.console_entry import fleet
from edgetrain.lambda_entry.route_entry import serve_routes

FLEET = fleet()
handler = serve_routes(ListDevices=partial(list_devices, FLEET), ListSites=partial(list_sites, FLEET))
