"""Route GET /runs/{run}: `edgetrain.api.get_run`."""

from functools import partial

from edgetrain.api.get_run import get_run
from edgetrain.lambda_entry.route_entry import runs, serve_route, watched_rounds

handler = serve_route(partial(get_run, runs(), watched_rounds()))
