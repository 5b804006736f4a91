"""Suspend sites, and lift suspensions. A suspended client gets no work.

There are two kinds of suspension, which are stored in different rows of the state table:

- The server suspends a client by itself after several refused updates in a row. That is recorded for each task, in the
  client's `CheckIn` row, and `restore_client` lifts it.
- An operator suspends a site, and lifts that, with `suspend_site`. For a device, `DeviceStore.suspend` suffices.

The Python API (`sdk/fleet/participants.py`, `sdk/sites/public.py`) and the HTTP API (`api/fleet/change_fleet.py`) call
these functions.
"""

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
    """Suspend a site from the time `at` (ISO 8601), or with None lift its suspension. Return the site's row.

    Two rows have to agree: runs read the site's row, and the API reads the row of the site's key, which is stored among
    the `devices`. `waiting` resumes the executions that wait for the site's answer.
    """

    def changed(stored: SiteRow | None) -> SiteRow:
        row = stored or site
        # None lifts the suspension. A site that is suspended already keeps the earlier time.
        since = at and (row.suspended_at or at)
        # `device` is the id of the site's key. With another one, a new site has joined under this name.
        return row.model_copy(update={"suspended_at": since}) if row.device == site.device else row

    devices.suspend(site.device, at)
    row = sites.change_site(site.name, changed)
    # The two writes are not atomic, so another operator may have changed one of the rows meanwhile. The site's row
    # decides: it is copied to the key's row until it has stayed the same during such a copy.
    while row.device == site.device:
        devices.suspend(site.device, row.suspended_at)
        if (latest := sites.site(site.name) or row) == row:
            break
        row = latest
    # If this call has suspended the site, and that still holds, runs stop waiting for its unanswered work.
    if at is not None and row.device == site.device and row.suspended_at is not None:
        stop_waiting_for(sites, waiting, site.name, datetime.fromisoformat(at).timestamp())
    return row


def _taken_back(row: CheckIn | None) -> CheckIn:
    """Return a client's row without its suspension (`set_aside_at`), its count of refusals and their last reason."""
    assert row is not None, "the row of a suspended client never expires"  # noqa: S101
    return row.model_copy(update={"set_aside_at": None, "refused": 0, "reason": None})
