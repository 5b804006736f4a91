"""State StartTraining: `edgetrain.server.central.start_training`."""

from functools import partial

from edgetrain.contracts import StartTrainingRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.deployment.handlers.training_entry import accepted_feedback, platform
from edgetrain.server.central.start_training import start_training

handler = serve_state(StartTrainingRequest, partial(start_training, round_stores(), accepted_feedback(), platform()))
