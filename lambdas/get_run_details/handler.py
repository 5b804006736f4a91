"""Route GET /runs/{run}/details: `edgetrain.api.get_run_details`."""

import time
from functools import partial

from edgetrain.api.get_run_details import RunCosts, get_run_details
from edgetrain.lambda_entry.console_entry import record_stores
from edgetrain.lambda_entry.route_entry import serve_route

STORES = record_stores()
handler = serve_route(partial(get_run_details, STORES, STORES.runs, RunCosts(STORES), time.time))
