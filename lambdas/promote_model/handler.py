"""State PromoteModel: `edgetrain.central_steps.promote_model`."""

from functools import partial

from edgetrain.central_steps.promote_model import promote_model
from edgetrain.contracts import PromoteModelRequest
from edgetrain.lambda_entry.state_entry import endpoints, promotions, round_stores, serve_state

handler = serve_state(PromoteModelRequest, partial(promote_model, round_stores(), promotions(), endpoints()))
