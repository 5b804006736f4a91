"""Implement Lambda's Invoke: check the request, get a process for the function, and run the event in it.

Two separate limits apply. `Concurrency` is AWS's quota: an invocation beyond it is throttled, as on AWS. `Slots`
protects this machine: an invocation beyond the number of processor cores only waits.

A process handles one invocation at a time. Afterwards it waits in the `Pool` as a *warm* process, until it is needed
again or has been idle for too long. New processes can be forks of a *fork server*, which has already imported the
common modules.
"""

import logging
import os
import shutil
import threading
import time
import uuid
from collections.abc import Callable, Sequence
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Final

from localcloud import limits
from localcloud.functions.asynchronous import RETRY_SECONDS, Event, EventQueue
from localcloud.functions.concurrency import Concurrency, Throttled
from localcloud.functions.content import ContentStore
from localcloud.functions.interface import FunctionConfiguration, FunctionServices, InvocationError, Result
from localcloud.functions.invocation import (
    Initialised,
    check_payload,
    initialise,
    perform,
    read_client_context,
)
from localcloud.functions.logs import LogWriter
from localcloud.functions.pool import Pool, PoolClosed
from localcloud.functions.process import FunctionProcess, Place
from localcloud.functions.runtime import Runtime, make_runtime
from localcloud.functions.slots import Closed, Slots
from localcloud.functions.starting import starter
from localcloud.runtimes import why_not_here
from localcloud.settings import PRELOADED

LOGGER: Final = logging.getLogger(__name__)
#: The interval at which idle and old processes are ended.
REAP_EVERY_SECONDS: Final = 15.0
#: A process asks for its next event immediately after a response. If it takes longer than this, it is stuck.
WARM_SECONDS: Final = 5.0
PAYLOAD_LIMITS: Final = {
    "RequestResponse": limits.LAMBDA_SYNC_PAYLOAD_BYTES,
    "DryRun": limits.LAMBDA_SYNC_PAYLOAD_BYTES,
    "Event": limits.LAMBDA_ASYNC_PAYLOAD_BYTES,
}


class Executor:
    """Runs deployed functions in separate processes."""

    def __init__(
        self,
        services: FunctionServices,
        *,
        scratch: Path,
        endpoint_url: Callable[[], str] | str,
        region: str,
        packages: Path | None = None,
        running_at_once: int = os.cpu_count() or 1,
        event_retry_seconds: Sequence[float] = RETRY_SECONDS,
        preloaded: Sequence[str] = PRELOADED,
        concurrency: Concurrency | None = None,
    ) -> None:
        """Create the executor. Processes start with the first invocations.

        Args:
            services: Provides the functions' configurations and credentials, and takes their logs and metrics.
            scratch: A folder for temporary files, which no other executor uses.
            endpoint_url: The cloud's URL for functions. A callable is evaluated whenever a process starts.
            region: The region in the functions' environment.
            packages: The folder into which packages are unpacked, which executors can share. Default: `scratch`.
            running_at_once: The number of invocations beyond which further ones wait.
            event_retry_seconds: The pauses before the retries of a failed asynchronous invocation.
            preloaded: The modules that fork servers import for their forks.
            concurrency: The account's quota, beyond which invocations are throttled.
        """
        self._services = services
        self._scratch = scratch.absolute()
        self._endpoint_url = endpoint_url if callable(endpoint_url) else lambda: endpoint_url
        self._region = region
        self._packages = (packages or scratch).absolute()
        self._content = ContentStore(self._packages)
        self._temporary = self._scratch / "tmp"
        shutil.rmtree(self._temporary, ignore_errors=True)  # files of a killed process
        self._temporary.mkdir(parents=True)
        self._logs = LogWriter(services.put_log_events)
        self._starter = starter(preloaded)
        # A function keeps at most as many warm processes as there are slots.
        self._pool: Pool[FunctionProcess] = Pool(idle_per_function=running_at_once)
        # `Slots` uses the processor time of the busy processes to notice invocations that only wait.
        self._slots = Slots(running_at_once, self._processor_seconds)
        self._events = EventQueue(self._perform_event, running_at_once, event_retry_seconds)
        self._concurrency = concurrency or Concurrency()
        self._lock = threading.Lock()
        self._preparing: list[threading.Thread] = []
        self._closing = threading.Event()
        self._reaper = threading.Thread(target=self._reap, name="function-reaper", daemon=True)
        self._reaper.start()

    def invoke(
        self,
        function: str,
        payload: bytes,
        *,
        invocation_type: str = "RequestResponse",
        client_context: str | None = None,
    ) -> Result:
        """Invoke a function, given by its name or ARN, with a JSON event (6 MB; 1 MB for `Event`).

        `RequestResponse` waits for the response (200), `Event` runs the function later (202), and `DryRun` only checks
        whether it could run (204). `client_context` is JSON, or its base64 form from the header of Invoke.

        Raises:
            InvocationError: an error of Lambda's API. If the function itself fails, the result has a `function_error`.
        """
        limit = PAYLOAD_LIMITS.get(invocation_type)
        if limit is None:
            raise InvocationError(
                "InvalidParameterValueException",
                400,
                f"InvocationType is {invocation_type!r}: expected one of {', '.join(PAYLOAD_LIMITS)}",
            )
        event = check_payload(payload, limit)
        context = read_client_context(client_context)
        configuration = self._services.configuration(function)
        _check_runtime(configuration)
        request_id = str(uuid.uuid4())
        if invocation_type == "RequestResponse":
            return self._perform(configuration, event, request_id, context)
        if invocation_type == "Event":
            self._events.put(function, event, request_id, configuration.event_retries)
        status = 202 if invocation_type == "Event" else 204
        return Result(
            status_code=status,
            payload=b"",
            function_error=None,
            executed_version=configuration.version,
            log_tail=b"",
            request_id=request_id,
        )

    def prepare(self, function: str) -> None:
        """Unpack a function and start a process for it in the background, so that its next invocation is a warm start.

        Lambda sometimes does this, too. Errors are reported by the next invocation.

        Raises:
            InvocationError: the function does not exist, or has another runtime.
        """
        configuration = self._services.configuration(function)
        _check_runtime(configuration)
        thread = threading.Thread(target=self._prepare, args=(configuration,), name="function-prepare", daemon=True)
        with self._lock:
            self._preparing = [other for other in self._preparing if other.is_alive()]
            self._preparing.append(thread)
            thread.start()

    def flush_logs(self) -> None:
        """Wait until everything that functions have logged is in CloudWatch Logs."""
        self._logs.flush()

    def close(self) -> None:
        """Kill all function processes and end all threads. Pending invocations fail with ServiceException."""
        self._closing.set()
        # Waiting invocations are rejected and running ones killed first, so that the threads that are joined below can
        # end.
        self._slots.close()
        self._pool.close()
        self._events.close()
        for thread in (*self._preparing, self._reaper):
            thread.join()
        self._starter.close()
        self._logs.close()

    def _perform_event(self, event: Event) -> Result:
        configuration = self._services.configuration(event.function)
        _check_runtime(configuration)
        return self._perform(configuration, event.payload, event.request_id, None)

    def _prepare(self, configuration: FunctionConfiguration) -> None:
        try:
            with self._slots.one():
                process, init = self._acquire_process(configuration)
                # The function's code has failed to initialise, so the next invocation has to start a new process.
                if init is not None and init.failed is not None:
                    self._pool.discard(process)
                else:
                    self._pool.give_back(process)
        except Closed, PoolClosed:
            return
        except Exception as error:  # of the package, the role or the machine: the invocation reports it
            LOGGER.warning("function %s could not be prepared: %s", configuration.name, error)

    def _perform(
        self, configuration: FunctionConfiguration, payload: bytes, request_id: str, client_context: str | None
    ) -> Result:
        configuration.require_active()
        try:
            with self._concurrency.one(configuration), self._slots.one():
                process, init = self._acquire_process(configuration)
                # Whether the process can take another event. It stays False if `perform` raises.
                lives = False
                began = time.monotonic()
                try:
                    # With `init`, this is a cold start, whose duration or failure `perform` reports.
                    result, lives = perform(
                        process, request_id=request_id, payload=payload, client_context=client_context, init=init
                    )
                finally:
                    if lives:
                        self._pool.give_back(process)
                    else:
                        self._pool.discard(process)
        except Throttled:
            self._services.measured(configuration.name, {"Throttles": 1})
            raise
        except (Closed, PoolClosed) as error:
            raise _closed() from error
        # A process that the shutdown has killed is not reported as an error of the function.
        if result.function_error and not lives and self._closing.is_set():
            raise _closed()
        milliseconds = 1_000 * (time.monotonic() - began)
        failed = float(result.function_error is not None)
        self._services.measured(configuration.name, {"Invocations": 1, "Errors": failed, "Duration": milliseconds})
        return result

    def _acquire_process(self, configuration: FunctionConfiguration) -> tuple[FunctionProcess, Initialised | None]:
        """Return a warm process and None, or else a new process and the result of its initialisation."""
        while (warm := self._pool.take(configuration)) is not None:
            # For a warm process, this only waits until it asks for its next event. None means that it does.
            if warm.initialise(time.monotonic() + WARM_SECONDS) is None:
                return warm, None
            self._pool.discard(warm)  # it ended after its last response, which does not affect this invocation
        fresh = FunctionProcess(
            configuration,
            self._place(configuration),
            self._services.credentials(configuration.role_arn, configuration.name),
            self._logs.write,
        )
        self._pool.add(fresh)
        try:
            return fresh, initialise(fresh)
        except BaseException:
            self._pool.discard(fresh)
            raise

    @cached_property
    def _find_runtime(self) -> Callable[[str], Runtime]:
        return cache(partial(make_runtime, self._packages / "runtime"))

    def _place(self, configuration: FunctionConfiguration) -> Place:
        """Return what a new process needs. `task` has its code and `opt` its layers, as /var/task and /opt on AWS."""
        return Place(
            runtime=self._find_runtime(configuration.runtime),
            task=self._content.unpacked(configuration.code_sha256, configuration.read_code),
            opt=self._content.opt(configuration.layers),
            scratch=self._temporary,
            starter=self._starter,
            region=self._region,
            endpoint_url=self._endpoint_url(),
        )

    def _processor_seconds(self) -> float:
        return sum(process.usage.processor_seconds() for process in self._pool.busy())

    def _reap(self) -> None:
        while not self._closing.wait(REAP_EVERY_SECONDS):
            self._pool.reap()


def _check_runtime(configuration: FunctionConfiguration) -> None:
    if reason := why_not_here(configuration.runtime):
        raise InvocationError(
            "InvalidRuntimeException", 502, f"Function {configuration.name} does not run here: {reason}."
        )


def _closed() -> InvocationError:
    return InvocationError("ServiceException", 500, "The cloud is being shut down.")
