"""Route POST /rounds/{id}/heartbeat: `edgetrain.api.add_heartbeat`."""

from functools import partial

from edgetrain.api.add_heartbeat import add_heartbeat
from edgetrain.lambda_entry.route_entry import rounds, serve_route

handler = serve_route(partial(add_heartbeat, rounds()))
