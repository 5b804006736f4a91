"""State ScoreModel: `edgetrain.central_steps.score_model`."""

from functools import partial

from edgetrain.central_steps.score_model import score_model
from edgetrain.contracts import TrainingRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state

handler = serve_state(TrainingRequest, partial(score_model, round_stores()))
