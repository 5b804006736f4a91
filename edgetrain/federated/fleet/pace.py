"""Decide how often each client may ask the API, so that a fleet of any size sends a fixed rate of requests.

The API's answers say when to ask again. To choose that pause, it must know the fleet's size, which a `Census` estimates
from a sample of the clients (docs/adr/0019).

Clients are counted in groups: those that ask for work on one task, those that poll for models, and *unpaced* requests,
which no answer can delay. A client is in its group's sample if the hash of its id is below the sampling rate, which
falls as the group grows. So small groups are counted exactly, and the sample of a large one has a fixed size.

That hash is the client's *draw*. Each sampled client has a row (`Poller`) in the state table, with its draw, the
`sampling` rate at the time of writing, the interval `every` at which it would like to ask, and the time `until` which
it counts. The caller passes only rows that have not expired. An idle device may be sent to *sleep* for longer than its
interval; its row records that in `sleep_seconds`, so that a new round can wait for it.
"""

import hashlib
import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from edgetrain import limits
from edgetrain.contracts import Poller

#: Groups other than the tasks'. The members of `UNPACED` are single requests.
MODELS = "/models"
UNPACED = "/unpaced"
#: The group for all tasks without a program, so that a caller cannot create groups by inventing names.
UNKNOWN_TASK: Final = "/unknown"
#: The number of rows that the large groups' samples have together, and the least number for each of them.
SAMPLE = 400
MIN_SAMPLE = 100
#: The pace allows for a group that is larger than its estimate by this many standard deviations.
DEVIATIONS: Final = 3
#: Unpaced requests are counted over this time, and at most this fraction of them is recorded.
UNPACED_SECONDS = 300
UNPACED_SAMPLING = 0.05
#: The requests that one unpaced poll stands for. Such a device is assumed to poll at the default interval, and so to
#: send a report with every tenth poll.
UNPACED_WEIGHT: Final = 1 + limits.DEVICE_POLL_SECONDS / limits.DEVICE_REPORT_SECONDS
#: Requests a second that are left to the other clients, however many unpaced requests there are.
MIN_RATE: Final = limits.CHECK_INS_A_SECOND / 5
#: A new row counts for `COUNTED_SECONDS` after the client's next request is due. A stored row is replaced if it would
#: end less than `RENEWED_SECONDS` after that request.
COUNTED_SECONDS = 600
RENEWED_SECONDS = 120


def draw_of(group: str, client: str) -> float:
    """Return a client's fixed number from 0 to 1 in a group."""
    # The first six bytes of the hash are a uniform number below 2^48.
    return int.from_bytes(hashlib.sha256(f"{group}#{client}".encode()).digest()[:6]) / 2**48


def model_rate(seconds: float) -> float:
    """Return the requests a second of a device that polls for models at this interval, with its reports."""
    # A device reports every `DEVICE_REPORT_SECONDS`, but not more often than it polls.
    return 1 / seconds + 1 / max(seconds, limits.DEVICE_REPORT_SECONDS)


@dataclass(frozen=True)
class Group:
    """The latest rows of a group's sampled clients, by client."""

    name: str
    rows: Mapping[str, Poller]

    @cached_property
    def sampling(self) -> float:
        """Return the lowest sampling rate of any row: every client whose draw is below it has a row."""
        return min((row.sampling for row in self.rows.values()), default=1.0)

    @cached_property
    def sample(self) -> tuple[Poller, ...]:
        """Return the rows that each stand for `1 / sampling` clients."""
        return tuple(row for row in self.rows.values() if row.draw < self.sampling)

    @property
    def size(self) -> float:
        """Return the estimated number of clients."""
        return len(self.sample) / self.sampling

    @cached_property
    def _by_interval(self) -> dict[float, float]:
        """Return an upper bound of the number of clients, by the interval at which they would like to ask."""
        if not self.sample:
            return {}
        # Each sampled row stands for `1 / sampling` clients. The root is the relative standard deviation of the
        # estimated size, which is 0 if all clients are sampled.
        weight = (1 + DEVIATIONS * math.sqrt((1 - self.sampling) / len(self.sample))) / self.sampling
        return {every: count * weight for every, count in Counter(row.every for row in self.sample).items()}

    def rate(self, pause: float = 0) -> float:
        """Return the requests a second if no client asks again before `pause` seconds."""
        intervals = ((max(every, pause), count) for every, count in self._by_interval.items())
        return sum(
            count * (model_rate(interval) if self.name == MODELS else 1 / interval) for interval, count in intervals
        )

    def pause_for(self, rate: float) -> int:
        """Return the shortest pause, in whole seconds, that keeps the group within a rate."""
        # Double `long` until it suffices, and then bisect. `short` is always too short, or 0.
        short = 0
        long = 1
        while self.rate(long) > rate:
            short = long
            long = 2 * long
        while long - short > 1:
            middle = (short + long) // 2
            if self.rate(middle) > rate:
                short = middle
            else:
                long = middle
        return long


class Census:
    """All groups at one moment."""

    def __init__(self, rows: Iterable[Poller] = ()) -> None:
        latest: dict[str, dict[str, Poller]] = defaultdict(dict)
        for row in sorted(rows, key=lambda row: row.until):
            latest[row.group][row.client] = row
        self._groups = {name: Group(name, members) for name, members in latest.items()}
        self._pauses: dict[str, int] = {}
        self._clients: float | None = None

    def group(self, name: str) -> Group:
        """Return a group, which may be empty."""
        return self._groups.get(name) or Group(name, {})

    def add(self, row: Poller) -> None:
        """Add or replace a client's row."""
        self._groups[row.group] = Group(row.group, {**self.group(row.group).rows, row.client: row})
        self._pauses = {}
        self._clients = None

    def count_clients(self) -> float:
        """Estimate the number of clients.

        A device in several groups counts once, unless they are large enough to be sampled.
        """
        if self._clients is None:
            groups = [group for name, group in self._groups.items() if name != UNPACED]
            # A client that polls for models is named `DEVICE/TASK`.
            known = {client.partition("/")[0] for group in groups if group.sampling == 1 for client in group.rows}
            self._clients = len(known) + sum(group.size for group in groups if group.sampling < 1)
        return self._clients

    def pause(self, name: str) -> int:
        """Return the shortest pause between two requests of a client in this group."""
        if name not in self._pauses:
            self._pauses[name] = self.group(name).pause_for(self._share())
        return self._pauses[name]

    def row_for(self, name: str, client: str, every: float, due: float, sleep: int | None = None) -> Poller | None:
        """Return the row to store for a client, or None if it is not sampled or its stored row still suffices.

        Args:
            name: the client's group.
            client: its id.
            every: the seconds between two requests, as it would like to send them.
            due: the time by which it will ask again.
            sleep: the seconds of its pause, if it is sent to sleep.
        """
        draw = draw_of(name, client)
        sampling = self._sampling(name)
        if draw >= sampling:
            return None
        until = due + COUNTED_SECONDS
        known = self.group(name).rows.get(client)
        if known is not None:
            # The stored row suffices if it lasts long enough, its interval is not longer, and it shows a sleep that is
            # at least as long, or none if the client stays awake.
            has_sleep = known.sleep_seconds is None if sleep is None else sleep <= (known.sleep_seconds or 0)
            if known.until >= due + RENEWED_SECONDS and known.every <= every and has_sleep:
                return None
            # `Census` keeps each client's row with the latest `until`, so the new row must end later than the old one.
            until = max(until, known.until + 1)
        return Poller(
            group=name,
            client=client,
            draw=draw,
            sampling=sampling,
            every=every,
            until=math.ceil(until),
            sleep_seconds=sleep,
        )

    def unpaced_row(self, request: str, now: float) -> Poller | None:
        """Return the row to store for an unpaced request; None if it is not sampled."""
        draw = draw_of(UNPACED, request)
        sampling = min(self._sampling(UNPACED), UNPACED_SAMPLING)
        if draw >= sampling:
            return None
        # The row counts for `UNPACED_SECONDS`, in which it stands for `UNPACED_WEIGHT` requests.
        every = UNPACED_SECONDS / UNPACED_WEIGHT
        until = math.ceil(now + UNPACED_SECONDS)
        return Poller(group=UNPACED, client=request, draw=draw, sampling=sampling, every=every, until=until)

    def _sampling(self, name: str) -> float:
        """Return the sampling rate of a group: 1 while it is small, and then what keeps its number of rows fixed."""
        large = sum(group.size > MIN_SAMPLE for group in self._groups.values())
        rows = max(SAMPLE / max(large, 1), MIN_SAMPLE)
        return rows / max(self.group(name).size, rows)

    def _share(self) -> float:
        """Return the highest rate that one group may have.

        `limits.CHECK_INS_A_SECOND` is the whole fleet's rate. Small groups get what they want, and large ones equal
        parts of the rest. A task's group keeps its share between runs, because the other groups could not slow down in
        time for a run.
        """
        left = max(limits.CHECK_INS_A_SECOND - self.group(UNPACED).rate(), MIN_RATE)
        wanted = sorted(group.rate() for name, group in self._groups.items() if name != UNPACED)
        for served, rate in enumerate(wanted):
            if rate > (part := left / (len(wanted) - served)):
                return part
            left -= rate
        # All groups can have the rate that they want.
        return math.inf
