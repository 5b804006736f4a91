"""State EvaluateModel: `edgetrain.server.rounds.evaluate_model`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.deployment.handlers.state_entry import AssumedClients, round_stores, serve_state
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.train_client import ProgramCache

handler = serve_state(RoundRequest, partial(evaluate_model, round_stores(), AssumedClients(), ProgramCache()))
