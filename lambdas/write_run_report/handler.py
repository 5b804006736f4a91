"""Route POST /runs/{run}/report: `edgetrain.api.runs.write_run_report`."""

import time
from functools import partial

from edgetrain import limits
from edgetrain.api.deadline import Deadline
from edgetrain.api.runs.write_run_report import write_run_report
from edgetrain.lambda_entry.route_entry import serve_route
from edgetrain.lambda_entry.stores import Stores

stores, deadline = Stores(), Deadline(limits.DETECTION_SECONDS)
handler = serve_route(partial(write_run_report, stores, stores.watched_runs, stores.runs, deadline, time.time))
