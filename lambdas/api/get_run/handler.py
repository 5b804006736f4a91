"""Route GET /runs/{run}: `edgetrain.server.api.runs.get_run`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.runs.get_run import get_run

stores = Stores()
handler = serve_route(partial(get_run, stores.watched_runs, stores.watched_rounds))
