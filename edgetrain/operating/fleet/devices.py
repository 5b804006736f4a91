"""List, rename, suspend and revoke enrolled devices, for `Deployment.devices`.

Users name a device by its name or its id (`named`). Sites have rows in the same store, and are left out here. A
*source* is a device or an endpoint that shares counts of its inputs and answers, by which drift is noticed.

A device enrols with a secret *code*, which is issued for a name. A *fleet* is the set of devices that have enrolled
with one shared code. A *roll-out* brings a version of a task to the devices. A device's *health* is the judgement of
its last report, and an entry of *attention* is a finding that the operator should look at.

A name can find several rows, because revoked devices keep theirs, and because a text is looked up both as an id and as
a name.
"""

from collections.abc import Iterable
from datetime import UTC, datetime

from edgetrain.contracts import DeviceRow
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.documents.fleet import DevicesDocument, RevokedDocument
from edgetrain.errors import DataNotFound, DeviceNotFound
from edgetrain.ids import is_id
from edgetrain.operating.fleet.whole_fleets import is_fleet, refuse_fleet
from edgetrain.server.history.devices import describe_devices
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.removals import revoke_device
from edgetrain.server.state.fleet.renaming import rename_device


def list_devices(devices: DeviceStore, now: datetime | None = None, tasks: Iterable[str] = ()) -> DevicesDocument:
    """List all devices by name. Their part in rounds is looked up for `tasks`, and for those on which any has reported.

    Each kind of row is read as a whole, which takes fewer requests than the API's look-ups for a page of devices.
    """
    rows = sorted((row for row in devices.devices() if not row.is_site), key=lambda row: (row.name, row.enrolled_at))
    reports = devices.reports()
    rollouts = devices.rollouts()
    tasks = {*tasks, *(row.report.task for row in reports)}
    entries = describe_devices(
        rows,
        reports=reports,
        check_ins={task: devices.task_devices.read_all_check_ins(task) for task in tasks},
        rollouts=rollouts,
        sources=devices.monitoring.list_sources(),
        now=(now or datetime.now(UTC)).timestamp(),
    )
    return DevicesDocument(
        devices=entries,
        rollouts=tuple(map(RolloutDocument.of, rollouts)),
        attention=tuple(devices.monitoring.list_attention()),
    )


def revoke(devices: DeviceStore, named: str, now: datetime) -> RevokedDocument:
    """Refuse a device from now on, by its id or its name, and cancel the codes of its name and of its fleet.

    Raises:
        DeviceNotFound: no enrolled device has this id or name, and no unused code has this name.
    """
    timestamp = now.timestamp()
    is_enrolled = any(row.revoked_at is None for row in find_devices(devices, named))
    # Nothing has enrolled under this name, so only its code can be cancelled. It may be a fleet's code.
    if not is_enrolled and is_id(named) and devices.codes.has_unused(named, timestamp, is_site=False):
        devices.codes.cancel(named, timestamp, is_site=False)
        note(is_only_code=True)
        return RevokedDocument(devices=(), fleet=named if is_fleet(devices, named) else None)
    revoked = [revoke_device(devices, row, timestamp) for row in _require_enrolled(devices, named)]
    note(device=revoked[0].device, name=revoked[0].name)
    return RevokedDocument(devices=tuple(row.device for row in revoked), fleet=revoked[0].fleet)


def rename(devices: DeviceStore, named: str, name: str, now: datetime) -> None:
    """Give the device with this id or name another name.

    Raises:
        DeviceNotFound: no enrolled device has this id or name.
        UsageError, NameTaken: the new name is invalid, or another device has it.
    """
    # Only one device can get the name. A match by id comes first.
    rename_device(devices, _require_enrolled(devices, named)[0], name, now.timestamp())


def suspend(devices: DeviceStore, named: str, now: datetime) -> None:
    """Keep a device from training and from sending images, by its id or its name.

    Raises:
        DeviceNotFound: no enrolled device has this id or name.
    """
    for row in _require_enrolled(devices, named):
        devices.suspend(row.device, now.astimezone(UTC).isoformat(timespec="seconds"))
        note(device=row.device, name=row.name)


def accept_drift(devices: DeviceStore, task: str, named: str | None) -> None:
    """Delete the counts by which drift is judged, so that the coming days become the usual ones.

    With `named`, only that device's counts for the task are deleted. Otherwise those of all sources are, and so are the
    entries that call attention to the task's versions.

    Raises:
        DeviceNotFound: no enrolled device has this id or name.
        DataNotFound: there is nothing to delete.
    """
    monitoring = devices.monitoring
    rows = [row for row in monitoring.list_sources() if row.task == task]
    sources = {row.source for row in rows}
    entries = [one for one in monitoring.list_attention() if one.task == task and one.version is not None]
    if named is not None:
        sources = sources & {row.device for row in _require_enrolled(devices, named)}
        entries = []
    if not sources and not entries:
        raise DataNotFound(
            f"task {task!r} has no counts of {named or 'any device or endpoint'}: "
            "`edgetrain devices list` shows who shares them"
        )
    for source in sources:
        monitoring.forget(source, task)
    for row in rows:
        if row.source in sources:
            # Columns that had values outside the training data are not reported for that again.
            monitoring.accept_outside(row)
    for entry in entries:
        monitoring.clear_attention(task, entry.kind, entry.version)


def find_devices(devices: DeviceStore, named: str) -> list[DeviceRow]:
    """Return the devices with this id or name, also revoked ones."""
    # Such a text cannot be part of a row's key, so no device has it.
    if not is_id(named):
        return []
    by_id = devices.device(named)
    by_name = devices.names.named(named)
    if by_id is None or by_id.is_site:
        return [*by_name]
    return [by_id, *by_name]


def _require_enrolled(devices: DeviceStore, named: str) -> list[DeviceRow]:
    """Return the devices with this id or name that are not revoked, or raise an error if there are none."""
    found = [row for row in find_devices(devices, named) if row.revoked_at is None]
    if not found:
        # This raises a more helpful error if the name is a fleet's.
        refuse_fleet(devices, named)
        raise DeviceNotFound(f"no enrolled device is named {named!r}: `edgetrain devices list` lists all devices")
    return found
