"""Lists the devices and browsers that take part in rounds, and lifts suspensions."""

from collections.abc import Iterable
from datetime import UTC, datetime

from edgetrain.contracts import CheckIn
from edgetrain.errors import DeviceNotFound, UsageError
from edgetrain.sdk.device_documents import ClientDocument, ClientsDocument, RestoredDocument
from edgetrain.stores.devices import DeviceStore
from edgetrain.stores.tickets import TicketStore


def list_clients(tickets: TicketStore, devices: DeviceStore, tasks: Iterable[str]) -> ClientsDocument:
    """List all clients that have ever asked for work for these tasks, by task and client."""
    names = {row.device: row.name for row in devices.devices()}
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
            )
            for task in sorted(tasks)
            for row in sorted(tickets.all_checked_in(task), key=lambda row: row.client)
        )
    )


def restore(tickets: TicketStore, devices: DeviceStore, tasks: Iterable[str], named: str) -> RestoredDocument:
    """Lift the suspension of a client, by its id or its device's name, and reset its count of refused updates.

    Raises:
        DeviceNotFound: these tasks have no client with this id or name.
        UsageError: the client is not suspended.
    """
    rows = [client for client in list_clients(tickets, devices, tasks).clients if named in {client.client, client.name}]
    if not rows:
        raise DeviceNotFound(f"no client is named {named!r}: `edgetrain devices clients` lists all clients")
    suspended = [row for row in rows if row.set_aside_at is not None]
    if not suspended:
        raise UsageError(f"{named} is not suspended: expected a suspended client (`edgetrain devices clients`)")
    for row in suspended:
        tickets.check_in(row.task, row.client, _taken_back)
    return RestoredDocument(client=suspended[0].client, tasks=tuple(row.task for row in suspended))


def _taken_back(row: CheckIn | None) -> CheckIn:
    assert row is not None, "rows of the registry are never deleted"  # noqa: S101
    return row.model_copy(update={"set_aside_at": None, "refused": 0, "reason": None})
