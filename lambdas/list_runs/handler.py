"""Route GET /runs: `edgetrain.api.list_runs`."""

from functools import partial

from edgetrain.api.list_runs import list_runs
from edgetrain.lambda_entry.route_entry import runs, serve_route, watched_rounds

handler = serve_route(partial(list_runs, runs(), watched_rounds()))
