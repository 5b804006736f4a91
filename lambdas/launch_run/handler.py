"""Route POST /runs: `edgetrain.api.launch_run`."""

from functools import partial

from edgetrain.api.launch_run import launch_run
from edgetrain.lambda_entry.route_entry import played_runs, serve_route

handler = serve_route(partial(launch_run, played_runs()))
