"""State RejectModel: `edgetrain.server.central.ending`."""

from functools import partial

from edgetrain.contracts import RejectModelRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.central.ending import reject_model

handler = serve_state(RejectModelRequest, partial(reject_model, round_stores()))
