"""The indexes of devices by name and by fleet.

The devices' own rows are sorted by id, so a search would have to read them all. Devices that earlier versions enrolled
are added to the indexes a page at a time (`catch_up`). Until that is complete, searches read the devices' own rows.

`devices.py` has this class as the attribute `names` of its store. A *fleet* is a group of devices that have enrolled
with one shared code. Each index is a partition of the state table, whose sort keys are `NAME#DEVICE`, with the name of
the device or of its fleet. So a query for a prefix finds the devices. Several can have the same name, because a revoked
device keeps its own. An index row may be out of date, so readers always check it against the device's own row.

`TableRows.page` returns some rows, and the sort key to pass as `after` for the next page, or None after the last.
"""

from concurrent.futures import ThreadPoolExecutor

from edgetrain import limits
from edgetrain.common import row_keys
from edgetrain.contracts import Contract, DeviceRow, Identifier
from edgetrain.storage.rows import WRITES_AT_ONCE, TableRows


class _Name(Contract):
    """A row of an index: a device's id, with its name or with the name of its fleet."""

    device: Identifier
    name: Identifier


class _Progress(Contract):
    """The id up to which the devices that earlier versions enrolled are in the indexes."""

    after: str | None = None
    is_complete: bool = False


class DeviceNames:
    """The indexes in one table. Sites are not in them. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows
        #: Whether `can_search` has found the index of names complete, which saves `named` a request.
        self._is_searchable = False

    def add(self, row: DeviceRow) -> None:
        """Add a device to both indexes. Its own row need not exist yet, because readers skip a device without one."""
        if row.is_site:
            return
        self.add_name(row.name, row.device)
        if row.fleet is not None:
            member = _Name(device=row.device, name=row.fleet)
            self._rows.put(row_keys.DYNAMO_FLEET_MEMBERS, row_keys.dynamo_device_name(row.fleet, row.device), member)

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

        It reads at most `limit` devices whose ids follow `after`. Until the index is complete, these are of any fleet,
        so a page may be empty although more follow.
        """
        if self._progress().is_complete:
            # The prefix is added to `after` and removed from `last`, so that both are plain device ids, as in the other
            # branch. A caller can then continue although the index has become complete between two pages.
            prefix = row_keys.dynamo_device_name(fleet, "")
            members, last = self._rows.page(
                row_keys.DYNAMO_FLEET_MEMBERS, _Name, limit=limit, prefix=prefix, after=after and prefix + after
            )
            rows = self._rows.get_many([(row_keys.DYNAMO_DEVICES, member.device) for member in members], DeviceRow)
            last = last and last.removeprefix(prefix)
        else:
            rows, last = self._rows.page(row_keys.DYNAMO_DEVICES, DeviceRow, limit=limit, after=after)
        return [row for row in rows if row.fleet == fleet], last

    def can_search(self) -> bool:
        """Return whether `named` reads few enough rows for a request."""
        self._is_searchable = self._has_all_names(self._progress())
        if self._is_searchable:
            return True
        # Without the index, a search is affordable only if all devices fit into one page, so that none follows.
        return self._rows.page(row_keys.DYNAMO_DEVICES, DeviceRow, limit=limits.SAMPLED_DEVICES)[1] is None

    def named(self, name: str) -> list[DeviceRow]:
        """Return the devices with this name, also revoked ones. Until the index is complete, this reads all devices."""
        if not (self._is_searchable or self._has_all_names(self._progress())):
            rows = self._rows.all(row_keys.DYNAMO_DEVICES, DeviceRow)
            return [row for row in rows if row.name == name and not row.is_site]
        return self._devices(
            list(self._rows.all(row_keys.DYNAMO_DEVICE_NAMES, _Name, row_keys.dynamo_device_name(name, "")))
        )

    def catch_up(self) -> bool:
        """Add a page of the devices that earlier versions enrolled, and return whether the index of names is complete.

        Call it only if the deployed function that enrols devices is of this release. A command cannot assume that,
        because it may be newer than the deployment. An earlier function would not add the devices that it enrols, and
        they would be missing from an index that counts as complete.
        """
        return self._has_all_names(self._add_earlier())

    def complete(self) -> None:
        """Add all devices that earlier versions enrolled, as `catch_up` does."""
        while not self._add_earlier().is_complete:
            pass

    def _add_earlier(self) -> _Progress:
        """Add the next page of devices to the indexes, and return the stored progress."""
        progress = self._progress()
        if progress.is_complete:
            return progress
        rows, last = self._rows.page(
            row_keys.DYNAMO_DEVICES, DeviceRow, limit=limits.NAMES_AT_ONCE, after=progress.after
        )
        with ThreadPoolExecutor(WRITES_AT_ONCE) as pool:
            list(pool.map(self.add, rows))
        reached = _Progress(after=last, is_complete=last is None)

        def advanced(stored: _Progress | None) -> _Progress:
            # If another caller has advanced meanwhile, its progress stays, so that the position never moves back.
            return reached if stored is None or stored == progress else stored

        return self._rows.change(*row_keys.DYNAMO_FLEETS_PROGRESS, _Progress, advanced)

    def _progress(self, key: tuple[str, str] = row_keys.DYNAMO_FLEETS_PROGRESS) -> _Progress:
        """Read a row of progress, by default the one that covers both indexes. Without a row, nothing was added."""
        return self._rows.get(*key, _Progress) or _Progress()

    def _has_all_names(self, progress: _Progress) -> bool:
        """Return whether the index of names is complete.

        An earlier version had only that index, and recorded its progress in another row.
        """
        return progress.is_complete or self._progress(row_keys.DYNAMO_NAMES_PROGRESS).is_complete

    def _devices(self, names: list[_Name]) -> list[DeviceRow]:
        """Return the devices of these index rows, without those that do not exist or have another name by now."""
        wanted = [(row_keys.DYNAMO_DEVICES, device) for device in dict.fromkeys(name.device for name in names)]
        rows = {(row.name, row.device): row for row in self._rows.get_many(wanted, DeviceRow)}
        return [rows[name.name, name.device] for name in names if (name.name, name.device) in rows]
