"""Route GET /runs: `edgetrain.server.api.runs.list_runs`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.runs.list_runs import list_runs

stores = Stores()
handler = serve_route(partial(list_runs, stores.watched_runs, stores.watched_rounds))
