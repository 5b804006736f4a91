"""Run blocking calls into the cloud on a limited number of worker threads."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any


class Calls:
    """Runs at most `limit` calls at a time. An abandoned call continues, and still counts."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._threads = ThreadPoolExecutor(limit, thread_name_prefix="stepfunctions-call")
        self._slots = asyncio.Semaphore(limit)

    async def start(self, call: Callable[[], Any]) -> "asyncio.Future[Any]":
        """Wait for a free slot, and run `call` in a thread. The call has started when this returns."""
        await self._slots.acquire()
        future = asyncio.get_running_loop().run_in_executor(self._threads, call)
        future.add_done_callback(self._done)
        return future

    def _done(self, future: "asyncio.Future[Any]") -> None:
        # This runs when the call ends, whether or not a task still waits for it.
        self._slots.release()
        if not future.cancelled():
            future.exception()  # avoids a warning about an unretrieved exception in an abandoned call

    def close(self) -> None:
        """Wait for current calls, and end the threads."""
        self._threads.shutdown(wait=True)


async def until(future: "asyncio.Future[Any] | None", seconds: float | None) -> None:
    """Wait until `future` is done or `seconds` have passed. The future is not cancelled."""
    if future is None:
        await asyncio.sleep(seconds or 0)
    else:
        await asyncio.wait((future,), timeout=seconds)
