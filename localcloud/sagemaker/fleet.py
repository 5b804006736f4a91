"""The containers of one endpoint configuration: keep them running, distribute requests, and drain them.

A `Fleet` has one `Replica` for each instance, or a single one for a serverless endpoint. A replica's thread starts a
container, and replaces it whenever it ends. Requests go to the ready containers in turn.

A `Container` is a local process that serves the model over HTTP. It is *ready* once it answers SageMaker's health
check. `endpoints.py` creates a fleet and calls `await_in_service`. It answers each request with `ask` inside
`reserved`, and calls `drain` when the endpoint is deleted or gets another configuration.

A fleet and its replicas share one condition, `changed`. It guards the replicas' states and the number of active
requests, and wakes the threads that wait for them.
"""

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from typing import Final, Protocol

from localcloud import limits
from localcloud.sagemaker.container import (
    GRACE_SECONDS,
    Answer,
    Broken,
    Container,
    NotReached,
    TimedOut,
    await_ready,
)

logger = logging.getLogger(__name__)

#: How long a container may take to become ready.
START_SECONDS: Final = 120.0
#: The attempts at a replica's first start. One may fail only because another process has taken its port.
FIRST_STARTS: Final = 2
#: Seconds between restarts of a container that ends repeatedly.
BACK_OFF_SECONDS: Final = (0.0, 0.5, 1.0, 2.0, 5.0, 10.0)
#: A container that has run for this long is replaced without a pause, and the pauses begin anew.
SETTLED_SECONDS: Final = 30.0
#: Seconds to wait for the end of a container that broke a connection.
ENDING_SECONDS: Final = 0.2


class Throttled(Exception):
    """There are more concurrent requests than the configuration allows."""


class Starts(Protocol):
    """Starts a container."""

    def __call__(self) -> Container: ...


class Replica:
    """A slot for one container. If the container ends, it is replaced."""

    def __init__(self, start: Starts, changed: threading.Condition) -> None:
        self._start = start
        self._changed = changed
        self.container: Container | None = None
        self.is_ready = False
        #: Reason why the first container failed to start.
        self.failure: str | None = None
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._supervise, name="replica", daemon=True)
        self._thread.start()

    def stop(self, seconds: float) -> None:
        """Stop the container without a replacement. It has `seconds` to end by itself before it is killed."""
        self._stopped.set()
        container = self.container
        if container is not None:
            container.close(seconds)
        self._thread.join()
        if self.container is not None and self.container is not container:  # it was being started at that moment
            self.container.close(seconds)

    def _supervise(self) -> None:
        """Run the replica's thread. If the first container fails, `failure` is set and the thread ends."""
        try:
            if self._come_up():
                self._stay_up()
        except Exception as error:  # an abandoned slot must not look as if it had started
            logger.exception("a container cannot be started")
            self._set_state(failure=f"{type(error).__name__}: {error}")

    def _come_up(self) -> bool:
        """Start the first container, with a second attempt if necessary. Return whether it is ready."""
        reason: str | None = None
        for _ in range(FIRST_STARTS):
            reason = self._start_and_wait()
            if reason is None or self._stopped.is_set():
                break
        if reason is not None:
            self._set_state(failure=reason)
        return reason is None

    def _start_and_wait(self) -> str | None:
        """Start a container and wait until it is ready. Return a reason if it fails, else None."""
        container = self.container = self._start()
        # The function lets the wait end early if the replica is stopped.
        reason = await_ready(container, START_SECONDS, lambda: not self._stopped.is_set())
        if reason is None:
            self._set_state(is_ready=True)
        elif not self._stopped.is_set():
            container.close(0)
        return reason

    def _stay_up(self) -> None:
        """Replace the container whenever it ends, with longer pauses if it keeps ending soon, until `stop`."""
        failures = 0
        while True:
            began = time.monotonic()
            if self.container is not None and self.is_ready:
                status = self.container.wait()
                self._set_state(is_ready=False)
                if self._stopped.is_set():
                    return
                logger.warning("a container ended (exit status %s): another is started", status)
            # A container that ran for `SETTLED_SECONDS` resets the count. One that ended sooner, or did not start,
            # moves on to the next pause, and the last pause repeats.
            failures = 0 if time.monotonic() - began > SETTLED_SECONDS else failures + 1
            pause = BACK_OFF_SECONDS[min(failures, len(BACK_OFF_SECONDS)) - 1] if failures else 0.0
            if self._stopped.wait(pause):
                return
            if (reason := self._start_and_wait()) is not None and not self._stopped.is_set():
                logger.warning("a container does not start: %s", reason)
            if self._stopped.is_set():
                return

    def _set_state(self, *, is_ready: bool = False, failure: str | None = None) -> None:
        # Both fields are set each time, so an argument that is left out resets its field.
        with self._changed:
            self.is_ready = is_ready
            self.failure = failure
            self._changed.notify_all()


class Fleet:
    """All containers of one configuration. `most` is the maximum number of concurrent requests; None for no limit."""

    def __init__(self, start: Starts, *, size: int, most: int | None, after: Callable[[], None]) -> None:
        """Start `size` containers. `after` is called when all have ended."""
        self._changed = threading.Condition()
        # Counts the requests, for the round robin.
        self._turns = count()
        self._most = most
        self._after = after
        self._active_requests = 0
        self._stopping = threading.Lock()
        self.is_stopped = False
        self._replicas = [Replica(start, self._changed) for _ in range(size)]

    @property
    def pids(self) -> list[int]:
        """Return the process ids of the containers."""
        return [replica.container.pid for replica in self._replicas if replica.container is not None]

    def await_in_service(self) -> str | None:
        """Wait until all containers are ready. Return a reason if one fails, else None."""
        with self._changed:
            self._changed.wait_for(lambda: self._failure() or all(replica.is_ready for replica in self._replicas))
            return self._failure()

    def _failure(self) -> str | None:
        return next((replica.failure for replica in self._replicas if replica.failure is not None), None)

    @contextmanager
    def reserved(self) -> Iterator[None]:
        """Reserve capacity for one request. The fleet does not end before the request does.

        Raises:
            Throttled: the maximum number of requests is reached.
        """
        with self._changed:
            if self._most is not None and self._active_requests >= self._most:
                raise Throttled
            self._active_requests += 1
        try:
            yield
        finally:
            with self._changed:
                self._active_requests -= 1
                self._changed.notify_all()

    def ask(self, headers: dict[str, str], body: bytes) -> Answer:
        """Send a request to a container. Repeat it once if the container ended before it answered.

        A request that has not reached a container is repeated until the deadline.

        Raises:
            TimedOut: no response within SageMaker's 60 seconds.
            Broken: two attempts have reached a container, and got no response.
        """
        deadline = time.monotonic() + limits.SAGEMAKER_MODEL_SECONDS
        breaks = 0
        while True:
            container = self._next(deadline)
            try:
                # The read timeout must be positive, even if the deadline has just passed.
                return container.ask(headers, body, max(0.001, deadline - time.monotonic()))
            except NotReached:
                # The request did not arrive, so this does not count as a break.
                time.sleep(0.01)
            except Broken:
                breaks += 1
                if breaks > 1:
                    raise
                # If the container has ended, the second attempt must not go to it again.
                if container.ends_within(ENDING_SECONDS):
                    self._mark_not_ready(container)

    def _mark_not_ready(self, container: Container) -> None:
        """Exclude a container that has ended, before its slot notices."""
        with self._changed:
            for replica in self._replicas:
                if replica.container is container:
                    replica.is_ready = False

    def _next(self, deadline: float) -> Container:
        """Return the next ready container in turn, or wait for one. Raises `TimedOut` at the `deadline`."""
        with self._changed:
            while True:
                ready = [
                    replica.container
                    for replica in self._replicas
                    if replica.is_ready and replica.container is not None
                ]
                if ready:
                    return ready[next(self._turns) % len(ready)]
                if not self._changed.wait(deadline - time.monotonic()) and time.monotonic() >= deadline:
                    raise TimedOut

    def drain(self) -> None:
        """Wait for the current requests, at most for SageMaker's time limit of one request, and then stop."""
        with self._changed:
            self._changed.wait_for(lambda: self._active_requests == 0, limits.SAGEMAKER_MODEL_SECONDS)
        self.stop()

    def stop(self, seconds: float = GRACE_SECONDS) -> None:
        """Stop all containers, and kill those that take more than `seconds`. A second call waits for the first."""
        with self._stopping:
            if self.is_stopped:
                return
            self.is_stopped = True
            closing = [threading.Thread(target=replica.stop, args=(seconds,)) for replica in self._replicas]
            for thread in closing:
                thread.start()
            for thread in closing:
                thread.join()
            self._after()
