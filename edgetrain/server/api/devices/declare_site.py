"""`POST /device/site/declaration`: store a site's tasks, and what it requires of runs, such as masks or noise.

The site enforces its policy itself. The declaration lets new runs meet it (`server/validation/site_needs.py`).

A site signs its requests with a key, as a device does, so it also has a device id. Its row is stored under its name,
and has the id of the key with which the name has last joined.
"""

from edgetrain import limits
from edgetrain.contracts import SiteDeclaration, SiteRow
from edgetrain.server.api.callers import changing, site_of
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.sites import SiteStore


def declare_site(sites: SiteStore, devices: DeviceStore, request: Request) -> Response:
    """Replace the site's declaration. If another site has since joined under its name, nothing changes.

    If the site has declared more spent privacy before, the reply reminds it of that.

    Raises:
        RequestRefused: the caller is not a site, or the body is not a declaration.
    """
    # The route has no query parameters, and this refuses any that were sent.
    parameters(request)
    site = site_of(request)
    declared = read_body(request, SiteDeclaration, limits.SITE_DECLARATION_BYTES)
    # This uses up the request's token, which is valid for one change, and returns the caller's device id.
    device = changing(devices, request)

    def with_it(row: SiteRow | None) -> SiteRow:
        assert row is not None, "rows of sites are never deleted"  # noqa: S101
        return row.declaring(declared, row.spending) if row.device == device else row

    spending = sites.change_site(site, with_it).spending
    if declared.has_forgotten(spending):
        return Response(200, spending, {"Cache-Control": NO_STORE})
    return Response(204, None, {"Cache-Control": NO_STORE})
