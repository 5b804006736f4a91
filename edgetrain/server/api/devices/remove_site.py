"""`POST /device/site/leave`: a site leaves the federation."""

from collections.abc import Callable
from datetime import datetime

from edgetrain.server.api.callers import changing, site_of
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.removals import let_leave
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.waiting import WaitingTasks


def remove_site(
    sites: SiteStore, devices: DeviceStore, waiting: WaitingTasks, now: Callable[[], datetime], request: Request
) -> Response:
    """Mark the site as gone, end its work, and revoke its key.

    Raises:
        RequestRefused: the caller is not a site.
    """
    parameters(request)
    site = site_of(request)
    let_leave(sites, devices, waiting, site, changing(devices, request), now().timestamp())
    return Response(204, None, {"Cache-Control": NO_STORE})
