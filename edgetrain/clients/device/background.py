"""Train in a thread of the process that runs the model.

Answering comes first: the thread has a lower priority, and a failed training is retried without ending the process.
"""

import ctypes
import os
import sys
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Final, Self

from edgetrain import limits
from edgetrain.clients.device.threads import WatchedThreads, describe_error
from edgetrain.errors import ThreadDied

#: On a busy core this leaves training a tenth of the time.
#: With less, it would miss its rounds, and hold Python's lock for longer.
NICENESS: Final = 10
#: Seconds that the end waits for a training step or a request.
STOP_SECONDS: Final = 10.0

Sleep = Callable[[float], None]


class Background:
    """Calls `train` in a thread while the context is active, and again after a failure.

    `train` must pause with the function that it gets, which ends the pause when the context ends. An asynchronous
    interrupt would not wake it from `time.sleep`.
    """

    def __init__(
        self,
        train: Callable[[Sleep], None],
        say: Callable[[str], None],
        pause: float = limits.DEVICE_POLL_SECONDS,
        *,
        threads: WatchedThreads | None = None,
        name: str = "training",
    ) -> None:
        """`say` receives the failures, and `pause` is the seconds after each.

        The thread is one of `threads`, with this `name`. That object remembers the first error that ends one of its
        threads, and its `check` raises that error in the caller's thread.
        """
        self._name = name
        self._train = train
        self._say = say
        self._pause = pause
        self._started = threading.Event()
        self._stopped = threading.Event()
        self._threads = threads or WatchedThreads()
        self._is_ending = False

    def __enter__(self) -> Self:
        self._thread = self._threads.start(self._name, self._work)
        # After this the thread is within the `try` of `_work`, where the interrupt of `__exit__` is caught.
        self._started.wait()
        return self

    def __exit__(
        self, _kind: type[BaseException] | None, error: BaseException | None, _at: TracebackType | None
    ) -> None:
        """Raise `KeyboardInterrupt` in the thread, as Ctrl-C does in `device train`, and wait for it to end.

        The thread cannot just be left running, because Python may abort at its exit if a thread is still in LiteRT.
        """
        self._is_ending = True
        if self._thread.is_alive():  # the id of a dead thread may belong to another one by now
            thread = ctypes.c_ulong(self._thread.ident or 0)
            ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, ctypes.py_object(KeyboardInterrupt))
        self._stopped.set()
        self._thread.join(STOP_SECONDS)
        # Report a thread that has died, unless that would hide the error that ends the context.
        if error is None:
            self._threads.check()

    def _work(self) -> None:
        try:
            self._started.set()
            if sys.platform == "linux":  # elsewhere, it would apply to all threads
                os.nice(NICENESS)
            self._train_to_the_end()
            # The thread stays until the context ends, so that the interrupt of `__exit__` arrives within this `try`.
            self._stopped.wait()
        except KeyboardInterrupt:  # a device may leave at any time: the round continues without it
            # An interrupt that is not from `__exit__` is a failure, which `WatchedThreads` has to see.
            if not self._is_ending:
                raise

    def _train_to_the_end(self) -> None:
        """Call `train` until it returns. A failure is reported only if it differs from the one before."""
        last_reason = ""
        while True:
            try:
                return self._train(self._sleep)
            # Another thread of the device has died. A retry cannot repair that: the process has to end and restart.
            except ThreadDied:
                raise
            except (Exception, SystemExit) as error:  # the operator's code may call `sys.exit`
                reason = describe_error(error)
            if reason != last_reason:
                self._say(f"{self._name} is paused, and tried again every {self._pause:g} seconds: {reason}")
                last_reason = reason
            self._sleep(self._pause)

    def _sleep(self, seconds: float) -> None:
        if self._stopped.wait(seconds):
            raise KeyboardInterrupt
