"""Describe enrolled devices, for the API, the commands and Python.

What is known about a device is spread over the state table: its own row, its last *report* for each task whose model it
runs, and its *check-in* for each task that it trains. Callers read these in the way that suits their number of devices,
and `describe_devices` joins them.

A device's *health* in a task is judged from its report and the task's roll-out (`federated/fleet/health.py`). It is
*absent* if a round has waited for it in vain and it has not returned. A *source* has the judgement of its drift.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Literal

from edgetrain.contracts import CheckIn, DeviceRow, ReportRow, Rollout
from edgetrain.contracts.drift import SourceRow
from edgetrain.contracts.listed.devices import DeviceEntry, DeviceModelEntry, DeviceTraining
from edgetrain.federated.fleet.health import assess_health
from edgetrain.federated.fleet.rollouts import renumber_failure
from edgetrain.server.state.fleet.removals import format_time
from edgetrain.server.state.fleet.task_devices import TaskDevice


def describe_devices(
    rows: Iterable[DeviceRow],
    *,
    reports: Iterable[ReportRow],
    check_ins: Mapping[str, Iterable[CheckIn]],
    rollouts: Iterable[Rollout],
    sources: Iterable[SourceRow],
    now: float,
) -> tuple[DeviceEntry, ...]:
    """Return devices with their reports, their health and their part in rounds.

    Args:
        rows: The devices, in the order of the result.
        reports: Their reports. Those of other devices are ignored, here and in the other arguments.
        check_ins: Their check-ins by task.
        rollouts: The roll-outs of all tasks.
        sources: The judgements of their drift, at least for the versions that they run.
        now: The time in seconds since 1970.
    """
    rollout_of = {rollout.ordered.task: rollout for rollout in rollouts}
    source_of = {(source.source, source.task, source.version): source for source in sources}
    # Both are by device id, and then by task.
    reported = defaultdict[str, dict[str, ReportRow]](dict)
    for report in reports:
        reported[report.device][report.report.task] = report
    asked = defaultdict[str, dict[str, CheckIn]](dict)
    for task in sorted(check_ins):
        for check_in in check_ins[task]:
            asked[check_in.client][task] = check_in

    def describe_report(device: DeviceRow, row: ReportRow) -> DeviceModelEntry:
        report = row.report
        rollout = rollout_of.get(report.task)
        member = TaskDevice(device, row, asked[device.device].get(report.task))
        # A device without a version looks up version 0, which has no counts.
        source = source_of.get((device.device, report.task, report.version or 0))
        return DeviceModelEntry(
            # `of_device` replaces the health by `revoked` if the device is revoked.
            **dict(assess_health(row, rollout, now, source).of_device(device)),
            task=report.task,
            version=report.version,
            # A device names the signed order that failed, while operators know a roll-out by its number.
            failure=renumber_failure(report.failure, rollout),
            pictures=report.pictures,
            errors=report.errors,
            queued=report.queued,
            reported_at=row.reported_at,
            seen_at=format_time(member.seen_at),
            is_absent=member.is_absent,
            upgrade_for=row.upgrade_for,
            lacks=row.lacks,
        )

    def describe(row: DeviceRow) -> DeviceEntry:
        own_reports = reported[row.device].values()
        own_check_ins = asked[row.device]
        # Each contact as (time, version of Edgetrain), the latest first. Such times can be sorted as strings.
        seen = [(format_time(check_in.seen_at), check_in.software) for check_in in own_check_ins.values()]
        seen += [(report.reported_at, report.report.software) for report in own_reports]
        seen.sort(key=lambda contact: contact[0], reverse=True)
        return DeviceEntry(
            device=row.device,
            name=row.name,
            fleet=row.fleet,
            state=_get_state(row),
            enrolled_at=row.enrolled_at,
            suspended_at=row.suspended_at,
            revoked_at=row.revoked_at,
            seen_at=seen[0][0] if seen else None,
            software=next((software for _, software in seen if software is not None), None),
            models=tuple(describe_report(row, report) for report in own_reports),
            training=tuple(_training(row, task, check_in) for task, check_in in own_check_ins.items()),
        )

    return tuple(map(describe, rows))


def _get_state(row: DeviceRow) -> Literal["enrolled", "suspended", "revoked"]:
    if row.revoked_at:
        return "revoked"
    return "suspended" if row.suspended_at else "enrolled"


def _training(device: DeviceRow, task: str, row: CheckIn) -> DeviceTraining:
    """Return the entry for a device's part in training one task, from its check-in `row`."""
    return DeviceTraining(
        task=task,
        examples=row.availability.examples,
        seen_at=format_time(row.seen_at),
        counted=row.counted,
        refused=row.refused,
        reason=row.reason,
        suspended_at=row.set_aside_at,
        # The device's report (None here) has no part in this.
        is_absent=TaskDevice(device, None, row).is_absent,
    )
