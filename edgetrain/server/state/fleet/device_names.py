"""The indexes of devices by name and by fleet.

The devices' own rows are sorted by id, so a search would have to read them all.

`devices.py` has this class as the attribute `names` of its store. A *fleet* is a group of devices that have enrolled
with one shared code. Each index is a partition of the state table, whose sort keys are `NAME#DEVICE`, with the name of
the device or of its fleet. So a query for a prefix finds the devices. Several can have the same name, because a revoked
device keeps its own. An index row may be out of date, so readers always check it against the device's own row.

`TableRows.page` returns some rows, and the sort key to pass as `after` for the next page, or None after the last.
"""

from edgetrain.aws import row_keys
from edgetrain.contracts import Contract, DeviceRow, Identifier
from edgetrain.storage.rows import TableRows


class _Name(Contract):
    """A row of an index: a device's id, with its name or with the name of its fleet."""

    device: Identifier
    name: Identifier


def list_entries(row: DeviceRow) -> dict[tuple[str, str], _Name]:
    """Return a device's rows in both indexes, by their keys."""
    names = {} if row.is_site else {row_keys.DYNAMO_DEVICE_NAMES: row.name, row_keys.DYNAMO_FLEET_MEMBERS: row.fleet}
    return {
        (partition, row_keys.dynamo_device_name(name, row.device)): _Name(device=row.device, name=name)
        for partition, name in names.items()
        if name is not None
    }


class DeviceNames:
    """The indexes in one table. Sites are not in them. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, row: DeviceRow) -> None:
        """Add a device to both indexes. Its own row need not exist yet, because readers skip a device without one."""
        for key, entry in list_entries(row).items():
            self._rows.put(*key, entry)

    def add_name(self, name: str, device: str) -> None:
        """Add a name that a device is about to get."""
        sort = row_keys.dynamo_device_name(name, device)
        self._rows.put(row_keys.DYNAMO_DEVICE_NAMES, sort, _Name(device=device, name=name))

    def remove_name(self, name: str, device: str) -> None:
        """Remove a name that a device no longer has."""
        self._rows.delete(row_keys.DYNAMO_DEVICE_NAMES, row_keys.dynamo_device_name(name, device))

    def page(self, *, limit: int, prefix: str = "", after: str | None = None) -> tuple[list[DeviceRow], str | None]:
        """Return a page of the devices whose names begin with `prefix`, sorted by name, and the next page's `after`."""
        names, last = self._rows.page(row_keys.DYNAMO_DEVICE_NAMES, _Name, limit=limit, prefix=prefix, after=after)
        return self._devices(names), last

    def page_of_fleet(self, fleet: str, *, limit: int, after: str | None = None) -> tuple[list[DeviceRow], str | None]:
        """Return a page of a fleet's devices, including revoked ones, and the `after` of the next page, if any.

        `after` is a device's id.
        """
        prefix = row_keys.dynamo_device_name(fleet, "")
        members, last = self._rows.page(
            row_keys.DYNAMO_FLEET_MEMBERS, _Name, limit=limit, prefix=prefix, after=after and prefix + after
        )
        rows = self._rows.get_many([(row_keys.DYNAMO_DEVICES, member.device) for member in members], DeviceRow)
        return [row for row in rows if row.fleet == fleet], last and last.removeprefix(prefix)

    def named(self, name: str) -> list[DeviceRow]:
        """Return the devices with this name, also revoked ones."""
        return self._devices(
            list(self._rows.all(row_keys.DYNAMO_DEVICE_NAMES, _Name, row_keys.dynamo_device_name(name, "")))
        )

    def _devices(self, names: list[_Name]) -> list[DeviceRow]:
        """Return the devices of these index rows, without those that do not exist or have another name by now."""
        wanted = [(row_keys.DYNAMO_DEVICES, device) for device in dict.fromkeys(name.device for name in names)]
        rows = {(row.name, row.device): row for row in self._rows.get_many(wanted, DeviceRow)}
        return [rows[name.name, name.device] for name in names if (name.name, name.device) in rows]
