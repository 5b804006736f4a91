"""Run one invocation in a process, with Lambda's log lines: START, the output, END, REPORT."""

import base64
import binascii
import json
import random
import time
from typing import Final, NamedTuple

from localcloud import limits
from localcloud.functions.interface import InvocationError, Result
from localcloud.functions.process import FunctionProcess, Order
from localcloud.functions.wording import (
    Ending,
    Outcome,
    end_line,
    failure,
    init_report_line,
    report_line,
    start_line,
)

UNHANDLED: Final = "Unhandled"


class Initialised(NamedTuple):
    """The initialisation of a new process: its duration in seconds, and its outcome if it failed."""

    seconds: float
    failed: Outcome | None


def initialise(process: FunctionProcess) -> Initialised:
    """Wait until a new process accepts an event.

    Lambda aborts an initialisation after ten seconds and repeats it as part of the invocation.
    Here it continues as part of the invocation, because a repetition would take as long again.
    """
    configuration = process.configuration
    process.log.write_first(f"INIT_START Runtime Version: {configuration.runtime.replace('python', 'python:')}")
    outcome = process.initialise(process.started + limits.LAMBDA_INIT_SECONDS + configuration.timeout_seconds)
    seconds = time.monotonic() - process.started
    if outcome is not None:
        process.log.write(init_report_line(seconds, outcome))
    return Initialised(seconds, outcome)


def perform(
    process: FunctionProcess,
    *,
    request_id: str,
    payload: bytes,
    client_context: str | None,
    init: Initialised | None,
) -> tuple[Result, bool]:
    """Run one event. Return the response, and whether the process can accept another event.

    `init` is None for a warm process.
    """
    configuration = process.configuration
    init_seconds = init.seconds if init else None
    outcome = init.failed if init else None
    process.log.write(start_line(request_id, configuration.version))
    began = time.monotonic()
    if outcome is None:
        # What the initialisation took beyond Lambda's ten seconds counts against the time-out: see `initialise`.
        late = max(0.0, (init_seconds or 0.0) - limits.LAMBDA_INIT_SECONDS)
        outcome = process.run(
            Order(
                request_id=request_id,
                payload=payload,
                arn=configuration.arn,
                deadline=began + configuration.timeout_seconds - late,
                trace_id=_trace_id(),
                client_context=client_context,
            )
        )
    seconds = time.monotonic() - began
    if not outcome.process_lives:
        process.kill()
    failed = failure(outcome, request_id, configuration.timeout_seconds)
    # A process that is killed for its memory is reported as having used all of it, whatever was last measured.
    used = configuration.memory_mb * limits.MIB if outcome.ending is Ending.MEMORY else process.usage.seen_bytes
    report = report_line(
        request_id,
        seconds=seconds,
        memory_mb=configuration.memory_mb,
        used_bytes=used,
        init_seconds=init_seconds,
        status=failed.report if failed else "",
    )
    failure_lines = [failed.line] if failed and failed.line else []
    process.log.write(*failure_lines, end_line(request_id), report)
    result = Result(
        status_code=200,
        payload=failed.document if failed else outcome.body,
        function_error=UNHANDLED if failed else None,
        executed_version=configuration.version,
        log_tail=process.log.tail(),
        request_id=request_id,
    )
    # This clears only the tail, so that the next invocation's response has none of these lines.
    process.log.forget()
    return result, outcome.process_lives


def check_payload(payload: bytes, limit: int) -> bytes:
    """Validate the event and return it as the function receives it. An empty one becomes an empty object.

    Raises:
        InvocationError: RequestTooLargeException, or InvalidRequestContentException if it is not JSON.
    """
    if len(payload) > limit:
        raise InvocationError(
            "RequestTooLargeException",
            413,
            f"Request must be smaller than {limit} bytes for the InvokeFunction operation",
        )
    if not payload.strip():
        return b"{}"
    try:
        json.loads(payload)
    except (ValueError, RecursionError) as error:
        raise InvocationError(
            "InvalidRequestContentException", 400, f"Could not parse request body into json: {error}"
        ) from error
    return payload


def read_client_context(text: str | None) -> str | None:
    """Return the client context as ASCII JSON, given JSON or its base64 form from the header of Invoke.

    Raises:
        InvocationError: InvalidRequestContentException, if it is neither.
    """
    if not text:
        return None
    try:
        decoded = text if text.lstrip().startswith("{") else base64.b64decode(text, validate=True)
        return json.dumps(json.loads(decoded))
    except (ValueError, binascii.Error) as error:
        raise InvocationError(
            "InvalidRequestContentException", 400, "Client context must be a valid Base64-encoded JSON object."
        ) from error


def _trace_id() -> str:
    """Return the header for an X-Ray trace that is not sampled."""
    root = f"1-{int(time.time()):08x}-{random.getrandbits(96):024x}"
    return f"Root={root};Parent={random.getrandbits(64):016x};Sampled=0"
