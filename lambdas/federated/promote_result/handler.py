"""State PromoteResult: `edgetrain.server.rounds.promote_result`."""

from functools import partial

from edgetrain.contracts import PromoteResultRequest
from edgetrain.deployment.handlers.state_entry import promotions, round_stores, serve_state
from edgetrain.server.rounds.promote_result import promote_result

handler = serve_state(PromoteResultRequest, partial(promote_result, round_stores(), promotions()))
