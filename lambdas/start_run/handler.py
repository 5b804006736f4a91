"""State StartRun: `edgetrain.rounds.start_run`."""

from functools import partial

from edgetrain.contracts import StartRunRequest
from edgetrain.lambda_entry.state_entry import round_stores, serve_state
from edgetrain.rounds.start_run import start_run

handler = serve_state(StartRunRequest, partial(start_run, round_stores()))
