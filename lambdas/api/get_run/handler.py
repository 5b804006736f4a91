"""Routes GET /runs/{run} and GET /rounds/{id}/outcome, which read the same records and rows."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.rounds.get_outcome import ClosedRounds, get_outcome
from edgetrain.server.api.runs.get_run import get_run

stores = Stores()
handler = serve_routes(
    GetRun=partial(get_run, stores.watched_runs, stores.watched_rounds),
    GetOutcome=partial(get_outcome, stores.tickets, stores.watched_runs, ClosedRounds(stores.runs)),
)
