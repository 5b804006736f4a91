"""`states:startExecution`: an execution starts another, and can wait for it (`.sync`, `.sync:2`).

`tasks.py` runs such a Task state: it makes the call of `nested_call`, and with `.sync` then awaits `nested_ended`.

A `Step` is a state while it is executed. `step.lane.notes` are values that are saved with it, so that they survive an
*interruption*, such as a restart of the cloud. `step.run.around` is the execution's access to the rest of the cloud. A
`Document` is a JSON value, and an `ExecutionRow` is an execution as it is stored.
"""

from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from localcloud.json_api import Refused
from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document, from_text, to_text
from localcloud.stepfunctions.failures import TASK_FAILED, StateFailed
from localcloud.stepfunctions.identities import execution_arn, new_id
from localcloud.stepfunctions.service_task import service_call
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.tables import ExecutionRow
from localcloud.stepfunctions.task_calls import TaskCall


def nested_call(step: Step[definition.Task], parameters: Document) -> TaskCall:
    """Return the call that starts the other execution.

    `parameters` are the state's resolved parameters for StartExecution. If the call is repeated after an interruption,
    it does not start another execution.
    """
    arguments = dict(parameters.value)
    started_with = arguments.get("Input", {})
    # A state may give the input as JSON, and the API takes it as text.
    arguments["Input"] = started_with if isinstance(started_with, str) else to_text(started_with)
    # A generated name is saved in the notes, so that a repeated call uses the same one.
    if arguments.get("Name") is None:
        if "name" not in step.lane.notes:
            step.lane.note(name=new_id())
        arguments["Name"] = step.lane.notes["name"]
    call = service_call(step, Document(arguments))

    def found() -> dict[str, Any] | None:
        """Return StartExecution's response if the call took effect before an interruption, or None to repeat it."""
        arn = execution_arn(str(arguments.get("StateMachineArn")), arguments["Name"])
        row = step.run.around.executions.find(arn)
        # An execution from before this attempt was scheduled only has the same name, and is not this call's result.
        if row is None or row.input != arguments["Input"] or row.started < step.lane.notes["scheduled_at"]:
            return None
        return {"ExecutionArn": row.arn, "StartDate": datetime.fromtimestamp(row.started, UTC)}

    return replace(call, found=found)


async def nested_ended(step: Step[definition.Task], arn: str) -> Document:
    """Wait for the other execution, and return its description. Its output is text with `.sync`, JSON with `.sync:2`.

    Raises:
        StateFailed: the execution did not succeed; the cause describes it.
    """
    try:
        row = await step.run.around.executions.ended(arn)
    except Refused as error:
        raise StateFailed(f"StepFunctions.{error.code}Exception", error.message) from error
    shown = _described(row)
    if step.state.resource.pattern == "sync:2":
        shown |= {name: from_text(shown[name]) for name in ("Input", "Output") if name in shown}
    if row.status != "SUCCEEDED":
        raise StateFailed(TASK_FAILED, to_text(shown))
    return Document(shown)


def _described(row: ExecutionRow) -> dict[str, Any]:
    """Format an execution as DescribeExecution does, with the integration's names and times (epoch milliseconds)."""
    description: dict[str, Any] = {
        "Cause": row.cause,
        "Error": row.error,
        "ExecutionArn": row.arn,
        "Input": row.input,
        "InputDetails": {"Included": True},
        "Name": row.name,
        "Output": row.output,
        "OutputDetails": None if row.output is None else {"Included": True},
        "RedriveCount": row.redrives,
        "StartDate": round(row.started * 1000),
        "StateMachineArn": row.machine_arn,
        "Status": row.status,
        "StopDate": None if row.stopped is None else round(row.stopped * 1000),
    }
    return {name: value for name, value in description.items() if value is not None}
