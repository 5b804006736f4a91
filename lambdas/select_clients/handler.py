"""State SelectClients: `edgetrain.rounds.select_clients`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.rounds.select_clients import select_clients

handler = serve_state(RoundRequest, partial(select_clients, round_stores()))
