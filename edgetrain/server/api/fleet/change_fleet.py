"""`POST /devices/{device}/...` and `POST /sites/{site}/...`: suspend, resume and revoke. Each returns the device or site as it is then.

Each raises `RequestRefused` if the caller is not an operator, or if there is no such device or site. Repeating a request changes nothing.
"""

from edgetrain.contracts import DeviceRow, SiteRow
from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.fleet.messages import Confirmation
from edgetrain.server.api.http import Request, Response, fresh, parameters, read_body, shown, utc
from edgetrain.server.state.fleet import removals, suspensions
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.state.trained_tasks import trained_tasks
from edgetrain.server.state.waiting import WaitingTasks


def suspend_device(fleet: Fleet, request: Request) -> Response:
    """Keep a device from training and from sending images."""
    row = _device(fleet, request)
    _check_not_revoked(row.name, row.revoked_at)
    return fresh(*fleet.device_entries([fleet.devices.suspend(row.device, _now(fleet))]))


def resume_device(fleet: Fleet, tickets: TicketStore, request: Request) -> Response:
    """Lift a device's suspensions, also those after refused updates."""
    row = _device(fleet, request)
    _check_not_revoked(row.name, row.revoked_at)
    suspensions.restore_client(tickets, trained_tasks(fleet.models), row.device)
    return fresh(*fleet.device_entries([fleet.devices.suspend(row.device, None)]))


def revoke_device(fleet: Fleet, request: Request) -> Response:
    """Refuse a device's key for good, and cancel the codes of its name."""
    row = _device(fleet, request)
    _check_confirmed(request, row.name)
    return fresh(*fleet.device_entries([removals.revoke_device(fleet.devices, row, fleet.now())]))


def suspend_site(fleet: Fleet, waiting: WaitingTasks, request: Request) -> Response:
    """Give a site no work, and let no round wait for it."""
    return _suspended(fleet, waiting, request, _now(fleet))


def resume_site(fleet: Fleet, waiting: WaitingTasks, request: Request) -> Response:
    """Lift a site's suspension."""
    return _suspended(fleet, waiting, request, None)


def revoke_site(fleet: Fleet, waiting: WaitingTasks, request: Request) -> Response:
    """Refuse a site's key for good, and cancel its invitations. Its name can be invited again."""
    row = _site(fleet, request)
    _check_confirmed(request, row.name)
    removals.revoke_site(fleet.sites, fleet.devices, waiting, row, fleet.now())
    return fresh(*fleet.site_entries([fleet.site(row.name)]))


def _suspended(fleet: Fleet, waiting: WaitingTasks, request: Request, at: str | None) -> Response:
    row = _site(fleet, request)
    _check_not_revoked(row.name, row.left_at)
    return fresh(*fleet.site_entries([suspensions.suspend_site(fleet.sites, fleet.devices, waiting, row, at)]))


def _device(fleet: Fleet, request: Request) -> DeviceRow:
    check_operator(request, "fleet")
    parameters(request)
    return fleet.device(request.path["device"])


def _site(fleet: Fleet, request: Request) -> SiteRow:
    check_operator(request, "fleet")
    parameters(request)
    return fleet.site(request.path["site"])


def _now(fleet: Fleet) -> str:
    return utc(fleet.now(), "seconds")


def _check_not_revoked(name: str, since: str | None) -> None:
    if since is not None:
        raise RequestRefused(f"the key of {name} was revoked on {since}: it needs a new code", code="revoked")


def _check_confirmed(request: Request, name: str) -> None:
    given = read_body(request, Confirmation).confirm
    if given != name:
        raise RequestRefused(
            f"confirm is {shown(given)}: expected {name}, because a revocation cannot be undone", code="not_confirmed"
        )
