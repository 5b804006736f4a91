"""Route POST /runs: `edgetrain.api.launch_run`."""

from functools import partial

from edgetrain.api.launch_run import launch_run
from edgetrain.lambda_entry.route_entry import run_access, serve_route

handler = serve_route(partial(launch_run, run_access()))
