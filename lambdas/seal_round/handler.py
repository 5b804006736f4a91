"""State SealRound: `edgetrain.rounds.seal_round`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.rounds.seal_round import seal_round

handler = serve_state(RoundRequest, partial(seal_round, round_stores()))
