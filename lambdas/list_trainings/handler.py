"""Route GET /trainings: `edgetrain.api.trainings.list_trainings`."""

from functools import partial

from edgetrain.api.trainings.list_trainings import Trainings, list_trainings
from edgetrain.lambda_entry.route_entry import serve_route
from edgetrain.lambda_entry.stores import Stores

stores = Stores()
handler = serve_route(partial(list_trainings, Trainings(stores.runs, stores.describe_execution)))
