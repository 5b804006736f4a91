"""State RejectModel: `edgetrain.central.ending`."""

from functools import partial

from edgetrain.central.ending import reject_model
from edgetrain.contracts import RejectModelRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state

handler = serve_state(RejectModelRequest, partial(reject_model, round_stores()))
