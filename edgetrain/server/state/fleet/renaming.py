"""Give a device another name. Its id stays, and with it its fleet, its reports, its counts and what it was charged."""

from edgetrain.contracts import DeviceRow
from edgetrain.contracts.seen import SeenDevice
from edgetrain.errors import ChangedMeanwhile, NameTaken
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.name_checks import check_name, check_name_is_free
from edgetrain.server.state.seen import check_device


def rename_device(
    devices: DeviceStore, row: DeviceRow, name: str, now: float, seen: SeenDevice | None = None
) -> DeviceRow:
    """Rename a device that is not revoked. Its previous name becomes free.

    Raises:
        ChangedMeanwhile: the device is no longer as it was `seen`, or as in `row`.
        UsageError: the name is invalid.
        NameTaken: another device has it, is about to get it, or has it as its id.
    """
    note(device=row.device, previous_name=row.name)
    check_device(seen, row)
    check_name(name)
    if name == row.name:
        return row
    check_name_is_free(devices, name, is_new=False)
    if devices.device(name) is not None:
        raise NameTaken(f"{name} is the id of a device: choose another name")
    # The new name is reserved and indexed before the old one is released, so the device can always be found.
    devices.codes.claim_name(name, row.device, now)
    devices.names.add_name(name, row.device)
    try:
        renamed = devices.rename(row.device, name, SeenDevice.of(row))
    except ChangedMeanwhile:
        # Another operator may have given it this very name, which then stays reserved.
        if (devices.device(row.device) or row).name != name:
            _release(devices, name, row.device)
        raise
    _release(devices, row.name, row.device)
    return renamed


def _release(devices: DeviceStore, name: str, device: str) -> None:
    devices.names.remove_name(name, device)
    devices.codes.release_name(name, device)
