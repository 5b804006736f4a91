"""The tick WatchFleet: add the counts that have arrived, judge them, advance roll-outs, and feed the alarm (ADR 86)."""

import logging
from datetime import datetime
from functools import cache, partial
from typing import Final

from edgetrain.common.telemetry import Measures
from edgetrain.contracts import Rollout
from edgetrain.contracts.drift import ENDPOINT, Counts, ReceivedCounts
from edgetrain.federated.fleet.watches import add_part
from edgetrain.server.operations.advance_stages import advance_stages
from edgetrain.server.operations.failures import Failures
from edgetrain.server.operations.signals import Signals, read_reference
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore, locate_source
from edgetrain.storage.base import ObjectStore

logger = logging.getLogger(__name__)
#: Further parts wait for the next tick.
MAX_PARTS: Final = 1_000


def watch_fleet(devices: DeviceStore, models: ObjectStore, measures: Measures, now: datetime) -> None:
    """Do a minute's work. It is safe to repeat, also concurrently. One task's error is raised after the work for all others."""
    monitoring, failures, signals = devices.monitoring, Failures(), Signals(devices, models, measures, now)
    with failures.collect("reading counts"):
        _add_waiting_parts(devices, models, failures)
    with failures.collect("advancing stages"):
        advance_stages(devices, monitoring, models, measures, now)
    for due in monitoring.list_due_judgements():
        with failures.collect(f"judging version {due.version} of task {due.task}"):
            signals.judge(due)
    alarming = 0
    for attention in monitoring.list_attention():
        is_kept = True
        with failures.collect(f"reviewing task {attention.task}"):
            is_kept = signals.review(attention)
        alarming += is_kept and attention.is_alarming
    if alarming:
        measures.add("WatchFleetAlarming", alarming)
    failures.raise_first()


def _add_waiting_parts(devices: DeviceStore, models: ObjectStore, failures: Failures) -> None:
    """Add the parts in the order of their arrival. After an error, the later ones of that source and task wait, too."""
    find_reference, find_rollout = cache(partial(read_reference, models)), cache(devices.rollout)
    blocked, added = set[tuple[str, str]](), 0
    for key, received in devices.monitoring.read_received():
        task = received.task
        if (task, received.source) in blocked:
            continue
        blocked.add((task, received.source))
        with failures.collect(f"adding counts of task {task}"):
            _store_part(devices.monitoring, received, find_reference(task, received.part.version), find_rollout(task))
            devices.monitoring.delete_received(key)
            blocked.remove((task, received.source))
            added += 1
        if added == MAX_PARTS:
            return


def _store_part(
    monitoring: MonitoringStore, received: ReceivedCounts, reference: Counts | None, rollout: Rollout | None
) -> None:
    """Add a part to its source's row, and request the fleet's judgement after a day's end. Log one that can never be added."""
    task, version, source = received.task, received.part.version, received.source
    began_at = None
    if source != ENDPOINT and rollout is not None and rollout.stages is not None and rollout.is_staged:
        began_at = rollout.stages.began_at
    try:
        row = monitoring.change_watch(task, version, source, lambda row: add_part(row, received, reference, began_at))
    except ValueError as error:
        logger.warning("counts of %s for task %s are dropped: %s", source, task, error)
        return
    if row.judged_at == received.received_at:
        monitoring.request_judgement(task, version, locate_source(source))
