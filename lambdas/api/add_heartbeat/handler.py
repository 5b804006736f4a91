"""Route POST /rounds/{id}/heartbeat: `edgetrain.server.api.rounds.add_heartbeat`."""

from functools import partial

from edgetrain.deployment.handlers.route_entry import serve_route
from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.api.rounds.add_heartbeat import add_heartbeat

stores = Stores()
handler = serve_route(partial(add_heartbeat, stores.rounds))
