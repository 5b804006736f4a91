"""State SealRound: `edgetrain.server.rounds.seal_round`."""

from functools import partial

from edgetrain.contracts import SealRoundRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.seal_round import seal_round

handler = serve_state(SealRoundRequest, partial(seal_round, round_stores()))
