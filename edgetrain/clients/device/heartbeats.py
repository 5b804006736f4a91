"""Send heartbeats during long work, so that the API does not give this device's place in a round to another.

`training.py` keeps a `Heartbeats` open while the device works on a ticket. The ticket names the interval, and `beat`
sends one request to the API.
"""

import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self

from edgetrain.clients.device.threads import WatchedThreads
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused


class Heartbeats:
    """A context manager that calls `beat` in a thread every `seconds`, the first time after one interval.

    If the API refuses a heartbeat, for example because the round is over or the device is revoked, no more are sent.
    `refused` then has that error. It is not raised: the caller has to look at `have_stopped` during its work.
    """

    def __init__(self, beat: Callable[[], None], seconds: float) -> None:
        self._beat = beat
        self._seconds = seconds
        self._ended = threading.Event()
        # This keeps any other error of the thread, so that `check` can raise it in the caller's thread.
        self._threads = WatchedThreads()
        self.refused: ApiRefused | DeviceRefused | None = None

    @property
    def have_stopped(self) -> bool:
        """Whether the API has refused a heartbeat, or their thread has died. The caller should then stop its work."""
        return self.refused is not None or self._threads.has_failed

    def __enter__(self) -> Self:
        self._threads.start("heartbeats", self._beat_until_ended)
        return self

    def __exit__(
        self, _kind: type[BaseException] | None, _error: BaseException | None, _at: TracebackType | None
    ) -> None:
        """Stop the heartbeats, without waiting for one in progress, because the network may be down.

        Raises:
            ThreadDied: the thread has died of an unexpected error.
        """
        self._ended.set()
        self._threads.check()

    def _beat_until_ended(self) -> None:
        # `wait` returns False after each interval, and True as soon as the context has ended.
        while not self._ended.wait(self._seconds):
            try:
                self._beat()
            except ApiUnavailable:  # the next one may succeed
                continue
            except (ApiRefused, DeviceRefused) as error:
                self.refused = error
                return
