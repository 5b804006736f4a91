"""Store values under random names until they expire: codes, sessions, refresh tokens."""

import secrets
import threading
from collections.abc import Callable
from typing import Final

#: Seconds since 1970.
Clock = Callable[[], float]

#: The random bytes in a name. The name is the secret that a client presents, such as an authorization code.
NAME_BYTES: Final = 32


class Vault[T]:
    """Values under unguessable names, each with an expiry time."""

    def __init__(self, clock: Clock, seconds: int) -> None:
        # `seconds` is the default lifetime of a value. `_kept` has each value by its name, after its time of expiry.
        self._clock = clock
        self._seconds = seconds
        self._kept: dict[str, tuple[float, T]] = {}
        self._lock = threading.Lock()

    def keep(self, thing: T, seconds: int | None = None) -> str:
        """Store a value and return its name. `seconds` overrides the default lifetime."""
        now = self._clock()
        name = secrets.token_urlsafe(NAME_BYTES)
        with self._lock:
            # Expired values are removed here, so that no timer is needed.
            self._kept = {name: entry for name, entry in self._kept.items() if entry[0] > now}
            self._kept[name] = (now + (self._seconds if seconds is None else seconds), thing)
        return name

    def look(self, name: str) -> T | None:
        """Return the value, or None if the name is unknown or expired."""
        with self._lock:
            entry = self._kept.get(name)
        return self._in_time(entry)

    def take(self, name: str) -> T | None:
        """Return the value and remove it. Of several concurrent callers, one gets it."""
        with self._lock:
            entry = self._kept.pop(name, None)
        return self._in_time(entry)

    def drop(self, unwanted: Callable[[T], bool]) -> list[T]:
        """Remove the unwanted values, and return them."""
        with self._lock:
            names = [name for name, entry in self._kept.items() if unwanted(entry[1])]
            return [self._kept.pop(name)[1] for name in names]

    def _in_time(self, entry: tuple[float, T] | None) -> T | None:
        return entry[1] if entry is not None and entry[0] > self._clock() else None
