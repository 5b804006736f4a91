"""Route GET /tasks/next: `edgetrain.server.api.rounds.get_next_task`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.rounds.get_next_task import get_next_task

stores = Stores()
handler = serve_route(partial(get_next_task, stores.rounds))
