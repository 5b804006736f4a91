"""Advance or halt the staged roll-outs whose stage is due to be judged, and keep the share of small fleets.

WatchFleet calls this each minute. It reads the evidence: the reports of the selected devices, and their counts of
answers with the new and the previous version. `advance_rollout` decides. Only the roll-out's row changes, so nothing
has to be signed, and a repeated call is safe.

In each *stage*, a roll-out gives the new version to a larger percentage of a task's devices. These are the *selected*
ones. The roll-out's *order* is the signed record that names the new and the previous version. A
*report* is a device's latest status, and a `WatchRow` has its *counts* with one version: histograms of its inputs and
answers. A *tick* is one call of WatchFleet.

A fleet may be too large to read in one tick, so a stage is judged by samples.
"""

from collections.abc import Iterable
from datetime import datetime
from itertools import islice
from typing import Final

from edgetrain import limits
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import ReportRow, Rollout
from edgetrain.contracts.drift import WatchRow
from edgetrain.federated.fleet.selection import compute_place, make_selector
from edgetrain.federated.fleet.stage_answers import Evidence
from edgetrain.federated.fleet.stages import advance_rollout, follow_fleet, follows_fleet, is_check_due
from edgetrain.server.operations.allowance import Allowance, take_sample
from edgetrain.server.operations.failures import Failures
from edgetrain.server.operations.signals import read_reference
from edgetrain.server.state.change_entries import caused_by
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.task_devices import DeviceSample
from edgetrain.storage.base import ObjectStore

#: The time that this job may take in one tick. The roll-outs that are left over wait for the next tick.
ALLOWANCE: Final = Allowance(processor_seconds=2, seconds=6)
#: The sample of a large fleet holds few of a small stage's devices. So `_read_reports` searches up to `SEARCHED_IDS`
#: ids, until it has `WANTED_DEVICES` selected ones.
SEARCHED_IDS = 10_000
WANTED_DEVICES = 250
#: The size of each sample of counts, as a fraction of what one judgement may hold. A stage has three samples: the
#: selected devices with the new version, those with the previous version, and the other devices.
SAMPLE_SHARE: Final = 0.25


def advance_stages(
    devices: DeviceStore, rollouts: Iterable[Rollout], models: ObjectStore, measures: Measures, now: datetime
) -> None:
    """Judge the stages that are due, in a random order and as far as the time allows.

    `models` is ModelsBucket, and `measures` counts the roll-outs that are halted, as a CloudWatch metric. One task's
    error is raised only after the other tasks have been judged.
    """
    failures = Failures()
    read = 0
    for stored in ALLOWANCE.take_shuffled(one for one in rollouts if follows_fleet(one) or _is_due(one, now)):
        task = stored.ordered.task
        with failures.collect(task), caused_by("stage"):
            rollout = stored
            if follows_fleet(rollout):
                candidates = devices.task_devices.find_candidates(task, now.timestamp(), with_sharing=rollout.is_staged)
                read += len(candidates.ids)
                rollout = follow_fleet(rollout, candidates, now)
            if rollout.stages is not None and _is_due(rollout, now):
                evidence = _read_evidence(devices, models, rollout, now.timestamp())
                read += len(evidence.candidates.ids)
                rollout = advance_rollout(rollout, rollout.stages, evidence, now)
            if rollout != stored and _store_judgement(devices, stored, rollout) and rollout.state == "HALTED":
                measures.add("WatchFleetHalted")
        # All tasks' devices are rows of one partition, which delivers only a few samples in a second.
        if read >= limits.SAMPLED_DEVICES:
            break
    failures.raise_first()


def _is_due(rollout: Rollout, now: datetime) -> bool:
    return rollout.stages is not None and rollout.is_staged and is_check_due(rollout.stages, now)


def _store_judgement(devices: DeviceStore, read: Rollout, judged: Rollout) -> bool:
    """Store a judged roll-out, and return whether it was stored.

    It is not if an operator, a device's failure or another tick has changed the roll-out since it was `read`.
    """
    # `change_rollout` passes the stored row to the function, writes what that returns, and returns the same object.
    return devices.change_rollout(read.ordered.task, lambda row: row if row and row != read else judged) is judged


def _read_reports(devices: DeviceStore, rollout: Rollout, sample: DeviceSample, now: float) -> list[ReportRow]:
    """Return the reports of a task's sample, and of further selected devices if it has too few of them."""
    order = rollout.ordered
    is_selected = make_selector(rollout)
    record = devices.task_devices
    reports = sample.reports
    missing = WANTED_DEVICES - sum(is_selected(row.device) for row in reports)
    # An exact count means that the sample has all of the task's devices.
    if sample.count.is_exact or missing <= 0:
        return reports
    # The devices of the sample are skipped. `read_reporters` yields the ids of those that have reported on the task.
    known = {*sample.candidates.ids}
    searched = islice(record.read_reporters(order.task), SEARCHED_IDS)
    chosen = (device for device in searched if device not in known and is_selected(device))
    return reports + [one.report for one in record.find(order.task, islice(chosen, missing), now) if one.report]


def _read_evidence(devices: DeviceStore, models: ObjectStore, rollout: Rollout, now: float) -> Evidence:
    """Read the reports and the samples of counts by which a stage is judged.

    Of the selected devices, it prefers those that have reported last. Of the others, which serve as a control group, it
    prefers those that the roll-out would select next.
    """
    order = rollout.first_order
    monitoring = devices.monitoring
    sample = devices.task_devices.sample(order.task, now)
    reports = _read_reports(devices, rollout, sample, now)
    latest_first = sorted(reports, key=lambda row: row.reported_at, reverse=True)
    # `chosen` keeps the order of `latest_first`. The order matters, because `take_sample` takes the first rows.
    chosen = [*filter(make_selector(rollout), (row.device for row in latest_first))]
    others = sorted({row.device for row in reports} - {*chosen}, key=lambda device: compute_place(order, device))

    def read_sample(version: int | None, sources: list[str]) -> dict[str, WatchRow]:
        if version is None:
            return {}
        return take_sample(monitoring.find_watches(order.task, version, sources), SAMPLE_SHARE)

    new = read_sample(order.version, chosen)
    old = read_sample(order.previous, chosen) | read_sample(order.previous, others)
    return Evidence(
        candidates=sample.candidates._replace(sharing=frozenset({*new, *old})),
        reports=reports,
        new=new,
        old=old,
        # The counts on the previous version's test set. A first roll-out has no previous version, and uses the new
        # one's.
        reference=read_reference(models, order.task, order.previous or order.version),
    )
