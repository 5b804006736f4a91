"""Count the clients that poll a function, and return the pauses that keep the fleet below its rate of requests.

A shared counter would need a write for each poll. Instead, a hash of their ids selects a *sample* of the clients, and
each of those has an expiring row in the state table (ADR 19). `Census` estimates the fleet's size from these rows. Each
warm function keeps a copy of them, so most requests neither read nor write the sample.

A pause reaches a client in the header `Retry-After`. The clients of a *group*, such as those that ask for one task's
work, share one rate. A device is *idle* while its task has nothing for it, and may then sleep for longer. An
*appointment* is a time at which a schedule needs a task's devices to be awake. `now` is in seconds since 1970.
"""

import math
from typing import Final

from edgetrain import limits
from edgetrain.contracts import Poller
from edgetrain.contracts.schedules import Appointment
from edgetrain.federated.fleet.pace import UNPACED, UNPACED_SAMPLING, Census, draw_of
from edgetrain.federated.fleet.sleep import compute_idle_pause, shorten_for_appointments
from edgetrain.server.api.http import Request, read_number
from edgetrain.server.state.fleet.pollers import Pollers

#: A function reads the sample again after `FRESH_SECONDS`. It keeps a large sample longer, so that it reads at most
#: `ROWS_A_SECOND` on average.
FRESH_SECONDS = 5
ROWS_A_SECOND = 20
#: It is also read again after the function has added this fraction of its rows, and at least this number:
#: the fleet may be growing.
GROWTH: Final = 0.1
MIN_GROWTH: Final = 10
#: The appointments of schedules are read again after this time.
APPOINTMENTS_FRESH_SECONDS: Final = 60


def read_poll_seconds(request: Request) -> float | None:
    """Return the polling interval that a device names, if it does. Raises `RequestRefused` if that is invalid."""
    return read_number(request, "X-Poll-Seconds", 1, limits.DEVICE_MAX_POLL_SECONDS)


class Pace:
    """The pace as one process sees it. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, pollers: Pollers, idle_seconds: int | None = None) -> None:
        """`pollers` reads and writes the sample's rows.

        `idle_seconds` is the pause of idle devices, if the deployment fixes it. Otherwise it follows the fleet's size.
        """
        self._pollers = pollers
        self._census = Census()
        self._fresh_until = -math.inf
        # The number of rows that this process may still add before it reads the sample again.
        self._writes_left = 0.0
        self._idle_seconds = idle_seconds
        self._appointments = list[Appointment]()
        self._appointments_until = -math.inf

    def count_clients(self, now: float) -> float:
        """Estimate the number of clients that poll."""
        return self._current(now).count_clients()

    def choose_idle_pause(self, task: str, usual: float, now: float) -> float:
        """Return the seconds that an idle device of this task may sleep: at least its `usual` interval.

        A longer pause is shortened so that the device is awake for the task's next appointment.
        """
        pause = self._idle_seconds or compute_idle_pause(self.count_clients(now))
        if pause <= usual:
            return usual
        if now >= self._appointments_until:
            self._appointments = self._pollers.list_appointments()
            self._appointments_until = now + APPOINTMENTS_FRESH_SECONDS
        return max(usual, shorten_for_appointments(pause, (one for one in self._appointments if one.task == task), now))

    def pause(self, group: str, now: float) -> int:
        """Return the shortest pause in seconds between two requests of a client in this group."""
        return self._current(now).pause(group)

    def count(
        self, group: str, client: str, now: float, *, pause: float, every: float, sleep: int | None = None
    ) -> None:
        """Count a client that has just polled. A row is written only if the client is in the sample.

        Args:
            group: The group of clients that share a rate, such as those of one task.
            client: The client's id.
            now: The time, in seconds since 1970.
            pause: The seconds after which the client will ask again.
            every: The seconds after which it would ask again in a small fleet.
            sleep: Its pause as an idle device, if that is longer than the usual one. New rounds wait for it.
        """
        # The latest time at which it will ask again, because devices vary their pauses at random.
        due = now + pause * (1 + limits.DEVICE_JITTER)
        self._store(self._current(now).row_for(group, client, every, due, sleep))

    def count_unpaced(self, caller: str, now: float) -> None:
        """Count a request whose caller follows no `Retry-After`."""
        # It is unknown when such a caller returns, so single requests are sampled instead of clients. `draw_of` hashes
        # its arguments to a number from 0 to 1. `UNPACED` is the group of these requests, of which the fraction
        # `UNPACED_SAMPLING` is stored.
        request = f"{caller}@{now}"
        if draw_of(UNPACED, request) < UNPACED_SAMPLING:
            self._store(self._current(now).unpaced_row(request, now))

    def _current(self, now: float) -> Census:
        """Return this process's copy of the sample, after reading it again if it is out of date."""
        if now >= self._fresh_until or self._writes_left <= 0:
            rows = self._pollers.current(now)
            self._census = Census(rows)
            self._fresh_until = now + max(FRESH_SECONDS, len(rows) / ROWS_A_SECOND)
            self._writes_left = max(MIN_GROWTH, GROWTH * len(rows))
        return self._census

    def _store(self, row: Poller | None) -> None:
        """Add a row to the table and to this process's copy. None means that nothing has to be written."""
        if row is not None:
            self._pollers.add(row)
            self._census.add(row)
            self._writes_left -= 1
