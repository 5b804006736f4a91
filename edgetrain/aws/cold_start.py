"""Waits for an endpoint that is starting. That can take longer than the API lets a single request wait."""

from collections.abc import Callable
from time import monotonic, sleep
from typing import Final

#: SageMaker gives a serverless endpoint's container three minutes to start.
MAX_START_SECONDS: Final = 180


class ColdStart:
    """The waiting time of one request and its retries. `say` receives an explanation before the first pause."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say = say
        self._deadline = monotonic() + MAX_START_SECONDS
        self._has_explained = False

    def pause(self, seconds: float) -> bool:
        """Wait before a retry, and return True. Return False at once if the time is over."""
        if monotonic() + seconds > self._deadline:
            return False
        if not self._has_explained:
            self._say(f"The endpoint is starting or busy. Retrying for up to {MAX_START_SECONDS // 60} minutes.")
            self._has_explained = True
        sleep(seconds)
        return True
