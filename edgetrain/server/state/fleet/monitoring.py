"""The rows with which versions are monitored, in the state table (ADR 86).

A *source* is a device or the endpoint. Its counts, which are histograms of input and answers, pass through these rows:

1. `receive` stores each part that arrives, until WatchFleet takes it.
2. `change_watch` adds it to the source's *watch*, which has its running counts and its own judgement of drift.
3. `request_judgement` notes that all sources of that version have to be judged together, and `add_drift` stores the
   result.
4. `set_attention` and `renew_attention` store what an operator should look at.

The results of evaluations are stored here too.

This class only stores and reads. WatchFleet, the function that runs each minute, makes the judgements, and one call of
it is a *tick*. The API, the endpoint, schedules and the Python API use the store, too. Further terms:

- A *part* is the counts that a source sends at once. It may *end a day*, which makes that day's counts due for judging.
- *Drift* is a change in those counts. A `DriftPoint` is one judgement of all sources of a version in one *place*: the
  devices, or the endpoint.
- `TableRows` takes a partition key and a sort key, which `row_keys` makes. Its `change` replaces a row without losing
  concurrent changes, and may call its function several times. `expires_at` and `until` give the time at which DynamoDB
  may delete the row.
"""

import secrets
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import DeviceRow, ReportRow
from edgetrain.contracts.drift import (
    ENDPOINT,
    Attention,
    DriftPoint,
    DueJudgement,
    EvaluationPoint,
    Place,
    ReceivedCounts,
    SourceRow,
    Watch,
    WatchRow,
)
from edgetrain.federated.fleet.drift import measure_change
from edgetrain.server.state.fleet.findings import FindingStore
from edgetrain.storage.rows import TableRows

#: A part expires after this many days if WatchFleet has not taken it.
RECEIVED_DAYS: Final = 7
#: Every judgement of drift is kept for this many days. After that, only the worst of each day is left.
POINT_DAYS: Final = 7
#: A source's counts are kept for this long after its last part.
WATCH_DAYS: Final = 90
#: The most watches that one request reads. Each may have 380 KB, and a response at most 16 MB.
BATCH_WATCHES: Final = 40


class MonitoringStore:
    """The rows of monitoring. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows
        #: The findings that WatchFleet has already announced.
        self.findings = FindingStore(rows)

    def receive(self, counts: ReceivedCounts) -> None:
        """Store a part for WatchFleet, with one PutItem."""
        key = row_keys.dynamo_counts(time.time_ns(), counts.source)
        self._rows.put(row_keys.DYNAMO_COUNTS, key, counts, expires_at=_add_days(counts.received_at, RECEIVED_DAYS))

    def read_received(self) -> Iterator[tuple[str, ReceivedCounts]]:
        """Read the waiting parts with their keys, page by page, oldest first."""
        return self._rows.by_key(row_keys.DYNAMO_COUNTS, ReceivedCounts)

    def delete_received(self, key: str) -> None:
        """Delete a part that has been added or dropped."""
        self._rows.delete(row_keys.DYNAMO_COUNTS, key)

    def read_watches(self, task: str, version: int, prefix: str = "") -> Iterator[WatchRow]:
        """Read page by page the counts of those sources of a version whose ids begin with `prefix`."""
        return self._rows.all(row_keys.dynamo_watches(task, version), WatchRow, prefix)

    def find_watches(self, task: str, version: int, sources: Sequence[str]) -> Iterator[WatchRow]:
        """Read the watches that these sources have for a version, batch by batch. A source without one is skipped."""
        wanted = [(row_keys.dynamo_watches(task, version), source) for source in sources]
        for start in range(0, len(wanted), BATCH_WATCHES):
            yield from self._rows.get_many(wanted[start : start + BATCH_WATCHES], WatchRow)

    def find_latest_watch(self, task: str, source: str) -> WatchRow | None:
        """Return a source's watch for the version of a task that was judged last, or None if it has no watch."""
        rows = self._rows.all(row_keys.DYNAMO_SOURCES, SourceRow, row_keys.dynamo_source(source, task, ""))
        latest = max(rows, key=lambda row: row.judged_at or "", default=None)
        if latest is None:
            return None
        return self._rows.get(row_keys.dynamo_watches(task, latest.version), source, WatchRow)

    def change_watch(
        self, task: str, version: int, source: str, change: Callable[[WatchRow | None], WatchRow]
    ) -> WatchRow:
        """Replace a source's counts by the result of `change` (`TableRows.change`), and update its `SourceRow`."""

        def compute_expiry(row: WatchRow) -> float:
            return _add_days(row.updated_at, WATCH_DAYS)

        row = self._rows.change(row_keys.dynamo_watches(task, version), source, WatchRow, change, until=compute_expiry)
        # This short copy, without the counts, is keyed by source. So a source's judgements can be listed across tasks
        # and versions.
        brief = SourceRow(
            source=source,
            task=task,
            version=version,
            drift=row.watch.drift,
            judged_at=row.judged_at,
            accepted=row.watch.accepted,
        )
        key = row_keys.dynamo_source(source, task, version)
        self._rows.put(row_keys.DYNAMO_SOURCES, key, brief, expires_at=compute_expiry(row))
        return row

    def list_sources(self, source: str | None = None) -> list[SourceRow]:
        """Return the last judgement for each task and version, of one source or of all."""
        prefix = "" if source is None else row_keys.dynamo_source(source, "")
        return list(self._rows.all(row_keys.DYNAMO_SOURCES, SourceRow, prefix))

    def find_sources(self, reports: Iterable[ReportRow]) -> dict[tuple[str, str], SourceRow]:
        """Return the last judgement for each report's device, task and version, keyed by device and task.

        Devices that share no counts have none.
        """
        wanted = [
            (row_keys.DYNAMO_SOURCES, row_keys.dynamo_source(row.device, row.report.task, row.report.version))
            for row in reports
            if row.report.version is not None
        ]
        return {(row.source, row.task): row for row in self._rows.get_many(wanted, SourceRow)}

    def find_sharing(self, task: str, version: int, devices: Iterable[str]) -> set[str]:
        """Return those of these devices that have shared counts of a version."""
        wanted = [(row_keys.DYNAMO_SOURCES, row_keys.dynamo_source(device, task, version)) for device in devices]
        return {row.source for row in self._rows.get_many(wanted, SourceRow)}

    def forget(self, source: str, task: str | None = None) -> None:
        """Delete a source's counts, for one task or for all. The next tick judges the remaining sources again."""
        for key, counts in self.read_received():
            if counts.source == source and task in (None, counts.task):
                self.delete_received(key)
        for row in self.list_sources(source):
            if task in (None, row.task):
                self._rows.delete(row_keys.dynamo_watches(row.task, row.version), source)
                self.request_judgement(row.task, row.version, locate_source(source))
                self._rows.delete(row_keys.DYNAMO_SOURCES, row_keys.dynamo_source(source, row.task, row.version))

    def accept_outside(self, forgotten: SourceRow) -> None:
        """Give a source a new watch after `forget`, in which its values outside the training data are accepted.

        `forgotten` is the source's row from before `forget`. The new watch has no counts. It names the columns that
        were outside the training data, or were accepted before, so that they are not reported for that again. Without
        such columns, nothing is stored.
        """
        faults = forgotten.drift.faults if forgotten.drift else None
        names = {*forgotten.accepted, *(one.name for one in faults or () if one.kind == "outside")}
        if names:
            watch = Watch(version=forgotten.version, accepted=tuple(sorted(names)))
            row = WatchRow(
                source=forgotten.source, watch=watch, updated_at=datetime.now(UTC).isoformat(timespec="seconds")
            )
            self.change_watch(forgotten.task, forgotten.version, forgotten.source, lambda _: row)

    def erase(self, device: str, task: str, versions: Iterable[int]) -> None:
        """Delete a device's counts for a task, and those judgements of these versions that name it."""
        if (row := self._rows.get(row_keys.DYNAMO_DEVICES, device, DeviceRow)) is not None:
            for version in versions:
                partition = row_keys.dynamo_drift(task, version)
                for key, point in self._rows.by_key(partition, DriftPoint):
                    if row.name in (*point.devices, point.only_device):
                        self._rows.delete(partition, key)
        self.forget(device, task)

    def request_judgement(self, task: str, version: int, place: Place) -> None:
        """Note that a version's sources have to be judged together again."""
        # The random id makes each request differ, so that `finish_judgement` notices a repeated one.
        due = DueJudgement(task=task, version=version, place=place, id=secrets.token_hex(8))
        self._rows.put(row_keys.DYNAMO_DUE_JUDGEMENTS, row_keys.dynamo_task_entry(task, place, version), due)

    def list_due_judgements(self) -> list[DueJudgement]:
        """Return the judgements that were requested, and are not finished."""
        return list(self._rows.all(row_keys.DYNAMO_DUE_JUDGEMENTS, DueJudgement))

    def finish_judgement(self, due: DueJudgement) -> None:
        """Delete a request, unless it was repeated since it was read."""
        key = row_keys.dynamo_task_entry(due.task, due.place, due.version)
        self._rows.delete(row_keys.DYNAMO_DUE_JUDGEMENTS, key, known=due)

    def add_drift(self, task: str, point: DriftPoint) -> None:
        """Store a judgement of a version's sources for a week. The worst of each day is also kept for longer."""
        partition = row_keys.dynamo_drift(task, point.version)
        expiry = _add_days(point.at, limits.MONITORING_DAYS)

        def choose_worst(known: DriftPoint | None) -> DriftPoint:
            # An alarming judgement is worse than any other. After that, the larger change decides.
            return max(point, known or point, key=lambda one: (one.is_alarming, measure_change(one.drift)))

        # Two rows are written: one under the date, which is the time's first ten characters, and one under the full
        # time.
        day, moment = (row_keys.dynamo_point(at, point.place) for at in (point.at[:10], point.at))
        self._rows.change(partition, day, DriftPoint, choose_worst, until=lambda _: expiry)
        self._rows.put(partition, moment, point, expires_at=_add_days(point.at, POINT_DAYS))

    def list_drift(self, task: str, version: int, since: str = "") -> list[DriftPoint]:
        """Return a version's judgements from a time on, oldest first."""
        stored = self._rows.all(row_keys.dynamo_drift(task, version), DriftPoint, after=since)
        # A day's worst judgement is stored twice in its first week, and is returned once.
        points = {(point.at, point.place): point for point in stored}
        return [points[key] for key in sorted(points)]

    def add_evaluation(self, task: str, point: EvaluationPoint) -> None:
        """Store the result of an evaluation."""
        partition = row_keys.dynamo_evaluations(task, point.version)
        key = row_keys.dynamo_point(point.at, point.run_id)
        self._rows.put(partition, key, point, expires_at=_add_days(point.at, limits.MONITORING_DAYS))

    def list_evaluations(self, task: str, version: int) -> list[EvaluationPoint]:
        """Return the results of a version's evaluations, oldest first."""
        return list(self._rows.all(row_keys.dynamo_evaluations(task, version), EvaluationPoint))

    def list_attention(self) -> list[Attention]:
        """Return all that needs attention, by task."""
        return list(self._rows.all(row_keys.DYNAMO_ATTENTION, Attention))

    def set_attention(self, attention: Attention) -> None:
        """Store something that needs attention, with one PutItem.

        It replaces that of the same task, kind and version. An entry about no version is stored under version 0.
        """
        key = row_keys.dynamo_task_entry(attention.task, attention.kind, attention.version or 0)
        self._rows.put(row_keys.DYNAMO_ATTENTION, key, attention)

    def renew_attention(self, attention: Attention) -> None:
        """Store something that needs attention.

        It keeps the `since` of the entry that it replaces, if both are equally alarming.
        """

        def keep_start(known: Attention | None) -> Attention:
            if known is None or known.is_alarming != attention.is_alarming:
                return attention
            return attention.model_copy(update={"since": known.since})

        key = row_keys.dynamo_task_entry(attention.task, attention.kind, attention.version or 0)
        self._rows.change(row_keys.DYNAMO_ATTENTION, key, Attention, keep_start)

    def clear_attention(self, task: str, kind: str, version: int | None) -> None:
        """Delete what needed attention, with one DeleteItem."""
        self._rows.delete(row_keys.DYNAMO_ATTENTION, row_keys.dynamo_task_entry(task, kind, version or 0))


def locate_source(source: str) -> Place:
    """Return whether a source of counts is the endpoint, or one of the devices."""
    return "endpoint" if source == ENDPOINT else "devices"


def _add_days(at: str, days: int) -> float:
    """Return the time `days` after `at`, which is ISO 8601, in seconds since 1970."""
    return (datetime.fromisoformat(at) + timedelta(days=days)).timestamp()
