"""Suspend, restore or revoke all devices that have enrolled with a fleet's codes, one page at a time.

Each change may be repeated, also after it has broken off.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from edgetrain import limits
from edgetrain.contracts import DeviceRow
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.removals import format_time, revoke_key
from edgetrain.server.state.fleet.suspensions import restore_client
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.storage.rows import WRITES_AT_ONCE


@dataclass(frozen=True)
class ChangedPage:
    """The ids of a page's devices that were not revoked before, and the `after` of the next page, if any."""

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
        devices.suspend(row.device, None)

    return _change_page(devices, fleet, after, restore)


def _close(devices: DeviceStore, fleet: str, now: float, after: str | None) -> None:
    """Cancel the code before the first page is read.

    A device that enrols meanwhile is in a page, or finds it cancelled.
    """
    if after is None:
        devices.codes.cancel(fleet, now, is_site=False)


def _change_page(
    devices: DeviceStore, fleet: str, after: str | None, change: Callable[[DeviceRow], object]
) -> ChangedPage:
    rows, last = devices.names.page_of_fleet(fleet, limit=limits.FLEET_CHANGED_DEVICES, after=after)
    enrolled = [row for row in rows if row.revoked_at is None]
    with ThreadPoolExecutor(WRITES_AT_ONCE) as pool:
        list(pool.map(change, enrolled))
    return ChangedPage(tuple(row.device for row in enrolled), last)
