"""Wait for events in other processes or threads."""

import time
from collections.abc import Callable

PAUSE_SECONDS = 0.01
#: For conditions that send requests and stay true:
#: quick polling would take a processor from the work that the test waits for.
LONG_PAUSE = 0.2


def eventually[T](condition: Callable[[], T], what: str, seconds: float = 60.0, *, pause: float = PAUSE_SECONDS) -> T:
    """Return the first true result of `condition`. The test fails if there is none within a minute."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if answer := condition():
            return answer
        time.sleep(pause)
    raise AssertionError(f"not so after {seconds} s: {what}")
