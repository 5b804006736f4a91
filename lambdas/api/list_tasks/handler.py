"""Route GET /tasks: `edgetrain.server.api.runs.list_tasks`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.runs.list_tasks import list_tasks

stores = Stores()
handler = serve_route(partial(list_tasks, stores.models))
