"""Run an execution from its first event to its last.

A `Run` is an execution of a state machine in progress, not a federated run. A *flow* is a sequence of states, here the
whole machine. Its `Lane` writes its events into the execution's history, and `lane.last` is the event that the final
one follows. The *journal* stores executions in SQLite, so that they continue after a restart of the *engine*, the
embedded cloud's Step Functions.
"""

import asyncio
import logging

from localcloud.limits import HISTORY_EVENTS
from localcloud.stepfunctions.definition import Flow
from localcloud.stepfunctions.failures import (
    DATA_LIMIT_EXCEEDED,
    HEARTBEAT_TIMEOUT,
    RUNTIME,
    TIMEOUT,
    HistoryFull,
    StateFailed,
)
from localcloud.stepfunctions.flow import run_flow
from localcloud.stepfunctions.history import Lane
from localcloud.stepfunctions.run import Run

_LOG = logging.getLogger(__name__)


async def execute(run: Run, flow: Flow, lane: Lane) -> None:
    """Run `flow` as the execution `run`, whose first lane is `lane`.

    A failure becomes the execution's outcome, and is not raised. Only a cancellation is passed on.
    """
    try:
        if run.input.oversized:
            raise StateFailed(DATA_LIMIT_EXCEEDED, "The input exceeds the maximum number of bytes service limit.")
        output = await run_flow(run, flow, lane, run.input, run.context())
    except StateFailed as failed:
        # Only Retry and Catch distinguish a missed heartbeat from a timeout.
        error = TIMEOUT if failed.error == HEARTBEAT_TIMEOUT else failed.error
        run.end("FAILED", error=error, cause=failed.cause, after=lane.last)
    except HistoryFull:
        cause = f"The execution reached the maximum number of history events ({HISTORY_EVENTS})."
        run.end("FAILED", error=RUNTIME, cause=cause, after=lane.last)
    except asyncio.CancelledError:
        # If the execution was stopped or has timed out, its end is already recorded, and this has no effect. If the
        # engine is shutting down, the journal accepts no more writes, so the execution stays RUNNING there.
        run.end("ABORTED")
        raise
    except Exception as error:
        # An error in this engine: the execution must not remain in the state RUNNING.
        _LOG.exception("execution %s failed inside the engine", run.row.arn)
        run.end("FAILED", error=RUNTIME, cause=f"Internal error: {type(error).__name__}: {error}", after=lane.last)
    else:
        run.end("SUCCEEDED", output=output, after=lane.last)
