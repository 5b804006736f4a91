"""Send heartbeats during long work, so that the API does not give this device's place in a round to another."""

import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self

from edgetrain.clients.device.threads import WatchedThreads
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused


class Heartbeats:
    """Calls `beat` at regular intervals in a thread while the context is active.
    `refused` is the API's error that ended this.
    """

    def __init__(self, beat: Callable[[], None], seconds: float) -> None:
        self._beat = beat
        self._seconds = seconds
        self._ended = threading.Event()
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
        """End without waiting for a heartbeat in progress: the network may be down. Raises `ThreadDied`."""
        self._ended.set()
        self._threads.check()

    def _beat_until_ended(self) -> None:
        while not self._ended.wait(self._seconds):
            try:
                self._beat()
            except ApiUnavailable:  # the next one may succeed
                continue
            except (ApiRefused, DeviceRefused) as error:
                self.refused = error
                return
