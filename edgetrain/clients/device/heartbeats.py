"""Send heartbeats during long work."""

import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self

from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused


class Heartbeats:
    """Calls `beat` at regular intervals in a thread while the context is active. `refused` is the API's error that ended this."""

    def __init__(self, beat: Callable[[], None], seconds: float) -> None:
        self._beat, self._seconds = beat, seconds
        self._ended = threading.Event()
        self.refused: ApiRefused | DeviceRefused | None = None

    def __enter__(self) -> Self:
        threading.Thread(target=self._go_on, name="heartbeats", daemon=True).start()
        return self

    def __exit__(
        self, _kind: type[BaseException] | None, _error: BaseException | None, _at: TracebackType | None
    ) -> None:
        """End without waiting for a heartbeat in progress: the network may be down."""
        self._ended.set()

    def _go_on(self) -> None:
        while not self._ended.wait(self._seconds):
            try:
                self._beat()
            except ApiUnavailable:  # the next one may succeed
                continue
            except (ApiRefused, DeviceRefused) as error:
                self.refused = error
                return
