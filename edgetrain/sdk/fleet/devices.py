"""List, rename, suspend and revoke enrolled devices, for `Deployment.devices`.

Users name a device by its name or its id (`named`). Sites have rows in the same store, and are left out here. A
*source* is a device or an endpoint that shares counts of its inputs and answers, by which drift is noticed.

A device enrols with a secret *code*, which is issued for a name. A *fleet* is the set of devices that have enrolled
with one shared code. A *roll-out* brings a version of a task to the devices. A device's *health* is the judgement of
its last report, and an entry of *attention* is a finding that the operator should look at.

A name can find several rows, because revoked devices keep theirs, and because a text is looked up both as an id and as
a name.
"""

from datetime import UTC, datetime

from edgetrain.contracts import DeviceRow, ReportRow, Rollout
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.contracts.drift import SourceRow
from edgetrain.errors import DataNotFound, DeviceNotFound
from edgetrain.federated.fleet.health import assess_health
from edgetrain.federated.fleet.rollouts import renumber_failure
from edgetrain.ids import is_id
from edgetrain.sdk.fleet.documents import (
    DeviceDocument,
    DevicesDocument,
    DeviceTask,
    RevokedDocument,
)
from edgetrain.sdk.fleet.whole_fleets import is_fleet, refuse_fleet
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.removals import format_time, revoke_device
from edgetrain.server.state.fleet.renaming import rename_device
from edgetrain.server.state.fleet.task_devices import TaskDevice


def list_devices(devices: DeviceStore, now: datetime | None = None) -> DevicesDocument:
    """List all devices by name, with their last reports and their health."""
    rollouts = {one.ordered.task: one for one in devices.rollouts()}
    timestamp = (now or datetime.now(UTC)).timestamp()
    # A device has one report for each task. `reports` has them by device, and `reporters` the devices' ids by task.
    reports: dict[str, list[ReportRow]] = {}
    reporters: dict[str, list[str]] = {}
    for report in devices.reports():
        reporters.setdefault(report.report.task, []).append(report.device)
        reports.setdefault(report.device, []).append(report)
    sources = {(row.source, row.task, row.version): row for row in devices.monitoring.list_sources()}
    # A check-in is a device's last request for training work, which also shows when it was last seen.
    check_ins = {(one.client, task): one for task, ids in reporters.items() for one in devices.check_ins(task, ids)}

    def describe(device: DeviceRow, row: ReportRow) -> DeviceTask:
        task = row.report.task
        # `TaskDevice` combines the device's rows to find when it was last seen, and whether it is absent from rounds.
        member = TaskDevice(device, row, check_ins.get((row.device, task)))
        # A device without a version looks up version 0, which has no counts.
        described = _task(row, rollouts.get(task), timestamp, sources.get((row.device, task, row.report.version or 0)))
        seen = {"seen_at": format_time(member.seen_at), "is_absent": member.is_absent}
        # `of_device` replaces the health of a revoked device by `revoked`.
        return described.model_copy(update=seen).of_device(device)

    rows = sorted((row for row in devices.devices() if not row.is_site), key=lambda row: (row.name, row.enrolled_at))
    return DevicesDocument(
        devices=tuple(
            DeviceDocument(
                device=row.device,
                name=row.name,
                fleet=row.fleet,
                enrolled_at=row.enrolled_at,
                revoked_at=row.revoked_at,
                suspended_at=row.suspended_at,
                tasks=tuple(describe(row, one) for one in reports.get(row.device, [])),
            )
            for row in rows
        ),
        rollouts=tuple(map(RolloutDocument.of, rollouts.values())),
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


def _task(row: ReportRow, rollout: Rollout | None, now: float, source: SourceRow | None) -> DeviceTask:
    """Describe a device's last report on a task, with its health at the time `now`.

    `rollout` is the task's roll-out, and `source` has the device's counts for the version that it runs.
    """
    report = row.report
    return DeviceTask(
        task=report.task,
        version=report.version,
        # A device names the signed order that failed, while operators know a roll-out by its number.
        failure=renumber_failure(report.failure, rollout),
        pictures=report.pictures,
        errors=report.errors,
        queued=report.queued,
        reported_at=row.reported_at,
        upgrade_for=row.upgrade_for,
        lacks=row.lacks,
        **assess_health(row, rollout, now, source).model_dump(),
    )
