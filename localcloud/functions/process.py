"""A function process: start it, pass it events, monitor it, kill it.

The calling thread does all the work: it polls the Runtime API's sockets, the process's output and its end.
An invocation therefore needs no switch between threads, and an idle process needs no thread.

`executor.py` creates a `FunctionProcess` for each concurrent invocation of a function, and reuses it as Lambda reuses a
warm environment. `invocation.py` calls `initialise`, and then `run`.

As on AWS, the process runs a *runtime client*, which talks HTTP to the *Runtime API*. The client asks for its next
event, calls the handler, and posts the response or the error. Each such request is a `Call`. An `Outcome` says how an
invocation has ended, which includes a timeout and an exceeded limit of memory or storage. These limits are enforced by
measuring.
"""

import contextlib
import os
import select
import shutil
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import psutil

from localcloud import limits
from localcloud.functions.environment import environment
from localcloud.functions.interface import Credentials, FunctionConfiguration
from localcloud.functions.logs import Event, ProcessLog
from localcloud.functions.memory import Usage
from localcloud.functions.runtime import Runtime
from localcloud.functions.runtime_api import Call, RuntimeApi
from localcloud.functions.starting import Starter
from localcloud.functions.storage import measure_storage
from localcloud.functions.wording import Ending, Outcome

#: Seconds between measurements of memory and of temporary files.
TICK_SECONDS: Final = 0.05


@dataclass(frozen=True, kw_only=True)
class Place:
    """The environment of a function's processes: runtime, unpacked code and layers, and writable folders."""

    runtime: Runtime
    #: The folders that stand for `/var/task` (the function's code) and `/opt` (its layers).
    task: Path
    opt: Path
    #: The folder in which each process gets a temporary folder.
    scratch: Path
    #: Starts a process, as a fork or as a new interpreter.
    starter: Starter
    region: str
    #: The embedded cloud's URL, to which the function's AWS clients connect.
    endpoint_url: str


@dataclass(frozen=True, kw_only=True)
class Order:
    """An invocation for a process: the event, and the values of the context object. `deadline` is monotonic time."""

    request_id: str
    payload: bytes
    arn: str
    deadline: float
    trace_id: str
    client_context: str | None = None

    def headers(self) -> dict[str, str]:
        """Return the headers of the Runtime API."""
        # The header needs the time since the epoch, so the monotonic deadline is converted.
        deadline = time.time() + self.deadline - time.monotonic()
        headers = {
            "Lambda-Runtime-Aws-Request-Id": self.request_id,
            "Lambda-Runtime-Deadline-Ms": str(int(deadline * 1000)),
            "Lambda-Runtime-Invoked-Function-Arn": self.arn,
            "Lambda-Runtime-Trace-Id": self.trace_id,
        }
        if self.client_context is not None:
            headers["Lambda-Runtime-Client-Context"] = self.client_context
        return headers


class FunctionProcess:
    """A process of one function. One thread at a time uses it; `kill` is thread-safe."""

    def __init__(
        self,
        configuration: FunctionConfiguration,
        place: Place,
        credentials: Credentials,
        write_log: Callable[[str, str, Sequence[Event]], None],
    ) -> None:
        """Start the process. It initialises in the background.

        `credentials` are those of the function's role. `write_log` gets a log group, a log stream and their events.
        """
        self.configuration = configuration
        self.log_stream = log_stream_name(configuration)
        self.started = time.monotonic()
        # The runtime client's open request for its next event. `run` answers it with the event.
        self._ready: Call | None = None
        # When the memory was last measured, and when the temporary files are to be measured next.
        self._memory_seen = self._storage_due = self.started
        # Keeps `kill` in another thread from using the process's id after `_wait` has released it.
        self._ending = threading.Lock()
        self._waited_for = False
        # If a step fails, the earlier ones are undone. `pop_all` cancels that on success.
        with contextlib.ExitStack() as undo:
            self._api = RuntimeApi(limits.LAMBDA_RESPONSE_BYTES)
            undo.callback(self._api.close)
            self._scratch = Path(tempfile.mkdtemp(dir=place.scratch, prefix=f"{configuration.name[:32]}-"))
            undo.callback(shutil.rmtree, self._scratch, ignore_errors=True)
            self._process = place.starter.start(place.runtime, place.opt, self._variables(place, credentials))
            undo.callback(self._process.close)  # which kills the process
            self.usage = Usage(self._process.pid)
            # A file descriptor that becomes readable when the process ends.
            self._exit = self._process.open_ending()
            undo.pop_all()
        self.log = ProcessLog(
            self._process.output, lambda events: write_log(configuration.log_group, self.log_stream, events)
        )
        self._poll = select.poll()
        for readable in (self._api, self.log, self._exit):
            self._poll.register(readable, select.POLLIN)

    @property
    def has_exited(self) -> bool:
        """Return True if the process has ended, killed or not."""
        with self._ending:
            return self._waited_for or self._is_zombie()

    def initialise(self, deadline: float) -> Outcome | None:
        """Wait until the process accepts an event. Return its outcome if it fails. `deadline` is monotonic time."""
        while self._ready is None:
            step = self._step(deadline)
            if isinstance(step, Outcome):
                return step
            if step.is_next:
                self._ready = step
            elif step.is_init_error:
                step.accept()
                return Outcome(Ending.INIT_ERROR, step.body)
            else:
                step.refuse(404, "InvalidRequest", "The runtime has no invocation yet.")
        return self._exited() if self._is_zombie() else None

    def run(self, order: Order) -> Outcome:
        """Pass an event to the process, after `initialise`, and wait for the outcome."""
        assert self._ready is not None, "initialise() comes first"  # noqa: S101
        # The event is the response to the runtime client's open request.
        self._ready.connection.reply(200, order.payload, order.headers())
        self._ready = None
        while True:
            step = self._step(order.deadline)
            if isinstance(step, Outcome):
                return step
            for kind, ending in (("response", Ending.RESPONSE), ("error", Ending.ERROR)):
                if step.is_answer(order.request_id, kind):
                    return self._answered(step, ending)
            step.refuse(400, "InvalidRequestID", "Invalid request ID")

    def kill(self) -> None:
        """Kill the process and its descendants immediately. Further calls have no effect."""
        with self._ending:
            if self._waited_for:  # the id may belong to another process by now
                return
            # Descendants may have left the process group. They are listed first, while their parent still leads to
            # them.
            family = [] if self._is_zombie() else self.usage.descendants()
            self._process.kill_group()
            for process in family:
                with contextlib.suppress(psutil.Error):
                    process.kill()

    def close(self) -> None:
        """Kill the process and release all resources. Call it once, from the thread that uses the process."""
        self.kill()
        self._wait()
        self.log.close()
        self._api.close()
        os.close(self._exit)
        self._process.close()
        shutil.rmtree(self._scratch, ignore_errors=True)

    def _variables(self, place: Place, credentials: Credentials) -> dict[str, str]:
        """Return the environment variables of the process."""
        return environment(
            self.configuration,
            credentials=credentials,
            runtime=place.runtime,
            task=place.task,
            opt=place.opt,
            scratch=self._scratch,
            runtime_api=self._api.address,
            log_stream=self.log_stream,
            region=place.region,
            endpoint_url=place.endpoint_url,
        )

    def _answered(self, call: Call, ending: Ending) -> Outcome:
        """Return the outcome for the response or error in `call`. An exceeded limit replaces that `ending`."""
        if call.too_large:
            return Outcome(Ending.TOO_LARGE)  # the runtime client stops after an error response, so none is sent
        call.accept()
        if self.usage.peak_bytes() > self._memory_bytes:
            return Outcome(Ending.MEMORY)  # the limit was exceeded between two measurements
        return Outcome(Ending.STORAGE) if self._is_storage_full() else Outcome(ending, call.body)

    def _is_storage_full(self) -> bool:
        """Return whether the temporary files exceed the function's storage, and schedule the next measurement.

        Measuring many files is slow, so the pause is at least ten times as long as this measurement took.
        """
        began = time.thread_time()
        used = measure_storage(self._scratch, self._process.pid)
        self._storage_due = time.monotonic() + max(TICK_SECONDS, 10 * (time.thread_time() - began))
        return used > self.configuration.storage_mb * limits.MIB

    @property
    def _memory_bytes(self) -> int:
        return self.configuration.memory_mb * limits.MIB

    def _step(self, deadline: float) -> Call | Outcome:
        """Return the runtime client's next request or the process's outcome, and collect output meanwhile."""
        while True:
            now = time.monotonic()
            if now >= deadline:
                return Outcome(Ending.TIMEOUT)
            if now - self._memory_seen >= TICK_SECONDS:
                self._memory_seen = now
                if self.usage.resident_bytes() > self._memory_bytes:
                    return Outcome(Ending.MEMORY)
            if now >= self._storage_due and self._is_storage_full():
                return Outcome(Ending.STORAGE)
            # The wait is in milliseconds, and ends in time for the next measurement or the deadline.
            ready = {fd for fd, _ in self._poll.poll(max(1.0, min(TICK_SECONDS, deadline - now) * 1000))}
            # `drain` returns False once the output has ended.
            if self.log.fileno() in ready and not self.log.drain():
                self._poll.unregister(self.log)
            readable_connections = [self._api.connections[fd] for fd in ready & self._api.connections.keys()]
            for connection in readable_connections:
                try:
                    call = connection.receive()
                except EOFError:
                    self._poll.unregister(connection)
                    del self._api.connections[connection.fileno()]
                    connection.close()
                else:
                    if call is not None:
                        return call
            if self._api.fileno() in ready and (new_connection := self._api.accept()):
                self._poll.register(new_connection, select.POLLIN)
            elif self._exit in ready and not readable_connections:  # what it has sent before its end is read first
                return self._exited()

    def _exited(self) -> Outcome:
        """Kill what is left of a process that has ended, and return the outcome with its exit status."""
        self.kill()
        return Outcome(Ending.EXIT, exit_status=self._wait())

    def _wait(self) -> int:
        """Wait for the process's end, and return its exit status. Its id may then be given to another process."""
        with self._ending:
            self._waited_for = True
            return self._process.wait()

    def _is_zombie(self) -> bool:
        """Return whether the process has ended, without waiting for it, so that its id stays reserved."""
        ended = select.poll()
        ended.register(self._exit, select.POLLIN)
        return bool(ended.poll(0))


def log_stream_name(configuration: FunctionConfiguration) -> str:
    """Return the log stream's name as Lambda does. In a shared log group, it includes the function's name."""
    has_own_group = configuration.log_group == f"/aws/lambda/{configuration.name}"
    name = "" if has_own_group else configuration.name
    return f"{time.strftime('%Y/%m/%d', time.gmtime())}/{name}[{configuration.version}]{uuid.uuid4().hex}"
