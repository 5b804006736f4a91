"""Add up the counts of a container's answers, and hand them to WatchFleet (ADR 85).

A serverless container may be frozen after any request, so the requests themselves write.
"""

import math
import secrets
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from edgetrain import limits
from edgetrain.contracts.drift import ENDPOINT, Counts, CountsPart, ReceivedCounts
from edgetrain.federated.fleet.drift import find_outside
from edgetrain.federated.fleet.histograms import add_counts, trim_counts
from edgetrain.federated.fleet.steps import hide_few_steps
from training_jobs.serve.models import Log
from training_jobs.serve.versions import Version

#: The time between two writes for a version: with at least MIN_COUNTED_ANSWERS, and with fewer.
BUSY_SECONDS: Final = 10
QUIET_SECONDS: Final = 60


@dataclass
class _Unwritten:
    counts: Counts | None = None
    written_at: float = -math.inf
    #: When values far outside the training data last ended a day.
    outside_at: float = -math.inf


class CountsWriter:
    """Passes the counts of all versions to `write`. Thread-safe."""

    def __init__(self, write: Callable[[ReceivedCounts], None], log: Log, now: Callable[[], float] = time.time) -> None:
        self._write, self._log, self._now = write, log, now
        self._lock = threading.Lock()
        self._versions = defaultdict[Version, _Unwritten](_Unwritten)

    def add(self, version: Version, counts: Counts) -> None:
        """Add a request's counts, and write all that are due. A large request ends a day, and values far outside get their own."""
        now, rows = self._now(), list[ReceivedCounts]()
        with self._lock:
            own = self._versions[version]
            own.counts = total = add_counts(own.counts, counts)
            is_enough = total.answers >= limits.MIN_COUNTED_ANSWERS
            if is_enough and now - own.outside_at >= limits.COUNTED_DAY_SECONDS and find_outside(total):
                own.outside_at = now
                rows += [self._make_row(version, None, ends_day=True), self._take(version, ends_day=True)]
            elif counts.answers >= limits.MIN_BATCH_ANSWERS:
                rows.append(self._take(version, ends_day=True))
            rows += [self._take(one) for one, unwritten in self._versions.items() if _is_due(unwritten, now)]
        self._write_rows(rows)

    def close(self) -> None:
        """Write what is left."""
        with self._lock:
            rows = [self._take(version) for version, own in self._versions.items() if own.counts is not None]
        self._write_rows(rows)

    def _take(self, version: Version, *, ends_day: bool = False) -> ReceivedCounts:
        own = self._versions[version]
        counts, own.counts, own.written_at = own.counts, None, self._now()
        return self._make_row(version, counts and trim_counts(_hide_steps(counts)), ends_day=ends_day)

    def _make_row(self, version: Version, counts: Counts | None, *, ends_day: bool) -> ReceivedCounts:
        part = CountsPart(id=secrets.token_hex(16), version=version.number, counts=counts, ends_day=ends_day)
        at = datetime.fromtimestamp(self._now(), UTC).isoformat(timespec="seconds")
        return ReceivedCounts(task=version.task, source=ENDPOINT, received_at=at, part=part)

    def _write_rows(self, rows: list[ReceivedCounts]) -> None:
        """Write rows in their order. A failure drops the rest, so that a request waits for at most one time-out."""
        try:
            for row in rows:
                self._write(row)
        except Exception as error:  # the caller still gets its answers
            self._log("counts_lost", level="ERROR", error=f"{type(error).__name__}: {error}")


def _hide_steps(counts: Counts) -> Counts:
    """Return counts without the steps of few requests, whose sizes would show their values."""
    histograms = (
        one.model_copy(update={"steps": hide_few_steps(one.steps, one.total, limits.MIN_REFERENCE_GROUP)})
        for one in counts.histograms
    )
    return Counts(answers=counts.answers, histograms=tuple(histograms))


def _is_due(own: _Unwritten, now: float) -> bool:
    if own.counts is None:
        return False
    return now - own.written_at >= (BUSY_SECONDS if own.counts.answers >= limits.MIN_COUNTED_ANSWERS else QUIET_SECONDS)
