"""Route GET /trainings: `edgetrain.server.api.trainings.list_trainings`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.trainings.list_trainings import Trainings, list_trainings

stores = Stores()
handler = serve_route(partial(list_trainings, Trainings(stores.runs, stores.describe_execution)))
