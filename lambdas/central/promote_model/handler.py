"""State PromoteModel: `edgetrain.server.central.promote_model`."""

from functools import partial

from edgetrain.contracts import PromoteModelRequest
from edgetrain.deployment.handlers.state_entry import endpoints, promotions, round_stores, serve_state
from edgetrain.server.central.promote_model import promote_model

handler = serve_state(PromoteModelRequest, partial(promote_model, round_stores(), promotions(), endpoints()))
