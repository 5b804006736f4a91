"""State SelectClients: `edgetrain.server.rounds.select_clients`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.select_clients import select_clients

handler = serve_state(RoundRequest, partial(select_clients, round_stores()))
