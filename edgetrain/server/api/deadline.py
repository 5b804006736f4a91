"""Limit the time of calls: API Gateway waits 30 seconds and then sends an error of its own."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, TimeoutError
from typing import ParamSpec, TypeVar

from edgetrain.errors import ServiceBusy

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")


class Deadline:
    """Runs calls with a time limit, so that the caller gets our error with a time to retry.

    Python cannot stop a thread. A call that exceeds the limit continues until its own time-outs end it, and its result
    is dropped. There are several threads so that such a call does not block the next request.
    """

    THREADS = 4

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._threads = ThreadPoolExecutor(self.THREADS, thread_name_prefix="request")

    def call(
        self, function: Callable[Arguments, Result], *arguments: Arguments.args, **named: Arguments.kwargs
    ) -> Result:
        """Return the function's result.

        Raises:
            ServiceBusy: it took too long.
        """
        running = self._threads.submit(function, *arguments, **named)
        try:
            return running.result(self._seconds)
        except TimeoutError as error:
            if running.done():  # the function itself raised it
                raise
            raise ServiceBusy(
                f"no response within {self._seconds:g} seconds", code="too_slow", retry_after=10
            ) from error
