"""InviteDevices: let devices and browsers join the round, or wake sites. The state machine waits for their updates."""

import time

from edgetrain.contracts import InviteDevicesRequest
from edgetrain.server.rounds.participants import get_awaited_participants
from edgetrain.server.rounds.shared import Clock, RoundStores
from edgetrain.server.state.fleet.sites import Wake
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.waiting import WaitingTasks


def invite_devices(
    stores: RoundStores,
    waiting: WaitingTasks,
    request: InviteDevicesRequest,
    *,
    clock: Clock = time.time,
    wake: Wake | None = None,
) -> dict[str, int]:
    """Open the round, or reopen it for the execution that resumes the run.

    If the round needs no more devices, the waiting task is completed at once. Returns the number of available clients.
    """
    run = read_run_record(stores.runs, request.run_id)
    invited = get_awaited_participants(run).invite(stores, request, clock(), wake)
    if invited.is_done:
        waiting.succeed(request.task_token)
    return {"available": invited.available}
