"""Suspend, restore or revoke all devices that have enrolled with a fleet's codes, one page at a time.

A *fleet* is a named group of devices, and its *codes* are the secrets with which new devices enrol in it. A suspension
can be lifted, but a revocation cannot. Restoring does not make a cancelled code valid again.

Each call changes one page. `after` is None for the first page, and otherwise the `next` of the previous one. A page may
be empty although more follow. `now` is in seconds since 1970. Each change may be repeated, also after an interruption.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from edgetrain import limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import DeviceRow
from edgetrain.server.state.change_effects import note_fleet_page
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.removals import format_time, revoke_key
from edgetrain.server.state.fleet.suspensions import restore_client
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.storage.rows import WRITES_AT_ONCE


@dataclass(frozen=True)
class ChangedPage:
    """The ids of the `devices` that a call has handled, and the `after` of the `next` page, or None at the end."""

    devices: tuple[str, ...]
    next: str | None


def suspend_page(devices: DeviceStore, fleet: str, now: float, after: str | None) -> ChangedPage:
    """Suspend a page of a fleet's devices, and cancel its code, with which others would join unsuspended."""
    _close(devices, fleet, now, after)
    return _change_page(devices, fleet, after, lambda row: devices.suspend(row.device, format_time(now)))


def revoke_page(devices: DeviceStore, fleet: str, now: float, after: str | None) -> ChangedPage:
    """Revoke a page of a fleet's devices, and cancel its code."""

    def revoke(row: DeviceRow) -> None:
        revoke_key(devices, row, now)
        # This deletes the device from the index of each task's devices. `revoke_key` does the same already.
        devices.task_devices.remove(row.device)

    _close(devices, fleet, now, after)
    return _change_page(devices, fleet, after, revoke)


def restore_page(
    devices: DeviceStore, tickets: TicketStore, tasks: Sequence[str], fleet: str, after: str | None
) -> ChangedPage:
    """Lift the suspensions of a page of a fleet's devices.

    These are the suspensions by an operator, and those that followed refused updates in the `tasks`.
    """

    def restore(row: DeviceRow) -> None:
        restore_client(tickets, tasks, row.device)
        devices.suspend(row.device, None)  # None in place of a time lifts the operator's suspension

    return _change_page(devices, fleet, after, restore)


def _close(devices: DeviceStore, fleet: str, now: float, after: str | None) -> None:
    """Cancel the fleet's codes before the first page is read.

    A device that enrols meanwhile is then either in one of the pages, or is refused.
    """
    if after is None:
        # The same store has the invitation codes of sites, which may have the same name.
        devices.codes.cancel(fleet, now, is_site=False)


def _change_page(
    devices: DeviceStore, fleet: str, after: str | None, change: Callable[[DeviceRow], object]
) -> ChangedPage:
    """Apply `change`, in parallel, to each device of a page that is not revoked."""
    rows, last = devices.names.page_of_fleet(fleet, limit=limits.FLEET_CHANGED_DEVICES, after=after)
    enrolled = [row for row in rows if row.revoked_at is None]
    map_at_once(change, enrolled, WRITES_AT_ONCE)
    note_fleet_page(len(enrolled), is_first=after is None)
    return ChangedPage(tuple(row.device for row in enrolled), last)
