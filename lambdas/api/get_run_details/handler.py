"""Route GET /runs/{run}/details: `edgetrain.server.api.runs.get_run_details`."""

import time
from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.runs.get_run_details import RunCosts, get_run_details

stores = Stores()
handler = serve_route(partial(get_run_details, stores, stores.runs, RunCosts(stores), time.time))
