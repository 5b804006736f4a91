"""An account's quota of concurrent executions, and the shares of it that functions reserve."""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from localcloud import limits
from localcloud.functions.interface import FunctionConfiguration, InvocationError


class Throttled(InvocationError):
    """An invocation exceeds the account's or the function's concurrency. `reason` is Lambda's name for which."""

    def __init__(self, reason: str) -> None:
        super().__init__("TooManyRequestsException", 429, "Rate Exceeded.")
        self.reason = reason


class Concurrency:
    """Counts the invocations in progress. `reserved` returns the sum of all functions' reserved concurrency.

    A function with reserved concurrency has that much and no more.
    All others share the rest of `quota`, even if the reserved part is not in use.
    """

    def __init__(
        self, quota: int = limits.LAMBDA_CONCURRENT_EXECUTIONS, reserved: Callable[[], int] = lambda: 0
    ) -> None:
        self.quota = quota
        self._reserved = reserved
        self._lock = threading.Lock()
        # The invocations in progress: by function, and the total of all functions without a reservation.
        self._running: Counter[str] = Counter()
        self._sharing = 0

    def unreserved(self) -> int:
        """Return the concurrency that functions without a reservation share."""
        return self.quota - self._reserved()

    def check_reservation(self, wanted: int, before: int) -> None:
        """Check that a function may change its reserved concurrency from `before` to `wanted`.

        Raises:
            InvocationError: too little would be left for other functions.
                An account with a small quota can reserve nothing.
        """
        # Lowering a reservation is always allowed. If the quota is below AWS's minimum, all of it stays unreserved.
        least = min(self.quota, limits.LAMBDA_MIN_UNRESERVED)
        if wanted > before and self.unreserved() + before - wanted < least:
            raise InvocationError(
                "InvalidParameterValueException",
                400,
                "Specified ReservedConcurrentExecutions for function decreases account's "
                f"UnreservedConcurrentExecution below its minimum value of [{least}].",
            )

    @contextmanager
    def one(self, function: FunctionConfiguration) -> Iterator[None]:
        """Count an invocation during the block.

        Raises:
            Throttled: the function's or the account's concurrency is used up.
        """
        # Whether the function uses the unreserved concurrency. It is added to `_sharing` as 1 or 0.
        shares = function.reserved_concurrency is None
        with self._lock:
            if function.reserved_concurrency is None:
                if self._sharing >= self.unreserved():
                    raise Throttled("ConcurrentInvocationLimitExceeded")
            elif self._running[function.name] >= function.reserved_concurrency:
                raise Throttled("ReservedFunctionConcurrentInvocationLimitExceeded")
            self._running[function.name] += 1
            self._sharing += shares
        try:
            yield
        finally:
            with self._lock:
                self._running[function.name] -= 1
                self._sharing -= shares
