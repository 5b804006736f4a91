"""Rate limits of routes, as token buckets.

A `Throttle` has a route's `rate` in requests per second, and its `burst`, the most requests at once. Either is None if
it is not set, so `Throttle()` means no limit. `clock` returns seconds.
"""

import threading
import time
from collections.abc import Callable

from localcloud.http_api.definition import Throttle


class Bucket:
    """Holds at most `burst` tokens and regains `rate` per second. Each request takes one."""

    def __init__(self, limits: Throttle, clock: Callable[[], float]) -> None:
        self.limits = limits
        self._clock = clock
        self._burst = float("inf") if limits.burst is None else float(limits.burst)
        self._rate = float("inf") if limits.rate is None else limits.rate
        # Without a burst, the bucket holds one second's tokens. It must hold at least one, or no request would pass.
        if limits.burst is None and limits.rate is not None:
            self._burst = max(1.0, limits.rate)
        self._tokens = self._burst
        self._at = clock()
        self._lock = threading.Lock()

    def take(self) -> bool:
        """Take a token, if available."""
        with self._lock:
            now = self._clock()
            passed = now - self._at
            self._at = now
            # This is a separate case because infinity times an interval of zero is not a number.
            if self._rate == float("inf"):
                self._tokens = self._burst
            else:
                self._tokens = min(self._burst, self._tokens + passed * self._rate)
            if self._tokens < 1:
                return False
            self._tokens -= 1
            return True


class Throttles:
    """The buckets of all routes. A bucket is created on first use, and again when its limits change."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._buckets: dict[tuple[str, str, str], Bucket] = {}
        self._lock = threading.Lock()

    def allows(self, api_id: str, stage: str, route: str, limits: Throttle) -> bool:
        """Return whether another request to a route is within its limits."""
        if limits == Throttle():
            return True
        key = (api_id, stage, route)
        bucket = self._buckets.get(key)
        # The lock is taken only to create a bucket, and the check is repeated because another thread may have done so.
        if bucket is None or bucket.limits != limits:
            with self._lock:
                bucket = self._buckets.get(key)
                if bucket is None or bucket.limits != limits:
                    bucket = self._buckets[key] = Bucket(limits, self._clock)
        return bucket.take()
