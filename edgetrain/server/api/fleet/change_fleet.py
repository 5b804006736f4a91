"""`POST /devices/{device}/...`, `/fleets/{fleet}/...` and `/sites/{site}/...`: suspend, resume, revoke and rename.

A route for a device or a site returns it as it is afterwards. A *fleet* here is all devices that have enrolled with one
code. It may be too large for one request, so each request changes one page, and the caller repeats it with `next`.

Each route raises `RequestRefused` if the caller is not an operator, or if the device or site is missing or no longer as
in the body's `seen`.

`lambdas/api/fleet/` calls these routes. The argument `fleet` is not such a group of devices: it is the `Fleet`
of `members.py`, which has the stores of all devices and sites, and the clock. Its `device_entries` and `site_entries`
turn rows into the API's descriptions, and `fresh` makes a response that must not be cached. `tickets` has the rows of
the devices that train. `waiting` can continue a run that waits for a site.

A *suspension* can be lifted. A *revocation* cannot, so its request has to repeat the name in `confirm`.
"""

from edgetrain.contracts import DeviceRow, SiteRow
from edgetrain.errors import RequestRefused
from edgetrain.ids import is_id
from edgetrain.server.api.actions import acting, refuse_changed
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.fleet.messages import (
    Confirmation,
    DeviceChange,
    DeviceRevocation,
    FleetChange,
    FleetRevocation,
    NewName,
    SiteChange,
    SiteRevocation,
    WholeFleetChange,
)
from edgetrain.server.api.fleet.usage_errors import refuse_usage_errors
from edgetrain.server.api.http import (
    Request,
    Response,
    fresh,
    parameters,
    read_body,
    read_optional_body,
    read_query,
    shown,
    utc,
)
from edgetrain.server.api.queries import FleetChangeQuery
from edgetrain.server.state.fleet import removals, renaming, suspensions, whole_fleets
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.seen import check_device, check_fleet
from edgetrain.server.state.trained_tasks import trained_tasks
from edgetrain.server.state.waiting import WaitingTasks


def suspend_device(fleet: Fleet, request: Request) -> Response:
    """Keep a device from training and from sending images."""
    row = _device(fleet, request)
    seen = read_optional_body(request, DeviceChange).seen
    _check_not_revoked(row.name, row.revoked_at)
    with acting(request):
        suspended = fleet.devices.suspend(row.device, _now(fleet), seen)
    return fresh(*fleet.device_entries([suspended]))


def resume_device(fleet: Fleet, tickets: TicketStore, request: Request) -> Response:
    """Lift a device's suspensions, also those after refused updates."""
    row = _device(fleet, request)
    seen = read_optional_body(request, DeviceChange).seen
    _check_not_revoked(row.name, row.revoked_at)
    tasks = trained_tasks(fleet.models)
    with acting(request):
        # There are two kinds of suspension. This lifts the operator's, by setting its time to None; the next line lifts
        # those that refused updates have caused in single tasks.
        resumed = fleet.devices.suspend(row.device, None, seen)
        suspensions.restore_client(tickets, tasks, row.device)
    return fresh(*fleet.device_entries([resumed]))


def revoke_device(fleet: Fleet, request: Request) -> Response:
    """Refuse a device's key for good, and cancel the codes of its name and of its fleet."""
    row = _device(fleet, request)
    wanted = read_body(request, DeviceRevocation)
    # A device that was renamed meanwhile is reported as that, and not as a wrong confirmation.
    with refuse_changed():
        check_device(wanted.seen, row)
    _check_confirmed(wanted, row.name)
    with acting(request):
        revoked = removals.revoke_device(fleet.devices, row, fleet.now(), wanted.seen)
    return fresh(*fleet.device_entries([revoked]))


def rename_device(fleet: Fleet, request: Request) -> Response:
    """Give a device a name that no other enrolled one has."""
    row = _device(fleet, request)
    wanted = read_body(request, NewName)
    _check_not_revoked(row.name, row.revoked_at)
    # Without the index of names, checking that the new name is free would read all devices of a large fleet.
    with refuse_usage_errors(), acting(request):
        renamed = renaming.rename_device(fleet.devices, row, wanted.name, fleet.now(), wanted.seen)
    return fresh(*fleet.device_entries([renamed]))


def suspend_fleet(fleet: Fleet, request: Request) -> Response:
    """Suspend a page of a fleet's devices, and cancel its code."""
    name, after = _read_fleet(request)
    _check_fleet_is_as_seen(fleet, read_optional_body(request, WholeFleetChange), after)
    with acting(request):
        return _changed(name, whole_fleets.suspend_page(fleet.devices, name, fleet.now(), after))


def resume_fleet(fleet: Fleet, tickets: TicketStore, request: Request) -> Response:
    """Lift the suspensions of a page of a fleet's devices."""
    name, after = _read_fleet(request)
    _check_fleet_is_as_seen(fleet, read_optional_body(request, WholeFleetChange), after)
    tasks = trained_tasks(fleet.models)
    with acting(request):
        return _changed(name, whole_fleets.restore_page(fleet.devices, tickets, tasks, name, after))


def revoke_fleet(fleet: Fleet, request: Request) -> Response:
    """Revoke a page of a fleet's devices, and cancel its code."""
    name, after = _read_fleet(request)
    wanted = read_body(request, FleetRevocation)
    _check_confirmed(wanted, name)
    _check_fleet_is_as_seen(fleet, wanted, after)
    with acting(request):
        return _changed(name, whole_fleets.revoke_page(fleet.devices, name, fleet.now(), after))


def suspend_site(fleet: Fleet, waiting: WaitingTasks, request: Request) -> Response:
    """Give a site no work, and let no round wait for it."""
    return _set_site_suspension(fleet, waiting, request, _now(fleet))


def resume_site(fleet: Fleet, waiting: WaitingTasks, request: Request) -> Response:
    """Lift a site's suspension."""
    return _set_site_suspension(fleet, waiting, request, None)


def revoke_site(fleet: Fleet, waiting: WaitingTasks, request: Request) -> Response:
    """Refuse a site's key for good, and cancel its invitations. Its name can be invited again."""
    row = _site(fleet, request)
    wanted = read_body(request, SiteRevocation)
    _check_confirmed(wanted, row.name)
    with acting(request):
        removals.revoke_site(fleet.sites, fleet.devices, waiting, row, fleet.now(), wanted.seen)
    return fresh(*fleet.site_entries([fleet.site(row.name)]))


def _set_site_suspension(fleet: Fleet, waiting: WaitingTasks, request: Request, at: str | None) -> Response:
    """Suspend the request's site since the time `at`, or lift its suspension if that is None."""
    row = _site(fleet, request)
    seen = read_optional_body(request, SiteChange).seen
    _check_not_revoked(row.name, row.left_at)
    with acting(request):
        changed = suspensions.suspend_site(fleet.sites, fleet.devices, waiting, row, at, seen)
    return fresh(*fleet.site_entries([changed]))


def _device(fleet: Fleet, request: Request) -> DeviceRow:
    """Return the request's device, after checking that the caller is an operator."""
    check_operator(request, "fleet")  # a machine user with the scope `fleet` passes, too
    parameters(request)  # refuses any query parameter
    return fleet.device(request.path["device"])


def _read_fleet(request: Request) -> tuple[str, str | None]:
    """Check that the caller is an operator. Return the fleet's name, and the device id after which the page begins."""
    check_operator(request, "fleet")
    name = request.path["fleet"]
    query = read_query(request, FleetChangeQuery)
    if not is_id(name):
        raise RequestRefused(f"the fleet is {shown(name)}: expected the name of its code", code="parameter_invalid")
    return name, query.next


def _check_fleet_is_as_seen(fleet: Fleet, wanted: WholeFleetChange, after: str | None) -> None:
    """Refuse the first page of a change from an outdated view. Later pages would find the change's own effect."""
    if wanted.seen is not None and after is None:
        with refuse_changed():
            check_fleet(wanted.seen, fleet.device(wanted.seen.device))


def _changed(name: str, page: whole_fleets.ChangedPage) -> Response:
    """Return the response for one page: the number of its devices, and the `next` with which the caller continues."""
    return fresh(FleetChange(fleet=name, devices=len(page.devices), next=page.next))


def _site(fleet: Fleet, request: Request) -> SiteRow:
    """Return the request's site, after checking that the caller is an operator."""
    check_operator(request, "fleet")
    parameters(request)
    return fleet.site(request.path["site"])


def _now(fleet: Fleet) -> str:
    """Return the time as rows store it: ISO 8601 in UTC, to the second."""
    return utc(fleet.now(), "seconds")


def _check_not_revoked(name: str, since: str | None) -> None:
    """Refuse to change a revoked device or site. `since` is the time at which it was revoked or has left, or None."""
    if since is not None:
        raise RequestRefused(f"the key of {name} was revoked on {since}: it needs a new code", code="revoked")


def _check_confirmed(wanted: Confirmation, name: str) -> None:
    """Refuse a revocation unless the body's `confirm` repeats the name of the device, fleet or site."""
    if wanted.confirm != name:
        raise RequestRefused(
            f"confirm is {shown(wanted.confirm)}: expected {name}, because a revocation cannot be undone",
            code="not_confirmed",
        )
