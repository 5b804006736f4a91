"""Take devices and sites out of the federation: their keys, their unused codes, and their part in rounds that wait.

A *code* is the secret with which a device enrols under a name; that of a site is in its invitation. A *fleet* is the
set of devices that have enrolled with one shared code. A site's key is stored like a device's, and `SiteRow.device` is
its id. `waiting` sends the callbacks that let waiting rounds continue. `now` is in seconds since 1970.
"""

from datetime import UTC, datetime

from edgetrain.contracts import DeviceRow, SiteRow
from edgetrain.contracts.seen import SeenDevice, SeenSite
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.site_work import stop_waiting_for
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.seen import check_device, check_site
from edgetrain.server.state.waiting import WaitingTasks


def revoke_device(devices: DeviceStore, device: DeviceRow, now: float, seen: SeenDevice | None = None) -> DeviceRow:
    """Revoke a device's key, and cancel the codes of its name and of its fleet, with which it could return.

    If it was revoked before, the codes are kept, because they may have been issued since, for a replacement.
    Raises `ChangedMeanwhile` if the device is no longer as it was `seen`.
    """
    check_device(seen, device)
    if device.revoked_at is None:
        for name in filter(None, (device.name, device.fleet)):
            devices.codes.cancel(name, now, is_site=False)
    return revoke_key(devices, device, now, seen)


def revoke_key(devices: DeviceStore, device: DeviceRow, now: float, seen: SeenDevice | None = None) -> DeviceRow:
    """Revoke a device's key, and remove it from the index of the devices that report on each task."""
    revoked = devices.revoke(device.device, format_time(now), seen)
    devices.task_devices.remove(device.device)
    return revoked


def revoke_site(
    sites: SiteStore,
    devices: DeviceStore,
    waiting: WaitingTasks,
    site: SiteRow,
    now: float,
    seen: SeenSite | None = None,
) -> None:
    """Remove a site at the operator's request.

    Its invitations and its key are revoked first, so that a failure cannot leave a site that is listed as gone but
    still has them. Raises `ChangedMeanwhile` if the site is no longer as it was `seen`.
    """
    # Only the key of this row is revoked, so a site that joins under the name after this check keeps its own.
    check_site(seen, site)
    devices.codes.cancel(site.name, now, is_site=True)
    devices.revoke(site.device, format_time(now))
    # This revokes the key once more, which changes nothing.
    let_leave(sites, devices, waiting, site.name, site.device, now)


def let_leave(
    sites: SiteStore, devices: DeviceStore, waiting: WaitingTasks, site: str, device: str, now: float
) -> None:
    """Mark the site that has joined with the key `device` as gone, end its open work, and revoke the key.

    The key is revoked last, so that the site can repeat its request after a failure.
    """

    def left(row: SiteRow | None) -> SiteRow:
        assert row is not None, "rows of sites are never deleted"  # noqa: S101
        return row if row.device != device or row.left_at else row.model_copy(update={"left_at": format_time(now)})

    # If the row has another key, a site has joined under this name since, and keeps its work.
    if sites.change_site(site, left).device == device:
        stop_waiting_for(sites, waiting, site, now)
    devices.revoke(device, format_time(now))


def format_time(now: float) -> str:
    """Return seconds since 1970 as the rows of devices and sites have them."""
    return datetime.fromtimestamp(now, UTC).isoformat(timespec="seconds")
