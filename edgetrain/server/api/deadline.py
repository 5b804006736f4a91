"""Limit the time of a route's work, because API Gateway waits only 30 seconds and then sends its own error.

The handlers for predictions, detections and run reports, whose work may take that long, each create one `Deadline` with
a shorter limit when they are imported.
"""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, TimeoutError

from edgetrain.errors import ServiceBusy


class Deadline:
    """Runs calls with a time limit, so that the API's caller gets `ServiceBusy` with the time after which to retry.

    Python cannot stop a thread. A call that exceeds the limit continues until its own time-outs end it, and its result
    is dropped. There are several threads so that such a call does not block the next request.
    """

    THREADS = 4

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._threads = ThreadPoolExecutor(self.THREADS, thread_name_prefix="request")

    def call[**Arguments, Result](
        self, function: Callable[Arguments, Result], *arguments: Arguments.args, **named: Arguments.kwargs
    ) -> Result:
        """Call `function` with these arguments in another thread, and return its result or raise its error.

        Raises:
            ServiceBusy: it took too long.
        """
        running = self._threads.submit(function, *arguments, **named)
        try:
            return running.result(self._seconds)
        except TimeoutError as error:
            # The function may raise a `TimeoutError` itself, which is passed on unchanged.
            if running.done():
                raise
            raise ServiceBusy(
                f"no response within {self._seconds:g} seconds", code="too_slow", retry_after=10
            ) from error
