"""Context managers that change how a command reacts to signals, so that it can clean up.

By default Python raises `KeyboardInterrupt` only for Ctrl-C. SIGTERM and SIGHUP end the process at once, without
running any `finally` block. Python allows only the main thread to set handlers, so these must be entered there.
"""

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

#: Sent by `kill`, and when the terminal is closed.
SIGNALS = (signal.SIGTERM, signal.SIGHUP)


@contextmanager
def signals_interrupt() -> Iterator[None]:
    """Raise `KeyboardInterrupt` for `kill` and a closed terminal as well, so that the command cleans up."""
    with _handled(_interrupt, SIGNALS):
        yield


@contextmanager
def signals_call(stop: Callable[[], None]) -> Iterator[None]:
    """Call `stop` for Ctrl-C and `kill`, and raise nothing, so that a loop can finish its current work.

    SIGHUP keeps the handler that it has.
    """
    with _handled(lambda _number, _frame: stop(), (signal.SIGINT, signal.SIGTERM)):
        yield


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Ignore Ctrl-C and other interrupts during clean-up."""
    with _handled(signal.SIG_IGN, (signal.SIGINT, *SIGNALS)):
        yield


@contextmanager
def _handled(
    handler: "Callable[[int, FrameType | None], Any] | int", numbers: tuple[signal.Signals, ...]
) -> Iterator[None]:
    """Set a handler, a function or `signal.SIG_IGN`, for these signals, and restore the old ones afterwards."""
    before = {number: signal.signal(number, handler) for number in numbers}
    try:
        yield
    finally:
        for number, old in before.items():
            signal.signal(number, old)


def _interrupt(_number: int, _frame: FrameType | None) -> None:
    raise KeyboardInterrupt
