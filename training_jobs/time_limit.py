"""The time limit of a job's training.

An epoch that reaches the limit is interrupted, and the best one so far becomes the model.
SageMaker's own limit should be later: when it is reached, SageMaker sends SIGTERM,
kills the container two minutes later, and reports the job as stopped.
"""

import _thread
import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any, Final

#: Safety factor for the next epoch, relative to the longest one so far.
EPOCH_SAFETY_FACTOR: Final = 1.1
#: After this fraction of the time SIGTERM means that the time is up.
#: Before, it means a spot interruption or that the job was stopped.
TIME_UP_FRACTION: Final = 0.9


class TimeIsUp(Exception):
    """The training has reached its time limit."""


class TimeLimit:
    """Counts the seconds of a job on all its instances; `seconds` is None if there is no limit.

    `began` is the `time.time()` at which the job began on this instance. A job has several instances in turn if a spot
    instance is interrupted.
    """

    def __init__(self, seconds: int | None, began: float) -> None:
        self._seconds = seconds
        self._began = began
        self._used_earlier = 0.0
        self._longest_epoch = 0.0
        self._previous_handler: Any = signal.SIG_DFL

    @property
    def used(self) -> float:
        """Return the seconds used so far, including those on earlier instances."""
        return self._used_earlier + time.time() - self._began

    def resume(self, used: float) -> None:
        """Set the seconds that the job had used when its previous instance was interrupted."""
        self._used_earlier = used

    @contextmanager
    def epoch(self) -> Iterator[None]:
        """Measure an epoch, and interrupt it when the time is up.

        Raises:
            TimeIsUp: the epoch cannot be completed.
        """
        began = self.used
        self._previous_handler = signal.signal(signal.SIGTERM, self._interrupt)
        left = threading.TIMEOUT_MAX if self._seconds is None else self._seconds - began
        # `interrupt_main` sends no real signal: it makes the main thread call our handler, as SageMaker's SIGTERM does.
        timer = threading.Timer(left, _thread.interrupt_main, [signal.SIGTERM])
        try:
            timer.start()
            try:
                yield
            finally:
                timer.cancel()
                timer.join()
        finally:
            signal.signal(signal.SIGTERM, self._previous_handler)
        self._longest_epoch = max(self._longest_epoch, self.used - began)

    def has_time_for_epoch(self) -> bool:
        """Return whether one more epoch would end within the limit, judged by the longest one so far."""
        return self._seconds is None or self.used + EPOCH_SAFETY_FACTOR * self._longest_epoch <= self._seconds

    def _interrupt(self, number: int, _frame: FrameType | None) -> None:
        """Handle SIGTERM: raise `TimeIsUp` near the limit, and otherwise pass the signal to the previous handler."""
        if self._seconds is not None and self.used >= TIME_UP_FRACTION * self._seconds:
            raise TimeIsUp
        # The previous handler is restored and the signal is sent again, which by default ends the process.
        signal.signal(number, self._previous_handler)
        os.kill(os.getpid(), number)
