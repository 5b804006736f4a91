"""State AggregateTile: `edgetrain.rounds.aggregate_tile`."""

from functools import partial

from edgetrain.contracts import AggregateTileRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.rounds.aggregate_tile import aggregate_tile

handler = serve_state(AggregateTileRequest, partial(aggregate_tile, round_stores()))
