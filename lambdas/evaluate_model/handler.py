"""State EvaluateModel: `edgetrain.rounds.evaluate_model`."""

from functools import partial

from edgetrain.contracts import RoundRequest
from edgetrain.lambda_entry.state_entry import AssumedClients, round_stores, serve_state
from edgetrain.rounds.evaluate_model import evaluate_model
from edgetrain.rounds.train_client import ProgramCache

handler = serve_state(RoundRequest, partial(evaluate_model, round_stores(), AssumedClients(), ProgramCache()))
