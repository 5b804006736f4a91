"""Read what a privacy budget's charges depend on: the runs in progress, and the rounds that devices took part in."""

from collections.abc import Callable

from edgetrain.contracts import CheckIn, PrivacyBudget
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.run_history import find_row
from edgetrain.server.state.state_table import StateTable
from edgetrain.storage.executions import Execution

Describe = Callable[[str], Execution | None]


def running_runs(state_table: StateTable, budget: PrivacyBudget, describe: Describe | None) -> set[str]:
    """Return the runs that have reserved rounds and are in progress. Only `describe` shows that an execution was stopped."""

    def is_running(run_id: str) -> bool:
        row = find_row(state_table, run_id)
        if row is None or row.status != "RUNNING":
            return False
        return describe is None or getattr(describe(row.execution_arn), "status", None) == "RUNNING"

    return {share.run_id for share in budget.runs if share.reserved is not None and is_running(share.run_id)}


def charged_devices(tickets: TicketStore, budget: PrivacyBudget) -> list[CheckIn]:
    """Return the devices and browsers that have taken part in private rounds. The registry is read only if a run had some."""
    if not any(share.clients in ("devices", "both") for share in budget.runs):
        return []
    return [client for client in tickets.all_checked_in(budget.task) if client.private_rounds]
