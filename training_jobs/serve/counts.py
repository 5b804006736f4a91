"""Add up the counts of a container's answers, and write them to the state table (ADR 84).

The counts are histograms of a version's input and answers. The function WatchFleet reads them, groups them into days,
and compares each day with the version's training data and its first days.

A serverless container may be frozen after any request, so no timer writes them: the requests themselves do.

This module runs in an endpoint's container. `app.py` calls `CountsWriter.add` after it has answered a request, and
`__main__.py` calls `close` at the shutdown. An *answer* is one prediction. A *row* (`ReceivedCounts`) holds one *part*
of the counts until WatchFleet has read it. A *day* is the period that WatchFleet judges as a whole, and a part with
`ends_day` closes it at once. Before counts are written, their *small groups* are hidden: bins and categories with fewer
than `limits.MIN_GROUP` values are merged, because they could reveal single requests.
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

#: The shortest time between two ordinary writes for a version. A row that ends a day is written at once.
WRITE_SECONDS: Final = 10
#: The counts of fewer answers stay in the container, because they would show single requests.
MIN_ANSWERS: Final = compute_min_answers(limits.MIN_GROUP)


@dataclass
class _Unwritten:
    """The counts of one version that have not been written yet."""

    counts: Counts | None = None
    written_at: float = -math.inf
    #: When values far outside the training data last ended a day.
    outside_at: float = -math.inf

    @property
    def is_enough(self) -> bool:
        """Return whether the counts have enough answers to be written."""
        return self.counts is not None and self.counts.answers >= MIN_ANSWERS

    def is_due(self, now: float) -> bool:
        """Return whether the counts have enough answers, and the last write was at least `WRITE_SECONDS` ago."""
        return self.is_enough and now - self.written_at >= WRITE_SECONDS


class CountsWriter:
    """Collects the counts of all versions, and passes them to `write`, which stores one row. Thread-safe.

    `log` takes the name of an event and its fields, and `now` returns the seconds since 1970.
    """

    def __init__(self, write: Callable[[ReceivedCounts], None], log: Log, now: Callable[[], float] = time.time) -> None:
        self._write = write
        self._log = log
        self._now = now
        self._lock = threading.Lock()
        self._versions = defaultdict[Version, _Unwritten](_Unwritten)

    def add(self, version: Version, counts: Counts, reference: Counts | None) -> None:
        """Add a request's counts, and write those of every version that are due.

        A row can end WatchFleet's current day early. This happens after a large request, and around values that are
        far outside the training data. These get a separate day, because a fault that begins in the evening would
        otherwise be a minority of its day.

        Args:
            version: the version that answered.
            counts: the histograms of this request.
            reference: the histograms of the version's test examples, if it has any.
        """
        now = self._now()
        rows = list[ReceivedCounts]()
        with self._lock:
            pending = self._versions[version]
            pending.counts = total = add_counts(pending.counts, counts)
            # Far values end a day at most once in `COUNTED_DAY_SECONDS`, so that a lasting fault does not split every
            # day.
            may_end_day = pending.is_enough and now - pending.outside_at >= limits.COUNTED_DAY_SECONDS
            if may_end_day and find_outside(total, reference):
                pending.outside_at = now
                # The empty row ends the day so far, and the second row is a day of its own with the new counts.
                rows += [self._make_row(version, None, ends_day=True), self._take(version, ends_day=True)]
            elif counts.answers >= limits.MIN_BATCH_ANSWERS:
                # Such a large request is judged at once, without waiting for the end of the day.
                rows.append(self._take(version, ends_day=True))
            rows += [self._take(other) for other, unwritten in self._versions.items() if unwritten.is_due(now)]
        # The rows are written outside the lock, so that other requests do not wait for the table.
        self._write_rows(rows)

    def close(self) -> None:
        """Write what is left, except for the counts of too few answers."""
        with self._lock:
            rows = [self._take(version) for version, pending in self._versions.items() if pending.is_enough]
        self._write_rows(rows)

    def _take(self, version: Version, *, ends_day: bool = False) -> ReceivedCounts:
        """Return a row with a version's counts, without small groups, and reset them. The caller holds the lock."""
        pending = self._versions[version]
        counts = pending.counts
        pending.counts = None
        pending.written_at = self._now()
        # `trim_counts` drops the last histograms if the part would be too large.
        publishable = counts and trim_counts(hide_small_groups(counts, limits.MIN_GROUP))
        return self._make_row(version, publishable, ends_day=ends_day)

    def _make_row(self, version: Version, counts: Counts | None, *, ends_day: bool) -> ReceivedCounts:
        part = CountsPart(id=secrets.token_hex(16), version=version.number, counts=counts, ends_day=ends_day)
        received_at = datetime.fromtimestamp(self._now(), UTC).isoformat(timespec="seconds")
        return ReceivedCounts(task=version.task, source=ENDPOINT, received_at=received_at, part=part)

    def _write_rows(self, rows: list[ReceivedCounts]) -> None:
        """Write rows in their order. A failure drops the rest, so that a request waits for at most one time-out."""
        try:
            for row in rows:
                self._write(row)
        except Exception as error:  # the caller still gets its answers
            self._log("counts_lost", level="ERROR", error=f"{type(error).__name__}: {error}")
