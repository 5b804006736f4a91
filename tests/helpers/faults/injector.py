"""Inject faults into the invocations of a run, and into their requests to S3 and DynamoDB."""

import errno
import json
import re
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Protocol

from localcloud.wsgi import Application, Environ, Reply, Request, StartResponse, call
from tests.helpers.faults.faults import (
    OF_REQUESTS,
    Fault,
    Kind,
    Operation,
    Where,
    is_asked_by_a_device,
    played_by,
    where_of,
)

SLOW_SECONDS = 1.0
WHO = "by the fault harness"
DYNAMODB = "com.amazonaws.dynamodb.v20120810#"
SAGEMAKER = "com.amazonaws.sagemaker#"
ROOT = re.compile(r"Root=[^;]+")


class Killable(Protocol):
    """A function process."""

    def kill(self) -> None: ...


@dataclass
class Invocation:
    """A current invocation."""

    where: Where
    process: Killable
    run: "Armed"
    left: dict[Fault, int]
    requests: Counter[Operation] = field(default_factory=Counter)
    #: Operations of an earlier invocation of the same kind.
    #: A device often polls without result before a request with many operations.
    earlier: Sequence[Operation] = ()


@dataclass
class Armed:
    """A run with its pending faults and observed operations."""

    faults: list[Fault]
    stop: Callable[[], None]
    happened: Counter[Fault] = field(default_factory=Counter)
    requests: dict[Where, list[Operation]] = field(default_factory=lambda: defaultdict(list))
    events: dict[Where, tuple[str, bytes]] = field(default_factory=dict)
    threads: list[threading.Thread] = field(default_factory=list)

    def in_background(self, act: Callable[[], Any]) -> None:
        thread = threading.Thread(target=act, daemon=True)
        self.threads.append(thread)
        thread.start()


class Injector:
    """A WSGI application around the cloud's, which the executor also consults for each invocation."""

    def __init__(self, application: Application, operation: Callable[[Request], Operation]) -> None:
        self._application = application
        self._operation = operation
        self._runs: dict[str, Armed] = {}
        self._under_way: dict[str, Invocation] = {}
        self._lock = threading.Lock()
        #: The run that is open to devices; only one at a time.
        self.open_run = ""

    def arm(self, run_id: str, faults: Sequence[Fault], stop: Callable[[], None]) -> Armed:
        """Enable these faults for the run. `stop` ends its execution."""
        armed = self._runs[run_id] = Armed(list(faults), stop)
        return armed

    def find(self, run_id: str) -> Armed | None:
        """Return the run with this id, if it has faults."""
        return self._runs.get(run_id)

    def disarm(self, run_id: str) -> None:
        """Disable all faults, and wait for background work."""
        armed = self._runs[run_id]
        armed.faults.clear()
        for thread in armed.threads:
            thread.join()

    def armed(self, event: bytes) -> Armed | None:
        """Return the run to which an event belongs."""
        return self._run_of(json.loads(event))

    def _run_of(self, event: Mapping[str, Any]) -> Armed | None:
        return self._runs.get(self.open_run if is_asked_by_a_device(event) else played_by(event))

    def take(self, armed: Armed, where: Where, kinds: Iterable[Kind]) -> list[Fault]:
        """Return and remove the faults of these kinds for an invocation. Faults for every invocation remain."""
        with self._lock:
            taken = [fault for fault in armed.faults if fault.where == where and fault.kind in kinds]
            for fault in taken:
                if not fault.every_invocation:
                    armed.faults.remove(fault)
        return taken

    def happened(self, armed: Armed, fault: Fault) -> None:
        with self._lock:
            armed.happened[fault] += 1

    # --- invocations

    def begin(self, state: str, payload: bytes, trace_id: str, process: Killable) -> Invocation | None:
        """Register an invocation. Returns None if it belongs to no known run."""
        event = json.loads(payload)
        armed = self._run_of(event)
        if armed is None:
            return None
        where = where_of(state, event)
        faults = self.take(armed, where, OF_REQUESTS)
        invocation = Invocation(where, process, armed, {fault: fault.times for fault in faults})
        if is_asked_by_a_device(event):
            invocation.earlier = tuple(armed.requests[where])
        armed.requests[where].clear()
        self._under_way[_root(trace_id)] = invocation
        return invocation

    def end(self, trace_id: str) -> None:
        """Return unused faults to the next invocation, because early polls of an endpoint make few requests."""
        invocation = self._under_way.pop(_root(trace_id), None)
        if invocation is not None:
            with self._lock:
                asked_for = invocation.run.requests[invocation.where]
                asked_for[:] = max(asked_for, invocation.earlier, key=len)
                unmet = [fault for fault, left in invocation.left.items() if left == fault.times]
                invocation.run.faults += [fault for fault in unmet if not fault.every_invocation]

    # --- requests

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        request = Request(environ)
        invocation = self._under_way.get(_root(request.header("x-amzn-trace-id")))
        if invocation is None:
            return self._application(environ, start_response)
        operation = self._operation(request)
        fault = self._fault_of(invocation, operation)
        if fault is None:
            return self._application(environ, start_response)
        return self._fail(fault.kind, operation, invocation, request, start_response)

    def _fault_of(self, invocation: Invocation, operation: Operation) -> Fault | None:
        with self._lock:
            invocation.requests[operation] += 1
            invocation.run.requests[invocation.where].append(operation)
            for fault, left in invocation.left.items():
                if left and fault.hits(invocation.requests[operation], operation):
                    invocation.left[fault] -= 1
                    invocation.run.happened[fault] += 1
                    return fault
        return None

    def _fail(
        self, kind: Kind, operation: Operation, invocation: Invocation, request: Request, start_response: StartResponse
    ) -> Iterable[bytes]:
        match kind:
            case Kind.SLOW:
                time.sleep(SLOW_SECONDS)
                return self._application(request.environ, start_response)
            case Kind.CUT_SHORT:
                reply = call(self._application, request.environ)
                return replace(reply, body=_half(b"".join(reply.body))).send(start_response)
            case Kind.LOST_ANSWER:
                call(self._application, request.environ)
                raise _closed()
            case Kind.KILLED_AFTER:
                call(self._application, request.environ)
                invocation.process.kill()
                raise _closed()
            case Kind.KILLED_BEFORE:
                invocation.process.kill()
                raise _closed()
            case Kind.RESET:
                raise _closed()
        request.skip_body()
        return _refusal(kind, operation).send(start_response)


def _root(trace_id: str) -> str:
    found = ROOT.search(trace_id)
    return found.group() if found else ""


def _closed() -> ConnectionResetError:
    """Return an exception that makes the server close the connection without a response."""
    return ConnectionResetError(errno.ECONNRESET, WHO)


def _half(body: bytes) -> Iterator[bytes]:
    yield body[: len(body) // 2]
    raise _closed()


#: Status and error code by service and kind of fault.
REFUSALS = {
    "s3": {
        Kind.ERROR_500: (500, "InternalError"),
        Kind.UNAVAILABLE: (503, "SlowDown"),
        Kind.CONFLICT: (409, "ConditionalRequestConflict"),
    },
    "dynamodb": {
        Kind.ERROR_500: (500, "InternalServerError"),
        Kind.UNAVAILABLE: (503, "ServiceUnavailable"),
        Kind.CONFLICT: (400, "TransactionConflictException"),
        Kind.THROTTLED: (400, "ProvisionedThroughputExceededException"),
        Kind.RATE: (400, "ThrottlingException"),
    },
    "sagemaker": {
        Kind.ERROR_500: (500, "InternalFailure"),
        Kind.UNAVAILABLE: (503, "ServiceUnavailable"),
        Kind.RATE: (400, "ThrottlingException"),
    },
    "sts": {
        Kind.ERROR_500: (500, "InternalFailure"),
        Kind.UNAVAILABLE: (503, "ServiceUnavailable"),
        Kind.RATE: (400, "Throttling"),
    },
}


def _refusal(kind: Kind, operation: Operation) -> Reply:
    status, code = REFUSALS[operation.service][kind]
    if operation.service == "dynamodb":
        fields: dict[str, Any] = {"__type": DYNAMODB + code, "message": WHO}
        if kind is Kind.CONFLICT and operation.name == "TransactWriteItems":
            fields["__type"] = DYNAMODB + "TransactionCanceledException"
            fields["CancellationReasons"] = [{"Code": "TransactionConflict"}, {"Code": "None"}]
        return Reply.of(status, json.dumps(fields).encode(), "application/x-amz-json-1.0")
    if operation.service == "sagemaker":
        fields = {"__type": SAGEMAKER + code, "message": WHO}
        return Reply.of(status, json.dumps(fields).encode(), "application/x-amz-json-1.1")
    text = f"<Error><Code>{code}</Code><Message>{WHO}</Message></Error>"
    if operation.service == "sts":
        text = f"<ErrorResponse>{text}</ErrorResponse>"
    return Reply.of(status, b"" if operation.name == "HeadObject" else text.encode(), "application/xml")
