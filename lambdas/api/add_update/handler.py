"""Routes POST /rounds/{id}/updates and POST /device/rounds/{id}/evaluation: `edgetrain.server.api.rounds`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_routes
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.rounds.add_evaluation import add_evaluation
from edgetrain.server.api.rounds.add_update import add_update

stores = Stores()
handler = serve_routes(
    AddUpdate=partial(add_update, stores.rounds, stores.devices),
    AddEvaluation=partial(add_evaluation, stores.rounds, stores.devices),
)
