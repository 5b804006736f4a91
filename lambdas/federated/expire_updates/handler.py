"""The scheduled function ExpireUpdates: `edgetrain.server.rounds.expire_updates`."""

from functools import partial

from edgetrain.contracts import ExpireUpdatesRequest
from edgetrain.deployment.handlers.state_entry import runs_and_state_table, serve_state
from edgetrain.server.rounds.expire_updates import expire_updates

handler = serve_state(ExpireUpdatesRequest, partial(expire_updates, *runs_and_state_table()))
