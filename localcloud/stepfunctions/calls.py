"""Run blocking calls into the cloud on a limited number of worker threads.

The embedded cloud's Step Functions runs its executions on one asyncio loop (`engine.py`), which must never block. So a
state passes each call to another service, such as a Lambda invocation, to `Calls.start`, and awaits the future.

A call is *abandoned* if nothing waits for it any longer, as after a time-out or a stop. A thread cannot be interrupted,
so the call runs to its end.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any


class Calls:
    """Runs at most `limit` calls at a time. An abandoned call still counts until it ends."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._threads = ThreadPoolExecutor(limit, thread_name_prefix="stepfunctions-call")
        # There is one slot for each thread. So calls wait here, where a waiting state can be cancelled, and not in the
        # executor's queue.
        self._slots = asyncio.Semaphore(limit)

    async def start(self, call: Callable[[], Any]) -> "asyncio.Future[Any]":
        """Wait for a free slot, start `call` in a thread, and return the future of its result.

        To abandon the call, stop waiting for the future. Cancelling it would free the slot while the thread is still
        busy.
        """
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
    """Wait until `future` is done or `seconds` have passed. The future is not cancelled.

    This is the engine's default way to wait. Without a future it only sleeps, and without `seconds` it waits for the
    future however long that takes.
    """
    if future is None:
        await asyncio.sleep(seconds or 0)
    else:
        await asyncio.wait((future,), timeout=seconds)
