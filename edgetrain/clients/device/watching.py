"""Detect drift on a device: count its input and answers by day, and tell its owner of a change (ADR 84).

The counts are histograms. When a day ends, they are compared with the version's *reference*, which describes its
training data, and with the device's own earlier days. If the owner shares counts, they are also cut into *parts* with
small groups hidden. A part waits here until a report has carried it to the API.

`device.py` calls `Watcher.count` with the counts of its predictions. Before each report to the API, it calls `end_days`
and `release_part`, and after the API's answer `forget_part`. The statistics are in `edgetrain.federated.fleet.drift`.

- An *answer* is one prediction.
- A *day* is not a calendar day. It begins with its first answer, and normally lasts `day_seconds`.
- A `Watch` has one version's counts of `today` and of the `last_day`, its *baseline* (the sum of its first usual days),
  and the last judgement, `drift`. `advance_watch` adds counts to it, and judges a day that ends.
- A *fault* is a finding that raises an alarm: input `outside` the training data, a stuck sensor, or a changed unit.
- `Sharing` is the owner's permission to send parts (`--share-counts`). No count in a part is below its `min_group`.
"""

import secrets
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from pydantic import BaseModel, ValidationError

from edgetrain import limits
from edgetrain.clients.device.models import Running
from edgetrain.clients.device.sharing import Sharing
from edgetrain.common.recent import remember_recent
from edgetrain.common.text.names import listed
from edgetrain.common.whole_files import replace_file
from edgetrain.contracts.drift import Counts, CountsPart, Drift, Watch
from edgetrain.errors import DataInvalid
from edgetrain.federated.fleet.drift import advance_watch, find_outside
from edgetrain.federated.fleet.drift_words import describe_drift
from edgetrain.federated.fleet.histograms import add_counts, hide_small_groups, trim_counts

#: The interval at which the counts are written to the disk. They are also written before a part is sent.
STORE_SECONDS: Final = 60
#: Counts are kept for this many versions: the running one, and the one to which the device may return.
MAX_VERSIONS: Final = 2
#: If more parts wait, as they do without a network, the oldest are dropped.
MAX_WAITING_PARTS: Final = 14
# The states of drift that are no cause for a warning.
USUAL: Final = ("learning", "steady")


class VersionCounts(BaseModel):
    """What a device has counted with one version. Its `release` and its `reference` decide the bins."""

    #: The name of the version's folder on the device, which has its number and a hash of its manifest.
    release: str
    reference: Counts | None
    watch: Watch
    #: The number of all answers of this version.
    answered: int = 0
    #: The time of the current day's first answer, or None between two days.
    day_began_at: float | None = None
    #: The latest answers, until they are enough to show values far outside. They then join `watch` and `unsent`.
    latest: Counts | None = None
    #: The counts that are in no part yet. They are collected only if the owner shares counts.
    unsent: Counts | None = None
    #: Whether parts were made since the last one that ended a day.
    has_open_day: bool = False
    #: When a part was last made for a roll-out's stage.
    shared_early_at: float = 0


class StoredCounts(BaseModel):
    """`counts.json`. `min_group` is that of the owner's choice to share, or None without that choice."""

    min_group: int | None = None
    #: By version number, with the most recently used one last.
    versions: dict[int, VersionCounts] = {}
    #: The parts that the API has not answered yet, with the oldest first.
    waiting: list[CountsPart] = []


class Watcher:
    """The counts of one task, which its `folder` keeps over a restart. One thread may count while another sends."""

    def __init__(
        self,
        folder: Path,
        say: Callable[[str], None],
        *,
        sharing: Sharing | None = None,
        day_seconds: float = limits.COUNTED_DAY_SECONDS,
        clock: Callable[[], float] = time.time,
    ) -> None:
        """Load the stored counts. `say` shows a message to the owner.

        Without `sharing`, no part is made. If the owner's choice differs from the stored one, the unsent counts and the
        waiting parts are dropped, so that nothing leaves that was counted under another choice.
        """
        self._file = folder / "counts.json"
        self._say = say
        self.sharing = sharing
        self._day_seconds = day_seconds
        self._clock = clock
        self._lock = threading.RLock()
        #: By version: the state and the faults that the owner has last heard of.
        self._told: dict[int, set[str]] = {}
        self._state = self._read()
        # The last reported reason why the file could not be written.
        self._failure = ""
        # The JSON that the disk is known to have, so that an unchanged state is not written again.
        self._stored = self._state.model_dump_json()
        self._stored_at = clock()
        if (min_group := sharing.min_group if sharing else None) != self._state.min_group:
            self._state.min_group = min_group
            self._state.waiting = []
            for tracked in self._state.versions.values():
                self._add_latest(tracked)
                tracked.unsent = None
                tracked.has_open_day = False
            self.store()

    def count(self, running: Running, counts: Counts) -> None:
        """Add the counts of some answers.

        If the latest answers are far outside the training data, they are judged at once as a day of their own, so that
        the earlier answers do not dilute them.
        """
        with self._lock:
            tracked = self._open_version(running)
            now = self._clock()
            if self._is_day_over(tracked):
                self._end_day(tracked)
            if tracked.day_began_at is None:
                tracked.day_began_at = now
            tracked.answered += counts.answers
            tracked.latest = latest = add_counts(tracked.latest, counts)
            if latest.answers >= limits.MIN_COUNTED_ANSWERS:
                # An early day is made only while the owner has not been told of such input. Without a baseline, the
                # comparison uses the last day. Of the two days that end below, the first has the earlier answers, and
                # the second only the latest. If the earlier ones are too few for a day, both are judged together.
                is_told = "outside" in self._told.get(running.version, ())
                if not is_told and find_outside(
                    latest, tracked.reference, tracked.watch.baseline or tracked.watch.last_day
                ):
                    tracked.latest = None
                    self._end_day(tracked)
                    tracked.latest = latest
                    self._end_day(tracked)
                self._add_latest(tracked)
            self._store_if_due()

    def end_days(self, version: int | None, *, has_input_ended: bool = False) -> None:
        """Judge the days that are over.

        A version's day ends if its time has passed, or if it is not the running `version` (None: none runs). With
        `has_input_ended`, the device has finished a finite input such as a file, and a day with enough answers ends
        too.
        """
        with self._lock:
            for number, tracked in self._state.versions.items():
                is_batch = has_input_ended and _count_today(tracked) >= limits.MIN_BATCH_ANSWERS
                if number != version or is_batch or self._is_day_over(tracked):
                    self._end_day(tracked)
            self._store_if_due()

    def get_answered(self, version: int) -> int:
        """Return the number of a version's answers, also those before a restart."""
        tracked = self._state.versions.get(version)
        return 0 if tracked is None else tracked.answered

    def share_early(self, seconds: float) -> None:
        """Make a part of the unsent counts before their day ends, because a roll-out's stage is waiting for them.

        This happens at most once in `seconds`, and only if there are enough answers.
        """
        with self._lock:
            now = self._clock()
            for tracked in self._state.versions.values():
                if tracked.unsent is not None and abs(now - tracked.shared_early_at) >= seconds:
                    self._make_part(tracked, ends_day=False)
                    if tracked.unsent is None:
                        tracked.shared_early_at = now

    def release_part(self) -> CountsPart | None:
        """Return the oldest part that may be sent, or None.

        The counts are stored first. Otherwise a restart could put the same answers into a second part.
        """
        with self._lock:
            if self.sharing is None or not self._state.waiting or not self.store():
                return None
            try:
                return self._state.waiting[0] if self.sharing.release(self._state.waiting[0]) else None
            except (OSError, DataInvalid) as error:
                self._say(f"no counts are sent until the audit log can be written: {error}")
                return None

    def forget_part(self, part: CountsPart) -> None:
        """Remove a part that the API has answered."""
        with self._lock:
            self._state.waiting = [one for one in self._state.waiting if one.id != part.id]

    def store(self) -> bool:
        """Write what has changed, and return whether the disk has it. A failure is reported once."""
        with self._lock:
            body = self._state.model_dump_json()
            self._stored_at = self._clock()
            try:
                if body != self._stored:
                    replace_file(self._file, body.encode())
            except OSError as error:
                if self._failure != (failure := str(error.strerror or error)):
                    self._say(f"cannot store the counts of answers, so they stay in memory: {failure}")
                self._failure = failure
                return False
            self._stored = body
            self._failure = ""
            return True

    def _store_if_due(self) -> None:
        """Store the counts if `STORE_SECONDS` have passed, or if the clock was set back by as much."""
        if abs(self._clock() - self._stored_at) >= STORE_SECONDS:
            self.store()

    def _read(self) -> StoredCounts:
        """Return the stored counts, or empty ones if the file is missing or damaged."""
        try:
            return StoredCounts.model_validate_json(self._file.read_bytes())
        except FileNotFoundError:
            return StoredCounts()
        except OSError, ValidationError:
            self._say(f"{self._file} is damaged, so this device learns its usual input anew")
            return StoredCounts()

    def _open_version(self, running: Running) -> VersionCounts:
        """Return a version's counts, and mark them as the most recently used.

        Counts of another release with the same number are dropped, because their bins may differ.
        """
        state = self._state
        number = running.version
        reference = None if running.predictor.reference is None else running.predictor.reference.counts
        newest = next(reversed(state.versions.values()), None)
        tracked = state.versions.pop(number, None)
        # The bins also change if the same release has gained or lost its reference.
        if tracked is not None and (tracked.release, tracked.reference is None) != (running.release, reference is None):
            tracked = None
            state.waiting = [part for part in state.waiting if part.version != number]
        if tracked is None:
            # A new version continues the histories of the version that was used last. They record how much each column
            # moves between answers, from which a stuck sensor or a changed unit is recognised.
            watch = Watch(version=number, histories=newest.watch.histories if newest else {})
            tracked = VersionCounts(release=running.release, reference=reference, watch=watch)
            if left_out := running.predictor.monitor.left_out:
                self._say(
                    f"version {number} has too many columns or labels to count all, so these are not watched: "
                    f"{listed(left_out)}"
                )
        remember_recent(state.versions, number, tracked, MAX_VERSIONS)
        return tracked

    def _is_day_over(self, tracked: VersionCounts) -> bool:
        """Return whether a day's time has passed, or the clock was set back by as much."""
        return tracked.day_began_at is not None and abs(self._clock() - tracked.day_began_at) >= self._day_seconds

    def _add_latest(self, tracked: VersionCounts) -> None:
        """Move the `latest` counts into the current day, and into the unsent counts if the owner shares them."""
        if tracked.latest is not None:
            tracked.watch = advance_watch(tracked.watch, tracked.latest, None, ends_day=False)
            if self.sharing is not None:
                tracked.unsent = add_counts(tracked.unsent, tracked.latest)
            tracked.latest = None

    def _end_day(self, tracked: VersionCounts) -> None:
        """Judge a day, and tell the owner of a new state. A day with too few answers continues instead.

        An unusual state is reported again after a restart.
        """
        if _count_today(tracked) < limits.MIN_COUNTED_ANSWERS:
            return
        self._add_latest(tracked)
        was_unusual = tracked.watch.drift is not None and tracked.watch.drift.state not in USUAL
        tracked.watch = advance_watch(tracked.watch, None, tracked.reference, ends_day=True)
        tracked.day_began_at = None
        if tracked.watch.drift is not None:
            self._tell_owner(tracked.watch.version, tracked.watch.drift, was_unusual=was_unusual)
        self._make_part(tracked, ends_day=True)

    def _tell_owner(self, version: int, drift: Drift, *, was_unusual: bool) -> None:
        """Report a new state or fault once, unless both this day and the one before were usual."""
        news = {drift.state, *(one.cause for one in drift.faults or ())}
        if news == self._told.get(version):
            return
        # Forget the versions whose counts are no longer kept.
        self._told = {number: told for number, told in self._told.items() if number in self._state.versions}
        self._told[version] = news
        if was_unusual or drift.state not in USUAL:
            self._say(f"with version {version}, this device {describe_drift(drift)}")

    def _make_part(self, tracked: VersionCounts, *, ends_day: bool) -> None:
        """Move the unsent counts into a waiting part. If they have too few answers, they stay for the next part."""
        counts = None
        sharing = self.sharing
        if sharing is not None and tracked.unsent is not None and tracked.unsent.answers >= sharing.min_answers:
            # Merge the groups that are too small to send, and drop the histograms that exceed a part's size limit.
            counts = trim_counts(hide_small_groups(tracked.unsent, sharing.min_group))
            tracked.unsent = None
        # If earlier parts have left a day open, a part is made even without counts, to tell the API that it has ended.
        if counts is not None or (ends_day and tracked.has_open_day):
            part = CountsPart(id=secrets.token_hex(16), version=tracked.watch.version, counts=counts, ends_day=ends_day)
            self._state.waiting = [*self._state.waiting, part][-MAX_WAITING_PARTS:]
            tracked.has_open_day = not ends_day


def _count_today(tracked: VersionCounts) -> int:
    """Return the number of answers in a version's current day, including the latest ones."""
    return sum(counts.answers for counts in (tracked.watch.today, tracked.latest) if counts is not None)
