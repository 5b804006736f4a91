"""`POST /device/reports`: store a device's state, and halt a roll-out whose version fails on too many devices.

A *roll-out* orders a version onto a share of a task's devices. Each device reports which version it runs, and whether
one has failed there. A report may also carry *counts*: histograms of what its model has seen, for detecting drift.

A roll-out's *order* is the signed instruction that devices follow. It names the `version` for the selected devices, and
the `previous` one for all others. `halts_at` is the number of failed devices that halts the roll-out. `measures`
collects the function's CloudWatch metrics.
"""

from collections.abc import Callable
from datetime import datetime

from edgetrain import limits
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import DeviceReport, ReportRow, Rollout, VersionFailure
from edgetrain.contracts.drift import ReceivedCounts
from edgetrain.errors import RequestRefused
from edgetrain.federated.fleet.health import summarize_report
from edgetrain.federated.fleet.rollouts import advise_upgrade, count_chosen, find_lack, stands_still, version_for
from edgetrain.migrations.protocol.features import read_features
from edgetrain.server.api.callers import changing
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.state.change_entries import caused_by
from edgetrain.server.state.fleet.devices import DeviceStore


def add_device_report(
    devices: DeviceStore, measures: Measures, now: Callable[[], datetime], request: Request
) -> Response:
    """Store the report, and pass its counts on to the monitoring.

    A failure of the version that is being rolled out counts once for each device.

    Raises:
        RequestRefused: the body is not a report, its token was used before, or the device has to be upgraded. In the
            last case the report is still stored.
    """
    # The route has no query parameters, so this only refuses any that were sent.
    parameters(request)
    report = read_body(request, DeviceReport, limits.MESSAGE_BYTES + limits.MAX_COUNTS_BYTES)
    # The counts go to the monitoring, and the report is stored without them.
    part = report.counts
    report = report.model_copy(update={"counts": None})
    if part and part.counts and (size := len(part.counts.model_dump_json().encode())) > limits.MAX_COUNTS_BYTES:
        raise RequestRefused(
            f"the counts have {size} bytes: expected at most {limits.MAX_COUNTS_BYTES}", code="body_invalid"
        )
    # This uses up the request's token, which is valid for one change, and returns the device's id.
    device = changing(devices, request)
    moment = now()
    reported_at = moment.isoformat(timespec="seconds")
    rollout = devices.rollout(report.task)
    # Counts of other versions come from a device that was away, and concern nothing that should still run.
    if part and rollout and part.version in (rollout.ordered.version, rollout.ordered.previous):
        devices.monitoring.receive(ReceivedCounts(task=report.task, source=device, received_at=reported_at, part=part))
    # The headers say what the device can run. `lack` names what it is missing for the version that it is assigned.
    lack = find_lack(rollout, device, read_features(request.headers))
    upgrade_for = version_for(rollout, device) if rollout and lack else None
    row = ReportRow(device=device, report=report, reported_at=reported_at, upgrade_for=upgrade_for, lacks=lack)
    devices.put_report(row, summarize_report(row, rollout, moment))
    if lack is not None:
        raise RequestRefused(advise_upgrade(upgrade_for, lack), code="upgrade_needed")
    if rollout is not None:
        # Each report adds 0 or 100, so the metric's average is the percentage of reports that show a stalled roll-out.
        measures.add("AddDeviceReportStalled", 100 * stands_still(rollout, device, report, moment))
        if report.failure is not None and _is_of(rollout, report.failure):
            _count_failure(devices, measures, rollout, device, report.failure, moment)
    return Response(204, None, {"Cache-Control": NO_STORE})


@caused_by("failures")
def _count_failure(
    devices: DeviceStore, measures: Measures, current: Rollout, device: str, failure: VersionFailure, moment: datetime
) -> None:
    """Count a failure of the version in the current roll-out, and halt the roll-out if there are enough.

    The threshold follows the task's devices as they are now: some may have joined or left since the roll-out began.
    """
    task = current.ordered.task
    # A roll-out's order gets a new sequence number whenever it is renewed. Failures are counted under the first one, so
    # that the count lasts through the whole roll-out.
    first = current.first_order.sequence
    is_new_failure, failed = devices.fail(task, device, failure.model_copy(update={"sequence": first}))
    if is_new_failure:
        measures.add("AddDeviceReportFailed")
    # A repeated failure matters only if the threshold is reached but the halt has not been stored yet.
    if current.state == "HALTED" or (not is_new_failure and failed < current.halts_at):
        return
    # These are the task's devices, or a sample of them. From them, `count_chosen` computes `halts_at` anew.
    candidates = devices.task_devices.find_candidates(task, moment.timestamp(), size=limits.SMALL_FLEET_DEVICES)

    def halted(rollout: Rollout | None) -> Rollout:
        """Return the stored roll-out, halted if it is still the failing one and has enough failures."""
        latest = rollout or current
        if not _is_of(latest, failure) or latest.state == "HALTED":
            return latest
        latest = count_chosen(latest, candidates)
        if failed < latest.halts_at:
            return latest
        changed_at = moment.isoformat(timespec="seconds")
        reason = f"version {failure.version} failed on {failed:,} of the selected devices: {failure.reason}"
        return latest.model_copy(update={"state": "HALTED", "changed_at": changed_at, "halt_reason": reason})

    # The store passes its latest roll-out to `halted`, because another request may have changed it meanwhile.
    if devices.change_rollout(task, halted).state == "HALTED":
        measures.add("AddDeviceReportHalted")


def _is_of(rollout: Rollout, failure: VersionFailure) -> bool:
    """Return whether a failure is that of this roll-out's version, under one of its orders."""
    return rollout.has_order(failure.sequence) and rollout.ordered.version == failure.version
