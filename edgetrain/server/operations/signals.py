"""Judge the drift of all sources of a version together: its devices, or its endpoint.

WatchFleet calls this when a source has ended a day. The result becomes a point in the version's chart and a metric,
and, if it is alarming, an entry that asks for an operator's attention.

*Drift* is a change in the inputs or answers of a model. A *source* counts these day by day, and its `place` is
`devices` or `endpoint`. The counts are compared with the source's own first days, and with the *reference*: the counts
that were published with the version. A `DueJudgement` is a stored request to judge one place. An entry is an
`Attention`, whose `kind` is a place, `evaluation` or `schedule`. A *tick* is one call of WatchFleet, which runs each
minute.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import islice
from typing import Final

from edgetrain import keys, limits
from edgetrain.aws.telemetry import Measures
from edgetrain.contracts.drift import ENDPOINT, Attention, Counts, DriftPoint, DueJudgement, Reference, Watch
from edgetrain.federated.fleet.drift import judge_fleet, measure_change
from edgetrain.federated.fleet.drift_words import describe_fleet
from edgetrain.server.operations.allowance import take_sample
from edgetrain.server.state.fleet.attention import is_in_use, raise_attention
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.storage.base import ObjectStore, find_record

#: A version with more sources is judged at most once an hour, because that reads the counts of all.
MAX_PROMPT_SOURCES: Final = 100
MAX_NAMED_DEVICES: Final = 10


def read_reference(models: ObjectStore, task: str, version: int) -> Counts | None:
    """Return a version's reference histograms, if it has any."""
    reference = find_record(models, keys.model_file(task, version, keys.REFERENCE_FILE), Reference)
    return None if reference is None else reference.counts


@dataclass(frozen=True)
class Signals:
    """The judgements of one tick."""

    devices: DeviceStore
    models: ObjectStore
    measures: Measures
    now: datetime

    def judge(self, due: DueJudgement) -> None:
        """Judge the last days of a version's devices, or of its endpoint.

        If a large fleet was judged within the last hour, nothing happens, and `due` stays stored for a later tick.
        """
        monitoring = self.devices.monitoring
        hour_ago = (self.now - timedelta(hours=1)).isoformat(timespec="seconds")
        recent = monitoring.list_drift(due.task, due.version, hour_ago)
        if any(point.place == due.place and point.sources > MAX_PROMPT_SOURCES for point in recent):
            return
        point = self._build_point(due)
        monitoring.add_drift(due.task, point)
        if point.is_alarming:
            # Only the endpoint's faults are named, because `sweep_health` announces those of each device.
            causes = [one.cause for one in point.drift.faults or () if due.place == "endpoint"]
            raise_attention(self.devices, self.models, due.task, point, causes)
        else:
            monitoring.clear_attention(due.task, due.place, due.version)
        # The distances are fractions, and the metrics are in percent.
        if point.sources:
            self.measures.add("WatchFleetDistance", 100 * measure_change(point.drift), task=due.task)
        if (difference := point.drift.from_reference) is not None:
            self.measures.add("WatchFleetReferenceDistance", 100 * difference.distance, task=due.task)
        monitoring.finish_judgement(due)

    def review(self, attention: Attention) -> bool:
        """Clear an entry if nothing runs its version, and return whether it stays.

        A fault is judged again each hour, because its devices may be revoked or silent by now.
        """
        task = attention.task
        kind = attention.kind
        version = attention.version
        # The schedules and the health sweep clear these entries themselves.
        if kind == "schedule" or version is None:
            return True
        if not is_in_use(self.devices, self.models, attention):
            self.devices.monitoring.clear_attention(task, kind, version)
            return False
        # The other kinds are places. One tick in each hour has the minute 0.
        if kind != "evaluation" and self.now.minute == 0:
            self.devices.monitoring.request_judgement(task, version, kind)
        return True

    def _build_point(self, due: DueJudgement) -> DriftPoint:
        """Judge the sources together, and return the result as a point of the version's chart."""
        watches, names = self._read_last_days(due)
        fleet = judge_fleet(watches, read_reference(self.models, due.task, due.version))
        changed = [(names[source], drift) for source in fleet.changed if (drift := watches[source].drift)]
        # Faulty sources come first, and then the most changed ones.
        changed.sort(key=lambda one: (not one[1].is_faulty, -measure_change(one[1]), one[0]))
        only_device = None
        if due.place != "endpoint" and len(names) == 1:
            (only_device,) = names.values()
        return DriftPoint(
            at=self.now.isoformat(timespec="seconds"),
            version=due.version,
            place=due.place,
            drift=fleet.drift,
            scope=fleet.scope,
            sources=len(watches),
            changed=len(changed),
            devices=tuple(name for name, _ in changed[:MAX_NAMED_DEVICES] if name != ENDPOINT),
            only_device=only_device,
            is_alarming=fleet.is_alarming,
            summary=describe_fleet(due.place, fleet, list(names.values()), changed),
        )

    def _read_last_days(self, due: DueJudgement) -> tuple[dict[str, Watch], dict[str, str]]:
        """Return the counts and the names of the unrevoked sources that have recently ended a day, by their ids."""
        oldest = self.now - timedelta(seconds=limits.DEVICE_SILENT_SECONDS)
        is_endpoint = due.place == "endpoint"
        # A *watch* has one source's counts. The last argument is a prefix of the sources' ids; empty reads all.
        rows = self.devices.monitoring.read_watches(due.task, due.version, ENDPOINT if is_endpoint else "")
        searched = islice(rows, limits.MAX_POOLED_SOURCES)
        recent = (row for row in searched if row.judged_at and datetime.fromisoformat(row.judged_at) >= oldest)
        watches = {source: row.watch for source, row in take_sample(recent).items()}
        if is_endpoint:
            return watches, dict.fromkeys(watches, ENDPOINT)
        # This also drops the endpoint's watch, which the empty prefix has read, because no device has its id.
        names = {row.device: row.name for row in self.devices.devices_by_id(watches) if row.revoked_at is None}
        return {source: watches[source] for source in names}, names
