"""Route POST /runs/{run}/stop: `edgetrain.server.api.runs.stop_run`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.runs.stop_run import stop_run

stores = Stores()
handler = serve_route(partial(stop_run, stores.watched_runs))
