"""Check the name that a device, a fleet or a site is to get.

Functions without the library for signatures import this, too.
"""

from edgetrain.errors import NameTaken, UsageError
from edgetrain.ids import is_id
from edgetrain.server.state.fleet.devices import DeviceStore


def check_name_is_free(devices: DeviceStore, name: str, *, is_new: bool = True) -> None:
    """Raise `NameTaken` if an enrolled device has this name. Only a device that `is_new` may be meant to replace it."""
    if any(row.revoked_at is None for row in devices.names.named(name)):
        replacing = f". If the new device replaces it, first revoke it with `edgetrain devices revoke {name}`"
        raise NameTaken(f"device {name} exists already: choose another name{replacing if is_new else ''}")


def check_name(name: object) -> None:
    """Raise `UsageError` unless a device, a fleet or a site can have this name."""
    if not isinstance(name, str) or not is_id(name):
        raise UsageError(f"the name is {name!r}: expected 1 to 64 of A-Z a-z 0-9 - _, not starting with - or _")
