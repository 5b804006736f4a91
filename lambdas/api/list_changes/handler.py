"""Route GET /changes: `edgetrain.server.api.changes.list_changes`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.changes.list_changes import list_changes

stores = Stores()
handler = serve_route(partial(list_changes, stores.changes))
