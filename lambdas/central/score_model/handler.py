"""State ScoreModel: `edgetrain.server.central.score_model`."""

from functools import partial

from edgetrain.contracts import TrainingRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.central.score_model import score_model

handler = serve_state(TrainingRequest, partial(score_model, round_stores()))
