"""State FailRun: `edgetrain.server.rounds.fail_run`."""

from functools import partial

from edgetrain.contracts import FailRunRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state
from edgetrain.server.rounds.fail_run import fail_run

handler = serve_state(FailRunRequest, partial(fail_run, round_stores()))
