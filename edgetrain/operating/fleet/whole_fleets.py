"""Suspend, restore or revoke all devices of a fleet.

A fleet is the set of devices that have enrolled with a shared code (`Devices.enrol` with `count`). The server's
functions change one page of its devices at a time, and this module calls them for all pages.

A suspension keeps a device from training and from sending images until it is restored. Revoking withdraws its key. Both
also cancel the fleet's code, so that no further device can join with it.
"""

from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial

from edgetrain import limits
from edgetrain.common.text.option_words import option
from edgetrain.documents.fleet import RestoredDocument, RevokedDocument
from edgetrain.errors import DeviceNotFound
from edgetrain.ids import is_id
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.fleet.whole_fleets import ChangedPage, restore_page, revoke_page, suspend_page


def suspend_fleet(devices: DeviceStore, fleet: str, now: datetime) -> None:
    """Suspend a fleet's devices, and cancel its code. Raises `DeviceNotFound` if it has no enrolled device."""
    _change_all(devices, fleet, partial(suspend_page, devices, fleet, now.timestamp()))


def revoke_fleet(devices: DeviceStore, fleet: str, now: datetime) -> RevokedDocument:
    """Revoke a fleet's devices, and cancel its code. Raises `DeviceNotFound` if it has neither."""
    at = now.timestamp()
    revoke = partial(revoke_page, devices, fleet, at)
    # Sites' invitations are stored with the devices' codes, and `is_site=False` leaves them out.
    has_code = is_id(fleet) and devices.codes.has_unused(fleet, at, is_site=False)
    # A fleet without any device can still have a code to cancel, so it is not refused then.
    return RevokedDocument(devices=_walk(revoke) if has_code else _change_all(devices, fleet, revoke), fleet=fleet)


def restore_fleet(tickets: TicketStore, devices: DeviceStore, tasks: Sequence[str], fleet: str) -> RestoredDocument:
    """Lift the suspensions of a fleet's devices. Raises `DeviceNotFound` if it has no enrolled device.

    These are an operator's suspensions, and those that followed refused updates in the `tasks`, which `tickets` stores.
    """
    _change_all(devices, fleet, partial(restore_page, devices, tickets, tasks, fleet))
    # The document is that for a single client, with the fleet's name in place of the client's id.
    return RestoredDocument(client=fleet, tasks=tuple(sorted(tasks)))


def is_fleet(devices: DeviceStore, name: str) -> bool:
    """Return whether a device that is not revoked has enrolled with a code of this fleet."""
    after = None
    # The condition never changes: it only skips the search for a name that cannot be part of a key.
    while is_id(name):
        rows, after = devices.names.page_of_fleet(name, limit=limits.FLEET_CHANGED_DEVICES, after=after)
        if any(row.revoked_at is None for row in rows):
            return True
        if after is None:
            break
    return False


def refuse_fleet(devices: DeviceStore, name: str) -> None:
    """Raise `DeviceNotFound` with advice, if a name that should be a device's is a fleet's."""
    if is_fleet(devices, name):
        raise DeviceNotFound(
            f"{name} is a fleet, not a device: name one of its devices. "
            f"To suspend, restore or revoke all, add `{option('fleet')}`"
        )


def _change_all(devices: DeviceStore, fleet: str, change: Callable[[str | None], ChangedPage]) -> tuple[str, ...]:
    """Do the same as `_walk`, but raise `DeviceNotFound` if the fleet has no enrolled device."""
    if not is_fleet(devices, fleet):
        raise DeviceNotFound(
            f"no enrolled device belongs to a fleet named {fleet!r}: `edgetrain devices list` lists all devices"
        )
    return _walk(change)


def _walk(change: Callable[[str | None], ChangedPage]) -> tuple[str, ...]:
    """Change all pages, and return the ids of their devices, except those that were revoked before."""
    # `change` gets the `next` of the previous page, or None for the first one.
    pages = [change(None)]
    while pages[-1].next is not None:
        pages.append(change(pages[-1].next))
    return tuple(device for page in pages for device in page.devices)
