"""State CloseRound: `edgetrain.server.rounds.close_round`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.deployment.handlers.state_entry import NoiseSeeds, round_stores, serve_state
from edgetrain.server.rounds.close_round import close_round

handler = serve_state(RoundRequest, partial(close_round, round_stores(), seeds=NoiseSeeds()))
