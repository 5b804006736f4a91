"""Suspend devices and sites, and lift suspensions: those by an operator, and those that follow refused updates."""

from collections.abc import Iterable
from datetime import datetime

from edgetrain.contracts import CheckIn, SiteRow
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.site_work import stop_waiting_for
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.waiting import WaitingTasks


def restore_client(tickets: TicketStore, tasks: Iterable[str], client: str) -> tuple[str, ...]:
    """Lift the suspensions that a client got for refused updates, and reset its counts of them.

    Returns:
        Those of the `tasks` in which it was suspended.
    """
    rows = {task: tickets.checked_in(task, client) for task in tasks}
    suspended = tuple(task for task, row in rows.items() if row is not None and row.set_aside_at is not None)
    for task in suspended:
        tickets.check_in(task, client, _taken_back)
    return suspended


def suspend_site(
    sites: SiteStore, devices: DeviceStore, waiting: WaitingTasks, site: SiteRow, at: str | None
) -> SiteRow:
    """Suspend a site from the time `at`, or with None lift its suspension.

    Two rows have to agree: runs read the site's row, and the API reads that of the site's key.
    """

    def changed(stored: SiteRow | None) -> SiteRow:
        row = stored or site
        since = at and (row.suspended_at or at)
        # `device` is the id of the site's key. With another one, a new site has joined under this name.
        return row.model_copy(update={"suspended_at": since}) if row.device == site.device else row

    devices.suspend(site.device, at)
    row = sites.change_site(site.name, changed)
    # Another operator may have written one of the two rows meanwhile. The site's row decides.
    while row.device == site.device:
        devices.suspend(site.device, row.suspended_at)
        if (latest := sites.site(site.name) or row) == row:
            break
        row = latest
    if at is not None and row.device == site.device and row.suspended_at is not None:
        stop_waiting_for(sites, waiting, site.name, datetime.fromisoformat(at).timestamp())
    return row


def _taken_back(row: CheckIn | None) -> CheckIn:
    assert row is not None, "the row of a suspended client never expires"  # noqa: S101
    return row.model_copy(update={"set_aside_at": None, "refused": 0, "reason": None})
