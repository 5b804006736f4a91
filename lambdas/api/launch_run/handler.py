"""Route POST /runs: `edgetrain.server.api.runs.launch_run`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.runs.launch_run import launch_run

stores = Stores()
handler = serve_route(partial(launch_run, stores))
