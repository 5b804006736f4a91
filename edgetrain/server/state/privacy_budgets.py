"""Read what a privacy budget's charges depend on: the runs in progress, and the rounds that devices took part in.

A task's budget has a *share* for each private run that has used its data. While a run is in progress, its share
*reserves* room for all its rounds. A device is charged only for the rounds that it took part in, and the budget's spent
epsilon is that of the busiest device.
"""

from collections.abc import Callable
from itertools import islice

from edgetrain import limits
from edgetrain.contracts import PrivacyBudget
from edgetrain.contracts.tickets import DeviceRounds
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import find_row
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.executions import Execution

Describe = Callable[[str], Execution | None]


def running_runs(state_table: StateTable, budget: PrivacyBudget, describe: Describe | None) -> set[str]:
    """Return the runs that have reserved rounds and are in progress.

    A stopped execution cannot update its run's row. Only `describe`, which looks an execution up by its ARN, shows
    that. Without it, the row is believed.
    """

    def is_running(run_id: str) -> bool:
        row = find_row(state_table, run_id)
        if row is None or row.status != "RUNNING":
            return False
        return describe is None or getattr(describe(row.execution_arn), "status", None) == "RUNNING"

    return {share.run_id for share in budget.runs if share.reserved is not None and is_running(share.run_id)}


def charged_devices(tickets: TicketStore, budget: PrivacyBudget) -> list[DeviceRounds]:
    """Return, for each of a task's devices and browsers, its number of private rounds by the id of the run.

    Reading a large fleet would be too slow. For that, the result comes from an index (`fleet/private_rounds.py`), which
    has only the devices that may be the busiest, and may overstate their rounds.
    """
    if not any(share.has_devices for share in budget.runs):
        return []
    # A client has a check-in once it has asked for work. One more than the limit shows that the fleet is large.
    clients = [*islice(tickets.all_checked_in(budget.task), limits.SAMPLED_DEVICES + 1)]
    if len(clients) > limits.SAMPLED_DEVICES:
        return tickets.private_rounds.read(budget.task)
    return [client.rounds_by_run for client in clients if client.private_rounds]
