"""State FailTraining: `edgetrain.central_steps.ending`."""

from functools import partial

from edgetrain.central_steps.ending import fail_training
from edgetrain.contracts import FailTrainingRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state

handler = serve_state(FailTrainingRequest, partial(fail_training, round_stores()))
