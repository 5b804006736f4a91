"""Go through all devices' reports, and ask for attention to the devices that do not do their job (ADR 86).

WatchFleet calls this each minute. A pass over a large fleet takes several calls, so its position and its findings so
far are stored between them (`HealthSweep`).

One call of WatchFleet is a *tick*. A *report* is a device's latest status for one task, and a `Rollout` says which
version it should run. An *entry* (`Attention`) is a row in the state table that asks the operator to look at something.
This module writes those of the kind `devices` without a version; those with a version come from the judgement of the
fleet's drift. A `SourceRow` has the judgement of one device's input. The *causes* of each device's trouble are stored
too, so that a metric can count the new ones.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import chain, groupby, islice
from typing import Final

from edgetrain import limits
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import ReportRow, Rollout
from edgetrain.contracts.drift import Attention, HealthSweep, SourceRow, UnhealthyDevices
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.federated.fleet.health import list_causes
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.state.fleet.devices import DeviceStore

#: The processor time and the elapsed time that the sweep may take in one tick.
ALLOWANCE: Final = Allowance(processor_seconds=2, seconds=6)
#: A *page* is the devices that are checked together. A fleet that does not fill one is checked in each tick. For a
#: larger one, `PAUSE_SECONDS` pass between two passes.
PAGE_DEVICES: Final = 100
PAUSE_SECONDS: Final = 3_600
LOST: Final = f"it has not reported for {limits.DEVICE_LOST_SECONDS // 86_400} days: revoke it if it is gone"
#: Each device's reports, by its id.
Page = Mapping[str, Sequence[ReportRow]]


@dataclass(frozen=True)
class _Finding:
    """What is wrong with one device and task.

    `causes` are stored with the device. `words` is the text for the task's entry, or None if another entry already asks
    for attention to the problem.
    """

    device: str
    task: str
    causes: Sequence[str]
    words: str | None


def sweep_health(
    devices: DeviceStore,
    all_rollouts: Iterable[Rollout],
    attention: Iterable[Attention],
    measures: Measures,
    now: datetime,
) -> bool:
    """Continue the pass over all devices, as far as the time allows.

    Each task with unhealthy devices gets one entry. `attention` has all current entries. Returns whether these may have
    changed, so that the caller has to read them again.
    """
    monitoring = devices.monitoring
    stored = monitoring.findings.read_sweep()
    if now.timestamp() < stored.next_at:
        return False
    rollouts = {one.ordered.task: one for one in all_rollouts}
    entries = [one for one in attention if one.kind == "devices"]
    # `after` is the id of the last device that this pass has checked, or None between two passes.
    after = stored.after
    # `found` has this pass's unhealthy devices so far, by task. `news` counts the causes that this call finds anew.
    found = dict(stored.found)
    next_at = 0.0
    news = 0
    try:
        for page in ALLOWANCE.take(_read_pages(devices, after)):
            causes = _check_page(devices, page, rollouts, entries, now, found)
            news += monitoring.findings.record_devices(causes, after)
            # A short page ends the pass. If it was not also the first page, the fleet is large, and the next pass
            # waits.
            if len(page) < PAGE_DEVICES and after is not None:
                next_at = now.timestamp() + PAUSE_SECONDS
            after = max(page) if len(page) == PAGE_DEVICES else None
    finally:
        if news:
            measures.add("WatchFleetNewFindings", news)
    _update_entries(devices, entries, found, now, is_complete=after is None)
    sweep = HealthSweep(next_at=next_at) if after is None else HealthSweep(after=after, found=found)
    if sweep != stored:
        monitoring.findings.write_sweep(sweep)
    # The entries without a version are those that this sweep writes, and may just have cleared.
    return bool(found) or any(one.version is None for one in entries)


def _read_pages(devices: DeviceStore, after: str | None) -> Iterator[Page]:
    """Yield the pages of the devices that follow `after`. Only the last one is not full."""
    by_device = groupby(devices.reports_after(after), lambda row: row.device)
    while True:
        page = {device: list(reports) for device, reports in islice(by_device, PAGE_DEVICES)}
        yield page
        if len(page) < PAGE_DEVICES:
            return


def _check_page(
    devices: DeviceStore,
    page: Page,
    rollouts: Mapping[str, Rollout],
    entries: Sequence[Attention],
    now: datetime,
    found: dict[str, UnhealthyDevices],
) -> dict[str, list[str]]:
    """Add a page's unhealthy devices to `found`, by task. Return the causes of each of its devices."""
    sources = devices.monitoring.find_sources(chain.from_iterable(page.values()))
    findings = []
    for device, reports in page.items():
        # A device is lost only if its newest report, for any task, is too old.
        is_lost = min(_measure_age(row, now) for row in reports) > limits.DEVICE_LOST_SECONDS
        for row in reports:
            if (rollout := rollouts.get(task := row.report.task)) is None:
                continue
            if is_lost:
                findings.append(_Finding(device, task, [LOST], LOST))
            elif _measure_age(row, now) <= limits.DEVICE_LOST_SECONDS:  # otherwise it has moved to another task
                findings += _check_report(row, rollout, sources.get((device, task)), entries)
    # Only the devices that are not revoked get a name here, and the findings of all others are dropped.
    names = {
        row.device: row.name
        for row in devices.devices_by_id({finding.device for finding in findings})
        if row.revoked_at is None
    }
    causes: dict[str, list[str]] = {device: [] for device in page}
    for finding in findings:
        if finding.device not in names:
            continue
        causes[finding.device] += [f"{finding.task} {cause}" for cause in finding.causes]
        if finding.words is not None:
            count = found[finding.task].count if finding.task in found else 0
            found[finding.task] = UnhealthyDevices(count=count + 1, example=f"{names[finding.device]}: {finding.words}")
    return causes


def _check_report(
    row: ReportRow, rollout: Rollout, source: SourceRow | None, entries: Sequence[Attention]
) -> Iterator[_Finding]:
    """Yield the finding of a report, if the device is unhealthy.

    Faults of the device's input, which `source` has, count too, because the judgement of the fleet looks only at a
    sample of the devices. They get no `words` if the task's version already has an entry.
    """
    causes = list_causes(row, rollout)
    words = "; ".join(causes) or None
    if source is not None and source.drift is not None and source.drift.is_faulty:
        causes += [one.cause for one in source.drift.faults or ()]
        if words is None and not any((one.task, one.version) == (source.task, source.version) for one in entries):
            words = f"it {describe_drift(source.drift)}"
    if causes or words:
        yield _Finding(row.device, row.report.task, causes, words)


def _update_entries(
    devices: DeviceStore,
    entries: Sequence[Attention],
    found: Mapping[str, UnhealthyDevices],
    now: datetime,
    *,
    is_complete: bool,
) -> None:
    """Give each task in `found` its entry. Existing ones are rewritten or cleared only when the pass `is_complete`."""
    listed = {one.task for one in entries if one.version is None}
    for task, unhealthy in found.items():
        if task in listed and not is_complete:
            continue
        summary = f"Device {unhealthy.example}."
        if unhealthy.count > 1:
            summary += f" It is one of {unhealthy.count:,} devices that do not do their job."
        since = now.isoformat(timespec="seconds")
        devices.monitoring.renew_attention(
            Attention(task=task, kind="devices", version=None, since=since, is_alarming=True, summary=summary)
        )
    if is_complete:
        for task in listed - found.keys():
            devices.monitoring.clear_attention(task, "devices", None)


def _measure_age(row: ReportRow, now: datetime) -> float:
    """Return the seconds since a report arrived."""
    return (now - datetime.fromisoformat(row.reported_at)).total_seconds()
