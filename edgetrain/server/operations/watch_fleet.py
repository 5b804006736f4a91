"""The function WatchFleet, which runs each minute and watches the versions on devices and endpoints (ADR 86).

Each call, a *tick*, does these jobs, each within its allowance of time:

1. It adds the parts of counts that have arrived to their sources' rows.
2. It advances or halts staged roll-outs (`advance_stages.py`).
3. It judges the drift of the versions whose sources have ended a day (`signals.py`).
4. It checks the devices' health (`health_sweep.py`).
5. It stores the summaries of large fleets (`summarize_fleets.py`).
6. It publishes the metrics that the alarms watch.

All state is in the state table, so the next tick continues whatever is left.

*Counts* are histograms of a model's input and answers. A *source*, which is a device or the endpoint, sends them in
*parts*, which wait in the state table. Each source has a `WatchRow` for each version, with its counts by day. A
version's *reference* has the counts that were published with it, and *drift* is a change in the counts. An `Attention`,
or *entry*, is the row of something that an operator should look at. `measures` collects the metrics for CloudWatch, and
`failures.collect` keeps an error of its block until the end of the tick.
"""

import logging
from collections.abc import Iterable
from datetime import datetime
from functools import cache
from itertools import islice
from typing import Final

from edgetrain.aws.telemetry import Measures
from edgetrain.contracts import Rollout
from edgetrain.contracts.drift import ENDPOINT, Attention, Counts, ReceivedCounts, WatchRow
from edgetrain.errors import DataInvalid
from edgetrain.federated.fleet.watches import add_part, start_row
from edgetrain.server.operations.advance_stages import advance_stages
from edgetrain.server.operations.allowance import Allowance
from edgetrain.server.operations.failures import Failures
from edgetrain.server.operations.health_sweep import sweep_health
from edgetrain.server.operations.signals import Signals, read_reference
from edgetrain.server.operations.summarize_fleets import summarize_fleets
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.monitoring import MonitoringStore, locate_source
from edgetrain.storage.base import ObjectStore

logger = logging.getLogger(__name__)
#: Together with the allowances of the other jobs, these leave a quarter of the function's time-out spare.
PARTS_ALLOWANCE: Final = Allowance(processor_seconds=4, seconds=20)
JUDGEMENTS_ALLOWANCE: Final = Allowance(processor_seconds=2, seconds=6)


def watch_fleet(devices: DeviceStore, models: ObjectStore, measures: Measures, now: datetime) -> None:
    """Do a minute's work. It is safe to repeat, also concurrently.

    An error does not stop the other work. The first one is raised at the end.
    """
    monitoring = devices.monitoring
    failures = Failures()
    signals = Signals(devices, models, measures, now)
    # Both lists are read once in a tick, when they are first needed.
    list_rollouts = cache(devices.rollouts)
    list_attention = cache(monitoring.list_attention)
    with failures.collect("reading counts"):
        if (oldest := _add_waiting_parts(devices, models, failures)) is not None:
            # The metric is the age in seconds of the oldest part that is still waiting.
            measures.add("WatchFleetBacklog", max((now - datetime.fromisoformat(oldest)).total_seconds(), 0))
    with failures.collect("advancing stages"):
        advance_stages(devices, list_rollouts(), models, measures, now)
    for due in JUDGEMENTS_ALLOWANCE.take_shuffled(monitoring.list_due_judgements()):
        with failures.collect(f"judging version {due.version} of task {due.task}"):
            signals.judge(due)
    with failures.collect("checking the devices' health"):
        # True means that it may have changed the entries, which are then read again.
        if sweep_health(devices, list_rollouts(), list_attention(), measures, now):
            list_attention.cache_clear()
    with failures.collect("summarising large fleets"):
        summarize_fleets(devices, list_rollouts(), now)
    _feed_alarms(signals, list_attention(), failures)
    failures.raise_first()


def _feed_alarms(signals: Signals, entries: Iterable[Attention], failures: Failures) -> None:
    """Measure how many entries are alarming, and how many of their causes are new."""
    monitoring = signals.devices.monitoring
    alarming = []
    for attention in entries:
        # `review` clears an entry whose version no longer runs. If it fails, the entry still counts.
        is_kept = True
        with failures.collect(f"reviewing task {attention.task}"):
            is_kept = signals.review(attention)
        if is_kept and attention.is_alarming:
            alarming.append(attention)
    if alarming:
        signals.measures.add("WatchFleetAlarming", len(alarming))
    # Each text identifies a finding for as long as it lasts. An entry without causes is identified by its start.
    # `record` stores the texts, and returns how many the last tick did not have.
    causes = [f"{one.task} {one.kind} {one.version} {cause}" for one in alarming for cause in one.causes or [one.since]]
    news = monitoring.findings.record(causes)
    if alarming:  # a zero ends the alarm for new findings at once, where a missing value would not
        signals.measures.add("WatchFleetNewFindings", news)


def _add_waiting_parts(devices: DeviceStore, models: ObjectStore, failures: Failures) -> str | None:
    """Add the waiting parts of counts, in the order of their arrival.

    After an error, the later parts of that source and task wait too, so that their order is kept.

    Returns:
        When the oldest part that is still waiting has arrived, or None if there is none.
    """

    @cache
    def find_reference(task: str, version: int) -> Counts | None:
        """Return None for a damaged reference, because waiting parts would fill the head of the queue."""
        try:
            return read_reference(models, task, version)
        except DataInvalid:
            with failures.collect(f"reading the reference of task {task}"):
                raise
        return None

    find_rollout = cache(devices.rollout)
    # When a failed part arrived, by task and source. An entry is made before each try, and deleted after a success.
    blocked: dict[tuple[str, str], str] = {}
    waiting = devices.monitoring.read_received()
    for key, received in PARTS_ALLOWANCE.take(waiting):
        task = received.task
        if (task, received.source) in blocked:
            continue
        blocked[task, received.source] = received.received_at
        with failures.collect(f"adding counts of task {task}"):
            _store_part(devices.monitoring, received, find_reference(task, received.part.version), find_rollout(task))
            devices.monitoring.delete_received(key)
            del blocked[task, received.source]
    # `waiting` is an iterator, so its next item is the first part for which there was no time.
    return min([*blocked.values(), *(received.received_at for _, received in islice(waiting, 1))], default=None)


def _store_part(
    monitoring: MonitoringStore, received: ReceivedCounts, reference: Counts | None, rollout: Rollout | None
) -> None:
    """Add a part to its source's row, and request the fleet's judgement if the part has ended a day.

    A part that can never be added is logged and dropped.
    """
    task = received.task
    version = received.part.version
    source = received.source
    # During a staged roll-out, a device's answers are also summed for the current stage, which began at this time.
    began_at = None
    if source != ENDPOINT and rollout is not None and rollout.stages is not None and rollout.is_staged:
        began_at = rollout.stages.began_at

    def add(known: WatchRow | None) -> WatchRow:
        # A source's first row for a version takes over the columns' histories from the row of its last judged version.
        known = known or start_row(received, monitoring.find_latest_watch(task, source))
        return add_part(known, received, reference, began_at)

    try:
        row = monitoring.change_watch(task, version, source, add)
    except ValueError as error:
        logger.warning("counts of %s for task %s are dropped: %s", source, task, error)
        return
    # The row was judged at this part's time only if the part has ended a day.
    if row.judged_at == received.received_at:
        monitoring.request_judgement(task, version, locate_source(source))
