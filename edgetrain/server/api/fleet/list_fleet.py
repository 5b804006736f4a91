"""`GET /devices` and `GET /sites`: list them in pages, by name. A request reads a bounded number of rows.

`Fleet` gives access to all devices and sites of the deployment, whereas `query.fleet` is the name of one group of
devices. A page's `next` is what the caller passes to get the following page. `fresh` makes a response that must not be
cached. `check_operator(request, "fleet")` also admits a script that has the scope `fleet`.
"""

from typing import Any

from edgetrain.aws import row_keys
from edgetrain.contracts import DeviceRow
from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.fleet.members import Fleet
from edgetrain.server.api.fleet.messages import DeviceList, SiteList
from edgetrain.server.api.http import Request, Response, fresh, read_query, shown
from edgetrain.server.api.queries import DevicesQuery, FleetQuery

#: The separator between a device's name and its id in the sort key of the index of names. In `next` it is replaced by
#: `IN_URL`, which needs no escape in a URL.
IN_KEY = row_keys.dynamo_device_name("", "")
IN_URL = "~"


def list_devices(fleet: Fleet, request: Request) -> Response:
    """Return one page.

    Raises:
        RequestRefused: the caller is not an operator, or a parameter is wrong.
    """
    check_operator(request, "fleet")
    query = read_query(request, DevicesQuery)
    if (filtered := _search(fleet, query)) is not None:
        rows, last = filtered
        # These pages are ordered by id, so the prefix can only be applied afterwards, and may leave a page empty.
        rows = [row for row in rows if row.name.startswith(query.prefix or "")]
        entries = fleet.device_entries(rows) if query.id is None else tuple(map(fleet.describe_with_history, rows))
        return fresh(DeviceList(devices=entries, next=last, is_complete=True))
    rows, last = fleet.devices.names.page(**_page(query))
    following = last and last.replace(IN_KEY, IN_URL)
    return fresh(DeviceList(devices=fleet.device_entries(rows), next=following, is_complete=True))


def list_sites(fleet: Fleet, request: Request) -> Response:
    """Return one page. Raises as `list_devices` does."""
    check_operator(request, "fleet")
    rows, last = fleet.sites.page(**_page(read_query(request, FleetQuery)))
    return fresh(SiteList(sites=fleet.site_entries(rows), next=last))


def _search(fleet: Fleet, query: DevicesQuery) -> tuple[list[DeviceRow], str | None] | None:
    """Answer a query with a filter: one device, the unhealthy ones, a fleet's or a task's. These are ordered by id.

    Returns:
        The page's rows and the value of `next`; or None if the query has no filter.
    """
    filters = [name for name in ("health", "fleet", "task", "id") if getattr(query, name) is not None]
    if len(filters) > 1:
        raise RequestRefused(f"{' and '.join(filters)} are given: expected only one of them", code="parameter_invalid")
    if query.id is not None:
        return [row for row in fleet.devices.devices_by_id([query.id]) if not row.is_site], None
    if query.health is not None:
        # `troubled` also includes the devices that are silent or absent.
        return fleet.find_unhealthy(query.limit, query.next, with_missing=query.health == "troubled")
    if query.fleet is not None:
        return fleet.devices.names.page_of_fleet(query.fleet, limit=query.limit, after=query.next)
    if query.task is not None:
        members, last = fleet.devices.task_devices.page(query.task, fleet.now(), limit=query.limit, after=query.next)
        return [member.row for member in members], last
    return None


def _page(query: FleetQuery) -> dict[str, Any]:
    """Return the arguments with which a store reads the query's page of names."""
    prefix = query.prefix or ""
    if query.next is not None and not query.next.startswith(prefix):
        raise RequestRefused(
            f"next is {shown(query.next)}: expected the value of next from a previous page with the same prefix",
            code="parameter_invalid",
        )
    return {"limit": query.limit, "prefix": prefix, "after": query.next and query.next.replace(IN_URL, IN_KEY)}
