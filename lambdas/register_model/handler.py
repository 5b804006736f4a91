"""State RegisterModel: `edgetrain.central_steps.register_model`."""

from functools import partial

from edgetrain.central_steps.register_model import register_model
from edgetrain.contracts import TrainingRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state

handler = serve_state(TrainingRequest, partial(register_model, round_stores()))
