"""Asynchronous invocations: an in-memory queue with Lambda's retries."""

import heapq
import itertools
import logging
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from localcloud.functions.interface import DEFAULT_RETRIES, EventRetries, InvocationError, Result

LOGGER: Final = logging.getLogger(__name__)
#: A function that fails is retried after one minute, and again after two more.
RETRY_SECONDS: Final = (60.0, 120.0)
#: If a function cannot be started, Lambda retries for hours with exponential backoff.
FIRST_BACKOFF_SECONDS: Final = 1.0
LAST_BACKOFF_SECONDS: Final = 300.0


@dataclass(frozen=True, kw_only=True)
class Event:
    """An asynchronous invocation.

    Attributes:
        function: The function to invoke.
        payload: Its input.
        request_id: The invocation's id, which all retries share.
        arrived: When it was queued, by the queue's monotonic clock.
        retries: Its limits. `attempts` counts only the retries after a failure, without the first try.
        failures: How often the function has run and ended with an error.
        refusals: How often Lambda could not run it. Only the event's age limits these.
    """

    function: str
    payload: bytes
    request_id: str
    arrived: float
    retries: EventRetries
    failures: int = 0
    refusals: int = 0


class EventQueue:
    """Runs events on `workers` threads, in the order in which they are due.

    `perform` invokes the function once. After the last retry, an event is logged and dropped.
    `close` drops all queued events.
    """

    def __init__(
        self,
        perform: Callable[[Event], Result],
        workers: int,
        retry_seconds: Sequence[float] = RETRY_SECONDS,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._perform = perform
        self._workers = workers
        self._retry_seconds = retry_seconds
        self._clock = clock
        self._changed = threading.Condition()
        # A heap of the time at which an event is due, a sequence number, and the event.
        self._due: list[tuple[float, int, Event]] = []
        self._sequence = itertools.count()
        self._threads: list[threading.Thread] = []
        self._closed = False

    def put(self, function: str, payload: bytes, request_id: str, retries: EventRetries = DEFAULT_RETRIES) -> None:
        """Add an event."""
        now = self._clock()
        self._push(now, Event(function=function, payload=payload, request_id=request_id, arrived=now, retries=retries))

    def close(self) -> None:
        """End the threads after their current events. Further calls have no effect."""
        with self._changed:
            self._closed = True
            dropped = len(self._due)
            self._due = []
            self._changed.notify_all()
        if dropped:
            LOGGER.warning("%d asynchronous invocations were waiting and are dropped", dropped)
        for thread in self._threads:
            thread.join()

    def _push(self, due: float, event: Event) -> None:
        """Queue an event for the time `due`. Threads start only on demand, one with each event, up to `workers`."""
        with self._changed:
            if self._closed:
                return
            # The sequence number keeps the order of events that are due at the same time, which cannot be compared.
            heapq.heappush(self._due, (due, next(self._sequence), event))
            if len(self._threads) < self._workers:
                thread = threading.Thread(target=self._run, name="function-events", daemon=True)
                self._threads.append(thread)
                thread.start()
            self._changed.notify()

    def _next(self) -> Event | None:
        """Wait until an event is due, and return it. Return None once the queue is closed."""
        with self._changed:
            while not self._closed:
                wait = self._due[0][0] - self._clock() if self._due else None
                if wait is not None and wait <= 0:
                    return heapq.heappop(self._due)[2]
                self._changed.wait(wait)
            return None

    def _run(self) -> None:
        while (event := self._next()) is not None:
            again = self._attempt(event)
            if again is not None:
                self._push(*again)

    def _attempt(self, event: Event) -> tuple[float, Event] | None:
        """Run an event. Return when to retry it, and its updated state, or None."""
        if self._clock() - event.arrived > event.retries.max_age_seconds:
            LOGGER.warning(
                "asynchronous invocation %s of %s is dropped: it is too old", event.request_id, event.function
            )
            return None
        try:
            result = self._perform(event)
        except InvocationError as error:
            return self._refused(event, error)
        except Exception:  # the thread has other events to run
            LOGGER.exception("asynchronous invocation %s of %s", event.request_id, event.function)
            return None
        if result.function_error is None:
            return None
        if event.failures >= min(len(self._retry_seconds), event.retries.attempts):
            LOGGER.warning("asynchronous invocation %s of %s failed for good", event.request_id, event.function)
            return None
        due = self._clock() + self._retry_seconds[event.failures]
        return due, replace(event, failures=event.failures + 1)

    def _refused(self, event: Event, error: InvocationError) -> tuple[float, Event] | None:
        """Return when to retry an event that Lambda has refused, and its updated state; None to drop it."""
        # 409 means that the function is not ready, for example inactive, and 429 that it is throttled.
        transient = error.status in {409, 429} or error.status >= 500
        # The exponent is limited so that the power cannot overflow. The longest pause is reached before that.
        backoff = min(LAST_BACKOFF_SECONDS, FIRST_BACKOFF_SECONDS * 2.0 ** min(event.refusals, 16))
        due = self._clock() + backoff
        if not transient or due - event.arrived > event.retries.max_age_seconds:
            LOGGER.warning(
                "asynchronous invocation %s of %s is dropped: %s", event.request_id, event.function, error.message
            )
            return None
        return due, replace(event, refusals=event.refusals + 1)
