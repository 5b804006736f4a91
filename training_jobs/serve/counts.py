"""Add up the counts of a container's answers, and hand them to WatchFleet (ADR 84).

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
from edgetrain.federated.fleet.histograms import add_counts, hide_small_groups, trim_counts
from edgetrain.federated.small_groups import compute_min_answers
from training_jobs.serve.models import Log
from training_jobs.serve.versions import Version

#: The time between two writes for a version.
WRITE_SECONDS: Final = 10
#: The counts of fewer answers stay in the container, because they would show single requests.
MIN_ANSWERS: Final = compute_min_answers(limits.MIN_GROUP)


@dataclass
class _Unwritten:
    counts: Counts | None = None
    written_at: float = -math.inf
    #: When values far outside the training data last ended a day.
    outside_at: float = -math.inf

    @property
    def is_enough(self) -> bool:
        return self.counts is not None and self.counts.answers >= MIN_ANSWERS

    def is_due(self, now: float) -> bool:
        return self.is_enough and now - self.written_at >= WRITE_SECONDS


class CountsWriter:
    """Passes the counts of all versions to `write`. Thread-safe."""

    def __init__(self, write: Callable[[ReceivedCounts], None], log: Log, now: Callable[[], float] = time.time) -> None:
        self._write = write
        self._log = log
        self._now = now
        self._lock = threading.Lock()
        self._versions = defaultdict[Version, _Unwritten](_Unwritten)

    def add(self, version: Version, counts: Counts, reference: Counts | None) -> None:
        """Add a request's counts, and write all that are due.

        A large request ends a day, and values far outside get their own.
        """
        now = self._now()
        rows = list[ReceivedCounts]()
        with self._lock:
            own = self._versions[version]
            own.counts = total = add_counts(own.counts, counts)
            may_end_day = own.is_enough and now - own.outside_at >= limits.COUNTED_DAY_SECONDS
            if may_end_day and find_outside(total, reference):
                own.outside_at = now
                rows += [self._make_row(version, None, ends_day=True), self._take(version, ends_day=True)]
            elif counts.answers >= limits.MIN_BATCH_ANSWERS:
                rows.append(self._take(version, ends_day=True))
            rows += [self._take(one) for one, unwritten in self._versions.items() if unwritten.is_due(now)]
        self._write_rows(rows)

    def close(self) -> None:
        """Write what is left, except for the counts of too few answers."""
        with self._lock:
            rows = [self._take(version) for version, own in self._versions.items() if own.is_enough]
        self._write_rows(rows)

    def _take(self, version: Version, *, ends_day: bool = False) -> ReceivedCounts:
        own = self._versions[version]
        counts = own.counts
        own.counts = None
        own.written_at = self._now()
        hidden = counts and trim_counts(hide_small_groups(counts, limits.MIN_GROUP))
        return self._make_row(version, hidden, ends_day=ends_day)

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
