"""Advance or halt the roll-outs whose stage is due. It signs nothing, and is safe to repeat."""

from datetime import datetime

from edgetrain.common.telemetry import Measures
from edgetrain.contracts import Rollout
from edgetrain.contracts.drift import WatchRow
from edgetrain.federated.fleet.stages import Evidence, advance_rollout, is_check_due
from edgetrain.federated.fleet.watches import drop_inputs
from edgetrain.server.operations.failures import Failures
from edgetrain.server.operations.signals import read_reference
from edgetrain.server.state.fleet.devices import DeviceStore, list_enrolled_ids
from edgetrain.server.state.fleet.monitoring import MonitoringStore
from edgetrain.storage.base import ObjectStore


def advance_stages(
    devices: DeviceStore, monitoring: MonitoringStore, models: ObjectStore, measures: Measures, now: datetime
) -> None:
    """Judge each stage that is due. One task's error is raised after the other tasks have been judged."""

    def advance(read: Rollout) -> None:
        if read.stages is None or not read.is_staged or not is_check_due(read.stages, now):
            return
        judged = advance_rollout(read, read.stages, _read_evidence(devices, monitoring, models, read), now)
        # An operator, a failure or another tick may have changed it in the meantime.
        stored = devices.change_rollout(read.ordered.task, lambda row: row if row and row != read else judged)
        if stored is judged and judged.state == "HALTED":
            measures.add("WatchFleetHalted")

    failures = Failures()
    for rollout in devices.rollouts():
        with failures.collect(rollout.ordered.task):
            advance(rollout)
    failures.raise_first()


def _read_evidence(
    devices: DeviceStore, monitoring: MonitoringStore, models: ObjectStore, rollout: Rollout
) -> Evidence:
    order = rollout.ordered

    def read_answers(version: int) -> dict[str, WatchRow]:
        return {row.source: drop_inputs(row) for row in monitoring.read_watches(order.task, version)}

    return Evidence(
        enrolled=frozenset(list_enrolled_ids(devices)),
        reports=[row for row in devices.reports() if row.report.task == order.task],
        new=read_answers(order.version),
        old=read_answers(order.previous) if order.previous else {},
        reference=read_reference(models, order.task, order.previous or order.version),
    )
