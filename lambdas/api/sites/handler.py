"""Routes with which sites get their work, answer it, fetch its model, and leave."""

from datetime import UTC, datetime
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.devices.add_site_answer import add_site_answer
from edgetrain.server.api.devices.declare_site import declare_site
from edgetrain.server.api.devices.get_site_model import get_site_model
from edgetrain.server.api.devices.get_site_work import get_site_program, get_site_work
from edgetrain.server.api.devices.remove_site import remove_site

stores = Stores()
handler = serve_routes(
    GetSiteWork=partial(get_site_work, stores.rounds, stores.sites),
    GetSiteProgram=partial(get_site_program, stores.models),
    GetSiteModel=partial(get_site_model, stores.models, stores.runs, stores.state_table, stores.sites),
    AddSiteAnswer=partial(add_site_answer, stores.rounds, stores.sites, stores.devices),
    DeclareSite=partial(declare_site, stores.sites, stores.devices),
    RemoveSite=partial(remove_site, stores.sites, stores.devices, stores.waiting, partial(datetime.now, UTC)),
)
