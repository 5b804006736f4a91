"""Routes with which browsers and devices train in rounds."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.rounds.add_evaluation import add_evaluation
from edgetrain.server.api.rounds.add_heartbeat import add_heartbeat
from edgetrain.server.api.rounds.add_update import add_update
from edgetrain.server.api.rounds.get_next_task import get_next_task
from edgetrain.server.api.rounds.get_outcome import ClosedRounds, get_outcome
from edgetrain.server.api.runs.list_tasks import list_tasks

stores = Stores()
handler = serve_routes(
    ListTasks=partial(list_tasks, stores.models),
    GetNextTask=partial(get_next_task, stores.rounds),
    AddHeartbeat=partial(add_heartbeat, stores.rounds),
    AddUpdate=partial(add_update, stores.rounds, stores.devices),
    AddEvaluation=partial(add_evaluation, stores.rounds, stores.devices),
    GetOutcome=partial(get_outcome, stores.tickets, stores.watched_runs, ClosedRounds(stores.runs)),
)
