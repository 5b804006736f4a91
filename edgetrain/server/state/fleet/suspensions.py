"""Suspend sites, and lift suspensions. A suspended client gets no work.

There are two kinds of suspension, which are stored in different rows of the state table:

- The server suspends a client by itself after several refused updates in a row. That is recorded for each task, in the
  client's `CheckIn` row, and `restore_client` lifts it.
- An operator suspends a site, and lifts that, with `suspend_site`. For a device, `DeviceStore.suspend` suffices.

The Python API (`operating/fleet/participants.py`, `sdk/sites/public.py`) and the HTTP API (`api/fleet/change_fleet.py`)
call these functions.
"""

from collections.abc import Iterable
from datetime import datetime

from edgetrain.contracts import CheckIn, SiteRow
from edgetrain.contracts.seen import SeenSite
from edgetrain.errors import ChangedMeanwhile
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.site_work import stop_waiting_for
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.seen import apply_once, check_site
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
    sites: SiteStore,
    devices: DeviceStore,
    waiting: WaitingTasks,
    site: SiteRow,
    at: str | None,
    seen: SeenSite | None = None,
) -> SiteRow:
    """Suspend a site from the time `at` (ISO 8601), or with None lift its suspension. Return the site's row.

    Two rows have to agree: runs read the site's row, and the API reads the row of the site's key, which is stored among
    the `devices`. `waiting` resumes the executions that wait for the site's answer.

    Raises:
        ChangedMeanwhile: the site is no longer as it was `seen`.
    """

    def changed(stored: SiteRow | None) -> SiteRow:
        row = stored or site
        check_site(seen, row)
        # None lifts the suspension. A site that is suspended already keeps the earlier time.
        since = at and (row.suspended_at or at)
        # `device` is the id of the site's key. With another one, a new site has joined under this name.
        return row.model_copy(update={"suspended_at": since}) if row.device == site.device else row

    check_site(seen, site)
    devices.suspend(site.device, at)
    try:
        row = sites.change_site(site.name, apply_once(changed))
    except ChangedMeanwhile:
        _copy_to_key(sites, devices, site.device, sites.site(site.name) or site)
        raise
    row = _copy_to_key(sites, devices, site.device, row)
    # If this call has suspended the site, and that still holds, runs stop waiting for its unanswered work.
    if at is not None and row.device == site.device and row.suspended_at is not None:
        stop_waiting_for(sites, waiting, site.name, datetime.fromisoformat(at).timestamp())
    return row


def _copy_to_key(sites: SiteStore, devices: DeviceStore, key: str, row: SiteRow) -> SiteRow:
    """Give the row of a site's `key` the suspension of the site's `row`, and return the latter as it is by then.

    The two writes are not atomic, so another operator may have changed one of the rows meanwhile. The site's row
    decides: it is copied until it has stayed the same during such a copy.
    """
    while row.device == key:
        devices.suspend(key, row.suspended_at)
        if (latest := sites.site(row.name) or row) == row:
            break
        row = latest
    return row


def _taken_back(row: CheckIn | None) -> CheckIn:
    """Return a client's row without its suspension (`set_aside_at`), its count of refusals and their last reason."""
    assert row is not None, "the row of a suspended client never expires"  # noqa: S101
    return row.model_copy(update={"set_aside_at": None, "refused": 0, "reason": None})
