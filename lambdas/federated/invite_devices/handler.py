"""State InviteDevices: `edgetrain.server.rounds.invite_devices`."""

from functools import partial

from edgetrain.contracts import InviteDevicesRequest
from edgetrain.deployment.handlers.state_entry import round_stores, serve_state, waiting_tasks
from edgetrain.deployment.handlers.waking import wake_sites
from edgetrain.server.rounds.invite_devices import invite_devices

handler = serve_state(InviteDevicesRequest, partial(invite_devices, round_stores(), waiting_tasks(), wake=wake_sites()))
