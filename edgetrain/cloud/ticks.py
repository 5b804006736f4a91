"""Invoke WatchFleet or a function for schedules now, so that a command need not wait for its next tick.

A *tick* is one invocation of such a Lambda function. An EventBridge rule starts one each minute.
"""

import json
from collections.abc import Mapping

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs, require
from edgetrain.errors import FunctionUnavailable, TransientError
from edgetrain.storage.failures import translated


def invoke_tick(connection: Connection, name: str, event: Mapping[str, str] | None = None) -> None:
    """Invoke the function that the stack output `<name>Function` names, and wait until it ends.

    `event` is its payload, such as `{"task": task}` for the schedules of one task. If the function is throttled or
    inactive, this returns without an error, because the next tick does the same work.

    Raises:
        NotDeployed: the deployment does not have the function.
        TransientError: the function has raised an error, or Lambda cannot be reached.
    """
    outputs = read_outputs(connection)
    output = f"{name}Function"
    require(outputs, [output], f"the function {name} is", connection)
    try:
        # `translated` turns botocore's errors into ours, and Lambda's for a throttled or inactive function into
        # `FunctionUnavailable`.
        with translated(f"the function {name}"):
            reply = connection.client("lambda").invoke(
                FunctionName=outputs[output], Payload=json.dumps(event or {}).encode()
            )
    except FunctionUnavailable:
        return
    answer = json.loads(reply["Payload"].read())
    if "FunctionError" in reply:
        raise TransientError(f"{name} has failed, and tries again each minute: {answer.get('errorMessage')}")
