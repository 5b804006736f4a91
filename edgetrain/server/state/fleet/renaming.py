"""Give a device another name. Its id stays, and with it its fleet, its reports, its counts and what it was charged."""

from edgetrain.contracts import DeviceRow
from edgetrain.errors import NameTaken
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.name_checks import check_name, check_name_is_free


def rename_device(devices: DeviceStore, row: DeviceRow, name: str, now: float) -> DeviceRow:
    """Rename a device that is not revoked. Its previous name becomes free.

    Raises:
        UsageError: the name is invalid.
        NameTaken: another device has it, is about to get it, or has it as its id.
    """
    note(device=row.device, previous_name=row.name)
    check_name(name)
    if name == row.name:
        return row
    check_name_is_free(devices, name, is_new=False)
    if devices.device(name) is not None:
        raise NameTaken(f"{name} is the id of a device: choose another name")
    # The new name is reserved and indexed before the old one is released, so the device can always be found.
    devices.codes.claim_name(name, row.device, now)
    devices.names.add_name(name, row.device)
    renamed = devices.rename(row.device, name)
    devices.names.remove_name(row.name, row.device)
    devices.codes.release_name(row.name, row.device)
    return renamed
