"""Route POST /runs/{run}/report: `edgetrain.server.api.runs.write_run_report`."""

import time
from functools import partial

from edgetrain import limits
from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.deadline import Deadline
from edgetrain.server.api.runs.write_run_report import write_run_report

stores = Stores()
deadline = Deadline(limits.DETECTION_SECONDS)
handler = serve_route(partial(write_run_report, stores, stores.watched_runs, stores.runs, deadline, time.time))
