"""State StartTraining: `edgetrain.central_steps.start_training`."""

from functools import partial

from edgetrain.central_steps.start_training import start_training
from edgetrain.contracts import StartTrainingRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.lambda_entry.training_entry import accepted_feedback, platform

handler = serve_state(StartTrainingRequest, partial(start_training, round_stores(), accepted_feedback(), platform()))
