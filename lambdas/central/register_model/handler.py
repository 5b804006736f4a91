"""State RegisterModel: `edgetrain.server.central.register_model`."""

from functools import partial

from edgetrain.contracts import TrainingRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.central.register_model import register_model

handler = serve_state(TrainingRequest, partial(register_model, round_stores()))
