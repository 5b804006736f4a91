"""List the devices and browsers that take part in rounds, and lift their suspensions.

The methods `clients` and `restore` in `sdk/fleet/public.py` call this; the first is behind `edgetrain devices clients`.

Two stores in the state table are joined here. `DeviceStore` has a row for each enrolled device, and none for browsers.
`TicketStore` has a *check-in* row for each task and each client that has asked for work on that task.

A client can be suspended in two ways. An operator suspends a device for all tasks, which sets `suspended_at` in the
device's row. Refused updates suspend a client automatically for one task, which sets `set_aside_at` in its check-in.
"""

from collections.abc import Iterable
from datetime import UTC, datetime

from edgetrain.contracts.seen import SeenDevice
from edgetrain.documents.fleet import ClientDocument, ClientsDocument, RestoredDocument
from edgetrain.errors import DeviceNotFound, UsageError
from edgetrain.ids import is_id
from edgetrain.operating.fleet.devices import find_devices
from edgetrain.operating.fleet.whole_fleets import refuse_fleet
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.suspensions import restore_client
from edgetrain.server.state.fleet.tickets import TicketStore


def list_clients(tickets: TicketStore, devices: DeviceStore, tasks: Iterable[str]) -> ClientsDocument:
    """List the clients that have asked for work on these tasks, sorted by task and then by client."""
    enrolled = devices.devices()
    names = {row.device: row.name for row in enrolled}
    suspensions = {row.device: row.suspended_at for row in enrolled}
    return ClientsDocument(
        clients=tuple(
            ClientDocument(
                client=row.client,
                name=names.get(row.client),
                kind=row.kind,
                task=task,
                examples=row.availability.examples,
                seen_at=datetime.fromtimestamp(row.seen_at, UTC).isoformat(timespec="seconds"),
                counted=row.counted,
                refused=row.refused,
                reason=row.reason,
                set_aside_at=row.set_aside_at,
                suspended_at=suspensions.get(row.client),
            )
            for task in sorted(tasks)
            for row in sorted(tickets.all_checked_in(task), key=lambda row: row.client)
        )
    )


def restore(tickets: TicketStore, devices: DeviceStore, tasks: Iterable[str], named: str) -> RestoredDocument:
    """Lift the suspensions of the client whose id or device name is `named`.

    An operator's suspension is lifted for all tasks. An automatic one is lifted in each of `tasks`, where the count of
    refused updates is reset too. If several devices match, all are restored, and the result names the first.

    Raises:
        DeviceNotFound: these tasks have no client with this id or name.
        UsageError: the client is not suspended.
    """
    tasks = sorted(tasks)
    enrolled = find_devices(devices, named)
    has_asked_for_work = is_id(named) and any(tickets.checked_in(task, named) for task in tasks)
    clients = [row.device for row in enrolled]
    if not clients and has_asked_for_work:  # a browser, which is not enrolled
        clients = [named]
    if not clients:
        # This raises a more helpful error if the name is a fleet's.
        refuse_fleet(devices, named)
        raise DeviceNotFound(f"no client is named {named!r}: `edgetrain devices clients` lists all clients")
    note(**({"device": enrolled[0].device, "name": enrolled[0].name} if enrolled else {"client": named}))
    # Suspending with None lifts an operator's suspension. `restore_client` lifts the automatic ones, and returns the
    # tasks in which there was one.
    suspended = [row for row in enrolled if row.suspended_at is not None]
    by_operator = [devices.suspend(row.device, None, SeenDevice.of(row)).device for row in suspended]
    lifted = {client: restore_client(tickets, tasks, client) for client in clients}
    if by_operator:
        return RestoredDocument(client=by_operator[0], tasks=tuple(tasks))
    for client, in_tasks in lifted.items():
        if in_tasks:
            return RestoredDocument(client=client, tasks=in_tasks)
    raise UsageError(f"{named} is not suspended: expected a suspended client (`edgetrain devices clients`)")
