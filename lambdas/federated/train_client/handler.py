"""State TrainClient: `edgetrain.server.rounds.train_client`."""

from functools import partial

from edgetrain.contracts import TrainClientRequest
from edgetrain.deployment.handlers.state_entry import AssumedClients, serve_state
from edgetrain.server.rounds.train_client import ProgramCache, train_client

handler = serve_state(TrainClientRequest, partial(train_client, AssumedClients(), ProgramCache()))
