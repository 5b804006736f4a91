"""Judge from a device's last report whether it does its job, and word the reasons.

A *roll-out* assigns a version of a task's model to each device. Devices poll for it, install it, and then report. A
*tick* is one invocation of the function that advances roll-outs each minute. *Drift* is a change of a device's input,
which is judged by the day from the counts that it shares.

The first state that applies is a device's health: "unhealthy" if it has a fault or refuses much of its input, "silent"
if its report is too old, "waiting" if it runs no version or not yet its assigned one, and else "healthy".
"""

from datetime import datetime, timedelta
from typing import Final

from edgetrain import limits
from edgetrain.contracts import ReportRow, Rollout
from edgetrain.contracts.devices import DeviceHealth, DeviceProblem, DeviceState, Health, RefusalCause, RefusedInput
from edgetrain.contracts.drift import DriftState, SourceRow
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.federated.fleet.rollouts import advise_upgrade, version_for
from edgetrain.federated.protocol.features import EDGETRAIN
from edgetrain.notes import Note, has_code

#: For this time after a roll-out has changed, a device may still report its old version, because it may have polled
#: before the change. That is two ticks, because a tick records its own start as the time of its changes.
INSTALLING_TIME: Final = timedelta(seconds=2 * limits.TICK_SECONDS)
PROBLEMS: Final[dict[DeviceProblem, str]] = {
    "disk_full": "its disk is full",
    "disk_unwritable": "its disk cannot be written",
    "download_failed": "the download of its version failed, and is retried",
    "rollout_outdated": (
        "it rejects the roll-out as older than one that it has seen: after a restored backup, roll out again"
    ),
    "rollout_invalid": (
        "it rejects the roll-out, which its publisher has not signed for it: after a change of key, enrol it again"
    ),
    # A `Note` is a string with a code, by which `list_causes` recognises this entry.
    "own_model": Note("its owner runs another version with `device run --model`", "own_model"),
}
CAUSES: Final[dict[RefusalCause, str]] = {
    "missing_columns": "missing columns",
    "invalid_values": "values or a shape that the version does not take",
    "wrong_kind": "a kind of input that the version does not take",
    "unreadable": "unreadable files or lines",
    "camera": "no usable image from the camera",
    "model_failed": "errors of the model",
    "gaps": "gaps in a recording, or jumps of its clock",
}


def describe_cause(cause: RefusalCause, columns: tuple[str, ...]) -> str:
    """Return why input was refused, in words."""
    return CAUSES[cause] + (f" ({', '.join(columns)})" if columns else "")


def is_serious(refused: RefusedInput) -> bool:
    """Return whether so much input was refused that the device is unhealthy."""
    return refused.count / refused.total >= limits.DEVICE_REFUSED_SHARE


def assess_health(row: ReportRow, rollout: Rollout | None, now: float, source: SourceRow | None = None) -> DeviceHealth:
    """Compare a device's last report with its task's current roll-out.

    `source` has the device's drift, and is None if it shares no counts. `now` is in seconds since 1970.
    """
    report = row.report
    refused = row.report.refused
    assigned = None if rollout is None else version_for(rollout, row.device)
    reasons = _list_faults(row, rollout)
    reported_at = datetime.fromisoformat(row.reported_at)
    # The device is behind if it is assigned a version, and runs another one or none.
    is_behind = assigned not in {None, report.version}
    drift, summary = _summarize_drift(source)
    # Only drift that shows a fault of the input makes a device unhealthy. A mere change does not.
    if summary and source and source.drift and source.drift.is_faulty:
        reasons.append(summary)
    health: Health = "healthy"
    if reasons or (refused is not None and is_serious(refused)):
        health = "unhealthy"
    elif now - reported_at.timestamp() > limits.DEVICE_SILENT_SECONDS:
        health = "silent"
    elif is_behind or report.version is None:
        health = "waiting"
    # Refused input is always mentioned, even if there is too little of it to make the device unhealthy.
    if refused is not None:
        cause = describe_cause(refused.cause, refused.columns)
        reasons.append(f"it refused {refused.count:,} of {refused.total:,} recent inputs: {cause}")
    return DeviceHealth(
        assigned_version=assigned,
        health=health,
        reasons=tuple(reasons),
        problems=report.problems,
        refused=refused,
        drift=drift,
        drift_summary=summary,
    )


def summarize_report(row: ReportRow, rollout: Rollout | None, now: datetime) -> DeviceState:
    """Return the entry in a device's history for a report that has just arrived."""
    return DeviceState(
        at=now.isoformat(timespec="milliseconds"),
        task=row.report.task,
        version=row.report.version,
        health=assess_health(row, rollout, now.timestamp()).health,
        causes=tuple(list_causes(row, rollout)),
    )


def list_causes(row: ReportRow, rollout: Rollout | None) -> list[str]:
    """Return why a report is unhealthy, in words that stay the same while the cause lasts.

    A model that the device's owner has chosen is deliberate, so it is not listed.
    """
    causes = [fault for fault in _list_faults(row, rollout) if not has_code(fault, "own_model")]
    if (refused := row.report.refused) is not None and is_serious(refused):
        causes.append(f"it refuses input: {describe_cause(refused.cause, refused.columns)}")
    return causes


def _list_faults(row: ReportRow, rollout: Rollout | None) -> list[str]:
    """Return what is wrong with a device itself, and not with its input."""
    problems = [PROBLEMS[problem] for problem in row.report.problems]
    assigned = None if rollout is None else version_for(rollout, row.device)
    # What it has lacked for another version no longer counts.
    if row.lacks is not None and (row.lacks == EDGETRAIN or row.upgrade_for == assigned):
        return [advise_upgrade(assigned, row.lacks), *problems]
    if rollout is None:
        return problems
    faults = [*_list_version_faults(row, rollout), *problems]
    # A device installs its version before it reports, so a late report with another version shows a failure.
    is_due = datetime.fromisoformat(row.reported_at) > datetime.fromisoformat(rollout.changed_at) + INSTALLING_TIME
    if not faults and is_due and assigned not in {None, row.report.version}:
        return [f"it has not installed version {assigned}: its log has the reason"]
    return faults


def _summarize_drift(source: SourceRow | None) -> tuple[DriftState | None, str | None]:
    """Return the state of a device's last judged day, and its words, if the device shares counts."""
    if source is None:
        return None, None
    if source.drift is None:
        return "learning", "it is counting its first day"
    return source.drift.state, f"it {describe_drift(source.drift)}"


def _list_version_faults(row: ReportRow, rollout: Rollout) -> list[str]:
    """Return why a version of this roll-out does not run. What concerned an earlier roll-out no longer counts."""
    failure = row.report.failure
    # The *order* is the roll-out's signed instruction to devices, and gets a new sequence number at each renewal.
    # `has_order` accepts the numbers of the first order and of all renewals.
    if failure is not None and rollout.has_order(failure.sequence):
        return [f"version {failure.version} failed: {failure.reason}"]
    return []
