"""State ReservePrivacy: `edgetrain.server.rounds.reserve_privacy`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.deployment.handlers.state_entry import NoiseSeeds, describe_executions, round_stores, serve_state
from edgetrain.server.rounds.reserve_privacy import reserve_privacy

handler = serve_state(
    RoundRequest, partial(reserve_privacy, round_stores(), seeds=NoiseSeeds(), describe=describe_executions())
)
