"""State AggregateTile: `edgetrain.server.rounds.aggregate_tile`."""

from functools import partial

from edgetrain.contracts import AggregateTileRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.aggregate_tile import aggregate_tile

handler = serve_state(AggregateTileRequest, partial(aggregate_tile, round_stores()))
