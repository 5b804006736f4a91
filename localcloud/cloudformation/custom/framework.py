"""Do the work of the CDK's provider framework, whose Node.js function does not run here.

For a custom resource, CloudFormation sends a request (Create, Update or Delete) to a Lambda function, and waits for a
response. With the CDK's `Provider`, that function is the *framework*. It passes the request to the application's
function, and turns that function's result or error into the response. `handlers.py` recognises the framework's function
with `is_framework`, and calls `respond` in its place.

The *physical id* is the resource's id, which the application's function may choose. `COPIED` names the fields that a
response repeats from its request.
"""

import json
from collections.abc import Callable
from typing import Any, Final

from localcloud.cloudformation.custom.messages import COPIED, Event
from localcloud.functions import FunctionConfiguration, Result

HANDLER: Final = "framework.onEvent"
#: Environment variables of the framework's function, with the ARNs of the application's functions. `handlers.py`
#: refuses a provider that has the second.
ON_EVENT: Final = "USER_ON_EVENT_FUNCTION_ARN"
IS_COMPLETE: Final = "USER_IS_COMPLETE_FUNCTION_ARN"
#: The physical id after a failed Create. The rollback then sends a Delete for it, which the framework answers itself,
#: because the application's function has never returned that id.
CREATE_FAILED: Final = "AWSCDK::CustomResourceProviderFramework::CREATE_FAILED"


class HandlerFailed(Exception):
    """The application's function could not be invoked, raised an error, or returned something invalid."""


def is_framework(function: FunctionConfiguration) -> bool:
    """Return whether a function is the entry point of the CDK's `Provider`."""
    return function.handler == HANDLER and function.runtime.startswith("nodejs") and ON_EVENT in function.environment


def respond(event: Event, function: str, invoke: Callable[[bytes], Result]) -> bytes:
    """Return the framework's response to the request `event`, as JSON.

    `function` is the ARN of the application's function. `invoke` calls it with a payload, or raises `HandlerFailed`.
    """
    response: dict[str, Any] = {"Status": "SUCCESS", "Reason": "SUCCESS", **{name: event[name] for name in COPIED}}
    response["PhysicalResourceId"] = event.get("PhysicalResourceId", CREATE_FAILED)
    if (event["RequestType"], response["PhysicalResourceId"]) != ("Delete", CREATE_FAILED):
        try:
            response |= _read_result(event, function, invoke(json.dumps(event).encode()))
        except HandlerFailed as error:
            response |= {"Status": "FAILED", "Reason": f"Error: {error}"}
    return json.dumps(response, separators=(",", ":"), ensure_ascii=False).encode(errors="backslashreplace")


def _read_result(event: Event, function: str, result: Result) -> dict[str, Any]:
    """Return the fields that a function's result gives to the response. Raises `HandlerFailed`."""
    try:
        parsed = json.loads(result.payload or b"{}")
    except ValueError as error:
        raise HandlerFailed(f"the result of the function is not JSON: {result.payload!r}") from error
    returned = parsed if isinstance(parsed, dict) else {}
    if result.function_error is not None:
        message = returned.get("errorMessage") or "error"
        raise HandlerFailed(f"{message}\n\nLogs: /aws/lambda/{function.rpartition(':')[2]}\n")
    # A Create has no physical id yet. If the function returns none, the request's id becomes the physical id.
    before = event.get("PhysicalResourceId", event["RequestId"])
    physical_id = returned.get("PhysicalResourceId") or before
    if event["RequestType"] == "Delete" and physical_id != before:
        raise HandlerFailed(f'DELETE: cannot change the physical resource ID from "{before}" to "{physical_id}"')
    # `Data` has the resource's attributes for `Fn::GetAtt`, and `NoEcho` asks CloudFormation to hide them.
    passed = {name: returned[name] for name in (*COPIED, "NoEcho", "Data") if name in returned}
    return {"PhysicalResourceId": physical_id, **passed}
