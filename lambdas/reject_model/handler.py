"""State RejectModel: `edgetrain.central_steps.ending`."""

from functools import partial

from edgetrain.central_steps.ending import reject_model
from edgetrain.contracts import RejectModelRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state

handler = serve_state(RejectModelRequest, partial(reject_model, round_stores()))
