"""Format the stored rows of the embedded Step Functions as the responses of AWS's API. Times are epoch seconds.

To *redrive* an execution is to continue it from where it failed. A *map run* is the work of one Distributed Map state,
whose items are processed by child executions. Only those have a `map_run_arn`.
"""

import json
from typing import Any, Final

from localcloud.limits import KIB
from localcloud.stepfunctions.queries import Event
from localcloud.stepfunctions.tables import ActivityRow, ExecutionRow, MapRunRow

Reply = dict[str, Any]
#: Maximum total size of input and output, as JSON, in an EventBridge event.
EVENT_DATA_BYTES: Final = 248 * KIB
# The details of a history's event that `includeExecutionData: false` leaves out.
_DATA: Final = ("input", "output", "parameters")


def activity(row: ActivityRow) -> Reply:
    """Format an activity."""
    return {"activityArn": row.arn, "name": row.name, "creationDate": row.created}


def listed(row: ExecutionRow) -> Reply:
    """Format an execution for a list."""
    reply: Reply = {
        "executionArn": row.arn,
        "stateMachineArn": row.machine_arn,
        "name": row.name,
        "status": row.status,
        "startDate": row.started,
        "redriveCount": row.redrives,
    }
    if row.redriven is not None:
        reply["redriveDate"] = row.redriven
    if row.stopped is not None:
        reply["stopDate"] = row.stopped
    if row.map_run_arn is not None:
        reply |= {"mapRunArn": row.map_run_arn, "itemCount": row.items}
    return reply


def describe(row: ExecutionRow, not_redrivable: str | None, *, with_data: bool) -> Reply:
    """Format an execution for DescribeExecution, which unlike a list has no `itemCount`.

    `not_redrivable` is the reason why it cannot be redriven, or None. `with_data` includes its input and output.
    """
    reply = listed(row)
    reply.pop("itemCount", None)
    reply["inputDetails"] = {"included": with_data}
    if not_redrivable is not None:
        reply |= {"redriveStatus": "NOT_REDRIVABLE", "redriveStatusReason": not_redrivable}
    elif row.map_run_arn is not None:
        reply |= {
            "redriveStatus": "REDRIVABLE_BY_MAP_RUN",
            "redriveStatusReason": "Redrive the execution that started the map run: it redrives its unsuccessful items",
        }
    else:
        reply["redriveStatus"] = "REDRIVABLE"
    if with_data:
        reply["input"] = row.input
    if row.output is not None:
        reply["outputDetails"] = {"included": with_data}
        if with_data:
            reply["output"] = row.output
    for name, value in (("error", row.error), ("cause", row.cause), ("traceHeader", row.trace_header)):
        if value is not None:
            reply[name] = value
    return reply


def status_change(row: ExecutionRow) -> Reply:
    """Format an execution for an EventBridge event; times are epoch milliseconds.

    Input and output are omitted if they are too long.
    """
    # Input and output are JSON text already. The event has them as strings, so their escapes count too.
    written = {"input": len(json.dumps(row.input)), "output": len(json.dumps(row.output))}
    # If both do not fit together, the input is dropped first. The output is dropped only if it is too long itself.
    has_output = row.output is not None and written["output"] <= EVENT_DATA_BYTES
    has_input = sum(written.values()) <= EVENT_DATA_BYTES
    return {
        "executionArn": row.arn,
        "stateMachineArn": row.machine_arn,
        "name": row.name,
        "status": row.status,
        "startDate": round(row.started * 1000),
        "stopDate": None if row.stopped is None else round(row.stopped * 1000),
        "input": row.input if has_input else None,
        "inputDetails": {"included": has_input},
        "output": row.output if has_output else None,
        "outputDetails": None if row.output is None else {"included": has_output},
        "error": row.error,
        "cause": row.cause,
        "redriveCount": row.redrives,
        "redriveDate": None if row.redriven is None else round(row.redriven * 1000),
    }


def event(row: Event, *, with_data: bool) -> Reply:
    """Format an event of a history."""
    # The details are nested under a name that depends on the event's type, such as `stateEnteredEventDetails`.
    details: Reply = json.loads(row.details)
    if not with_data:
        details = {
            name: {field: value for field, value in inner.items() if field not in _DATA}
            for name, inner in details.items()
        }
    return {"timestamp": row.at, "type": row.kind, "id": row.id, "previousEventId": row.previous, **details}


def map_run_listed(row: MapRunRow) -> Reply:
    """Format a map run for a list."""
    reply: Reply = {
        "executionArn": row.execution_arn,
        "mapRunArn": row.arn,
        "stateMachineArn": row.machine_arn,
        "startDate": row.started,
    }
    return reply if row.stopped is None else {**reply, "stopDate": row.stopped}


def map_run(row: MapRunRow, items: dict[str, int], executions: dict[str, int]) -> Reply:
    """Format a single map run, with the numbers of its items and executions by status."""
    reply: Reply = {
        "mapRunArn": row.arn,
        "executionArn": row.execution_arn,
        "status": row.status,
        "startDate": row.started,
        "maxConcurrency": row.max_concurrency,
        "toleratedFailureCount": row.tolerated_count,
        "toleratedFailurePercentage": row.tolerated_percentage,
        # No results are ever written, because this cloud does not support a Map state's ResultWriter.
        "itemCounts": {**items, "resultsWritten": 0},
        "executionCounts": {**executions, "resultsWritten": 0},
        "redriveCount": row.redrives,
    }
    if row.redriven is not None:
        reply["redriveDate"] = row.redriven
    return reply if row.stopped is None else {**reply, "stopDate": row.stopped}
