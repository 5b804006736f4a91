"""State FailTraining: `edgetrain.server.central.ending`."""

from functools import partial

from edgetrain.contracts import FailTrainingRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.central.ending import fail_training

handler = serve_state(FailTrainingRequest, partial(fail_training, round_stores()))
