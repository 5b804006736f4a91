"""Limit concurrent invocations to the number of cores. Others wait in order of arrival."""

import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

#: Seconds between checks, by a waiting invocation, of whether the running ones use the processor.
PATIENCE_SECONDS: Final = 1.0
#: Running invocations below this share of one core count as idle.
IDLE_SHARE: Final = 0.05
#: Maximum number of extra invocations while the others are idle.
BEYOND: Final = 16


class Closed(Exception):
    """The slots are closed."""


class Slots:
    """`number` slots, in order of arrival.

    A function that waits, for another one or in a sleep, holds its slot without using a core. To prevent deadlocks
    and delays, the first in the queue may start if the running functions used almost no processor time for a second.
    `processor_seconds` returns their total so far.
    """

    def __init__(self, number: int, processor_seconds: Callable[[], float]) -> None:
        self._number = number
        self._processor_seconds = processor_seconds
        self._lock = threading.Lock()
        # Each waiting invocation has an event, its turn. The thread that sets it also counts the invocation as running,
        # except in `close`.
        self._waiting: deque[threading.Event] = deque()
        self._running = 0
        self._closed = False

    @contextmanager
    def one(self) -> Iterator[None]:
        """Hold a slot.

        Raises:
            Closed: `close` was called before or during the wait.
        """
        self._acquire()
        try:
            yield
        finally:
            self._release()

    def close(self) -> None:
        """Reject waiting and future callers."""
        with self._lock:
            self._closed = True
            for turn in self._waiting:
                turn.set()
            self._waiting.clear()

    def _acquire(self) -> None:
        with self._lock:
            if self._closed:
                raise Closed
            if self._running < self._number and not self._waiting:
                self._running += 1
                return
            turn = threading.Event()
            self._waiting.append(turn)
        # `_release` normally sets `turn`. Meanwhile, the first in the queue watches whether the running ones are idle.
        before = None
        while not turn.wait(PATIENCE_SECONDS):
            if not self._is_next(turn):
                continue  # the check takes time, and hundreds may be waiting
            now = self._processor_seconds()
            # The total falls when a process finishes its invocation. That is progress, so it does not count as idle.
            if before is not None and 0 <= now - before < IDLE_SHARE * PATIENCE_SECONDS:
                self._let_ahead(turn)
            before = now
        if self._closed:
            raise Closed

    def _is_next(self, turn: threading.Event) -> bool:
        with self._lock:
            return bool(self._waiting) and self._waiting[0] is turn

    def _let_ahead(self, turn: threading.Event) -> None:
        """Let the first in the queue start without a free slot, unless `BEYOND` extra invocations run already."""
        with self._lock:
            if self._waiting and self._waiting[0] is turn and self._running < self._number + BEYOND:
                self._waiting.popleft()
                self._running += 1
                turn.set()

    def _release(self) -> None:
        with self._lock:
            self._running -= 1
            if self._waiting and self._running < self._number:
                self._running += 1
                self._waiting.popleft().set()
