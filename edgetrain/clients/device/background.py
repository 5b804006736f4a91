"""Train in a thread of the process that runs the model. It has a lower priority, and its failures do not end the process."""

import ctypes
import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType
from typing import Final, Self

from edgetrain import limits
from edgetrain.errors import EdgetrainError

#: On a busy core this leaves training a tenth of the time. With less, it would miss its rounds, and hold Python's lock for longer.
NICENESS: Final = 10
#: Seconds that the end waits for a training step or a request.
STOP_SECONDS: Final = 10.0

Sleep = Callable[[float], None]


class Background:
    """Calls `train` in a thread while the context is active, and again after a failure. `train` must pause with the function it gets."""

    def __init__(
        self, train: Callable[[Sleep], None], say: Callable[[str], None], pause: float = limits.DEVICE_POLL_SECONDS
    ) -> None:
        """`say` receives the failures, and `pause` is the seconds after each."""
        self._train, self._say, self._pause = train, say, pause
        self._started, self._stopped = threading.Event(), threading.Event()
        self._thread = threading.Thread(target=self._work, name="training", daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        self._started.wait()
        return self

    def __exit__(
        self, _kind: type[BaseException] | None, _error: BaseException | None, _at: TracebackType | None
    ) -> None:
        """Interrupt the thread as Ctrl-C interrupts `device train`. Python may abort at its exit if a thread is still in LiteRT."""
        thread = ctypes.c_ulong(self._thread.ident or 0)
        ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, ctypes.py_object(KeyboardInterrupt))
        self._stopped.set()
        self._thread.join(STOP_SECONDS)

    def _work(self) -> None:
        with suppress(KeyboardInterrupt):  # a device may leave at any time: the round continues without it
            self._started.set()
            if sys.platform == "linux":  # elsewhere, it would apply to all threads
                os.nice(NICENESS)
            self._train_to_the_end()
            self._stopped.wait()  # the interrupt has to arrive in this block

    def _train_to_the_end(self) -> None:
        said = ""
        while True:
            try:
                return self._train(self._sleep)
            except Exception as error:
                reason = str(error) if isinstance(error, EdgetrainError) else f"{type(error).__name__}: {error}"
            if reason != said:
                self._say(f"training is paused, and tried again every {self._pause:g} seconds: {reason}")
                said = reason
            self._sleep(self._pause)

    def _sleep(self, seconds: float) -> None:
        if self._stopped.wait(seconds):
            raise KeyboardInterrupt
