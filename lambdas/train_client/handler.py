"""State TrainClient: `edgetrain.rounds.train_client`."""

from functools import partial

from edgetrain.contracts import TrainClientRequest
from edgetrain.lambda_entry.state_entry import AssumedClients, serve_state
from edgetrain.rounds.train_client import ProgramCache, train_client

handler = serve_state(TrainClientRequest, partial(train_client, AssumedClients(), ProgramCache()))
