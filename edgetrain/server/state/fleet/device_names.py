"""The index of devices by name. Their own rows are sorted by id, so a page by name, or a search, would have to read them all."""

from concurrent.futures import ThreadPoolExecutor

from edgetrain import limits
from edgetrain.common import row_keys
from edgetrain.contracts import Contract, DeviceRow, Identifier
from edgetrain.storage.rows import WRITES_AT_ONCE, TableRows


class _Name(Contract):
    """A row of the index."""

    device: Identifier
    name: Identifier


class _Progress(Contract):
    """The id up to which the devices that earlier versions enrolled are in the index."""

    after: str | None = None
    is_complete: bool = False


class DeviceNames:
    """The index in one table. Sites are not in it. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, row: DeviceRow) -> None:
        """Add a device, also before its own row exists: readers skip a name that no device has."""
        if not row.is_site:
            name = _Name(device=row.device, name=row.name)
            self._rows.put(row_keys.DYNAMO_DEVICE_NAMES, row_keys.dynamo_device_name(row.name, row.device), name)

    def page(self, *, limit: int, prefix: str = "", after: str | None = None) -> tuple[list[DeviceRow], str | None]:
        """Return the devices whose names begin with `prefix`, by name (`TableRows.page`)."""
        names, last = self._rows.page(row_keys.DYNAMO_DEVICE_NAMES, _Name, limit=limit, prefix=prefix, after=after)
        return self._devices(names), last

    def named(self, name: str) -> list[DeviceRow]:
        """Return the devices with this name, also revoked ones. Until the index is complete, this reads all devices."""
        if not self._progress().is_complete:
            rows = self._rows.all(row_keys.DYNAMO_DEVICES, DeviceRow)
            return [row for row in rows if row.name == name and not row.is_site]
        return self._devices(
            list(self._rows.all(row_keys.DYNAMO_DEVICE_NAMES, _Name, row_keys.dynamo_device_name(name, "")))
        )

    def catch_up(self) -> bool:
        """Add some of the devices that earlier versions enrolled. Return whether the index has them all.

        Only the API calls this: a command may be newer than the function that enrols devices, which would then add none.
        """
        progress = self._progress()
        if progress.is_complete:
            return True
        rows, last = self._rows.page(
            row_keys.DYNAMO_DEVICES, DeviceRow, limit=limits.NAMES_AT_ONCE, after=progress.after
        )
        with ThreadPoolExecutor(WRITES_AT_ONCE) as pool:
            list(pool.map(self.add, rows))
        reached = _Progress(after=last, is_complete=last is None)

        def advanced(stored: _Progress | None) -> _Progress:
            return reached if stored is None or stored == progress else stored

        return self._rows.change(*row_keys.DYNAMO_NAMES_PROGRESS, _Progress, advanced).is_complete

    def _progress(self) -> _Progress:
        return self._rows.get(*row_keys.DYNAMO_NAMES_PROGRESS, _Progress) or _Progress()

    def _devices(self, names: list[_Name]) -> list[DeviceRow]:
        wanted = [(row_keys.DYNAMO_DEVICES, device) for device in dict.fromkeys(name.device for name in names)]
        rows = {(row.name, row.device): row for row in self._rows.get_many(wanted, DeviceRow)}
        return [rows[name.name, name.device] for name in names if (name.name, name.device) in rows]
