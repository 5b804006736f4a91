"""Call a function that runs each minute, without waiting for the minute."""

import json
from collections.abc import Mapping

from edgetrain.errors import FunctionUnavailable, TransientError
from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.cloud.outputs import read_outputs, require
from edgetrain.storage.failures import translated


def invoke_tick(connection: Connection, name: str, event: Mapping[str, str] | None = None) -> None:
    """Run the function of the output `<name>Function` once, and wait until it ends.

    If Lambda has no room for it, this returns at once: its rule calls it again each minute.

    Raises:
        NotDeployed: the deployment does not have it.
        TransientError: it has failed, for at least one task.
    """
    outputs = read_outputs(connection)
    output = f"{name}Function"
    require(outputs, [output], f"the function {name} is", connection)
    try:
        with translated(f"the function {name}"):
            reply = connection.client("lambda").invoke(
                FunctionName=outputs[output], Payload=json.dumps(event or {}).encode()
            )
    except FunctionUnavailable:
        return
    answer = json.loads(reply["Payload"].read())
    if "FunctionError" in reply:
        raise TransientError(f"{name} has failed, and tries again each minute: {answer.get('errorMessage')}")
