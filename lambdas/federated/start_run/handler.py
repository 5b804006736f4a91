"""State StartRun: `edgetrain.server.rounds.start_run`."""

from functools import partial

from edgetrain.contracts import StartRunRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.start_run import start_run

handler = serve_state(StartRunRequest, partial(start_run, round_stores()))
