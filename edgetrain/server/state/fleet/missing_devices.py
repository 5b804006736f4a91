"""Find and name the devices that have not come to a round (ADR 19).

A `CheckIn` is the row of a client that asks for work, and an `OpenRound` is the row of the round. A *seat* is a place
in a round, which a client takes with its ticket. A ticket is *lost* if it is unanswered, and was handed back or has had
no recent heartbeat.
"""

from collections.abc import Collection, Sequence
from itertools import islice
from typing import Final

from edgetrain import limits
from edgetrain.contracts import CheckIn, OpenRound
from edgetrain.federated.invitations import is_lost
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.tickets import TicketStore

#: The most names of missing devices in a round's records.
MAX_NAMED: Final = 20


def read_awaited_clients(store: TicketStore, row: OpenRound, among: Collection[str] | None) -> list[CheckIn]:
    """Return the clients that a round may wait for: those that have asked for the task's work, and are `among` these.

    With None for `among`, all count. In a large fleet the list is empty, because other clients take the seat of an
    absent one.
    """
    clients = [*islice(store.all_checked_in(row.task), limits.MAX_AWAITED_CLIENTS + 1)]
    if len(clients) > limits.MAX_AWAITED_CLIENTS:
        return []
    return [check_in for check_in in clients if among is None or check_in.client in among]


def find_missing(store: TicketStore, row: OpenRound, now: float, among: Collection[str] | None) -> list[CheckIn]:
    """Return the devices that have neither answered a round nor declined it, and are not working on it.

    `among`, unless it is None, are the only devices that the round has asked.
    """
    tickets = (one for one in store.tickets(row.run_id, row.round) if one.is_evaluation == row.is_evaluation)
    came = {ticket.client for ticket in tickets if not is_lost(ticket, now)}
    return [
        one
        for one in read_awaited_clients(store, row, among)
        if one.kind == "device"
        and one.client not in came
        and row.run_id not in one.declines
        and one.may_join(row.run_id, row.round, row.device_rounds)
    ]


def name_missing(devices: DeviceStore | None, missing: Sequence[CheckIn]) -> tuple[str, ...]:
    """Return up to `MAX_NAMED` names of these devices, sorted and without revoked ones; none without a device store."""
    rows = [] if devices is None or not missing else devices.devices_by_id(device.client for device in missing)
    return tuple(sorted(device.name for device in rows if device.revoked_at is None)[:MAX_NAMED])
