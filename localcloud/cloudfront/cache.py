"""CloudFront's cache: origins' responses by distribution and path, for as long as their headers allow."""

import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from localcloud.iam.patterns import matches

#: Maximum total size of the bodies in bytes. The least recently used responses are evicted first.
CAPACITY: Final = 192 * 1024 * 1024

Clock = Callable[[], float]


@dataclass(frozen=True)
class Kept:
    """An origin's complete response, as it was when it was stored.

    `stored_at` and `until`, the end of its freshness, are seconds on the cache's clock.
    """

    status: int
    headers: Mapping[str, str]
    body: bytes
    stored_at: float
    until: float


class Cache:
    """Responses by (distribution id, path)."""

    def __init__(self, *, clock: Clock = time.monotonic, capacity: int = CAPACITY) -> None:
        self._clock = clock
        self._capacity = capacity
        self._kept: OrderedDict[tuple[str, str], Kept] = OrderedDict()
        self._bytes = 0
        #: Incremented by every invalidation: a response requested before an invalidation is not stored after it.
        self._era = 0
        self._lock = threading.Lock()

    @property
    def era(self) -> int:
        """Return the current era. Read it before calling an origin, and pass it to `keep`."""
        return self._era

    def find(self, distribution: str, path: str) -> Kept | None:
        """Return a stored response that is still fresh, or None."""
        with self._lock:
            kept = self._kept.get((distribution, path))
            if kept is None:
                return None
            if self._clock() >= kept.until:
                self._drop((distribution, path))
                return None
            self._kept.move_to_end((distribution, path))
            return kept

    def age(self, kept: Kept) -> int:
        """Return the age of a response in whole seconds."""
        return int(self._clock() - kept.stored_at)

    def keep(
        self,
        distribution: str,
        path: str,
        *,
        status: int,
        headers: Mapping[str, str],
        body: bytes,
        seconds: float,
        era: int,
    ) -> None:
        """Store a response for the given time, unless an invalidation came after its request."""
        if seconds <= 0 or len(body) > self._capacity:
            return
        now = self._clock()
        with self._lock:
            if era != self._era:
                return
            self._drop((distribution, path))
            self._kept[distribution, path] = Kept(status, headers, body, now, now + seconds)
            self._bytes += len(body)
            while self._bytes > self._capacity:
                self._drop(next(iter(self._kept)))

    def invalidate(self, distribution: str, patterns: Iterable[str]) -> None:
        """Remove the responses that match the paths of an invalidation. `*` matches any characters, and `?` one."""
        patterns = ["/" + pattern.removeprefix("/") for pattern in patterns]
        with self._lock:
            self._era += 1
            for key in [key for key in self._kept if key[0] == distribution]:
                if any(matches(pattern, key[1]) for pattern in patterns):
                    self._drop(key)

    def _drop(self, key: tuple[str, str]) -> None:
        gone = self._kept.pop(key, None)
        if gone is not None:
            self._bytes -= len(gone.body)
