"""Routes GET /device/site/work and GET /device/site/program: `edgetrain.server.api.devices.get_site_work`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.get_site_work import get_site_program, get_site_work

stores = Stores()
handler = serve_routes(
    GetSiteWork=partial(get_site_work, stores.rounds, stores.sites),
    GetSiteProgram=partial(get_site_program, stores.models),
)
