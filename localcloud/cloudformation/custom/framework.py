"""Do the work of the CDK's provider framework, whose Node.js function does not run here.

The framework passes a request to the application's function, and turns its result or error into a response.
"""

import json
from collections.abc import Callable
from typing import Any, Final

from localcloud.cloudformation.custom.messages import COPIED, Event
from localcloud.functions import FunctionConfiguration, Result

HANDLER: Final = "framework.onEvent"
#: Variables of the framework's function with the ARNs of the application's functions.
ON_EVENT: Final = "USER_ON_EVENT_FUNCTION_ARN"
IS_COMPLETE: Final = "USER_IS_COMPLETE_FUNCTION_ARN"
#: The physical id after a failed Create. The framework answers the Delete of that id itself.
CREATE_FAILED: Final = "AWSCDK::CustomResourceProviderFramework::CREATE_FAILED"


class HandlerFailed(Exception):
    """The application's function could not be invoked, raised an error, or returned something invalid."""


def is_framework(function: FunctionConfiguration) -> bool:
    """Return whether a function is the entry point of the CDK's `Provider`."""
    return function.handler == HANDLER and function.runtime.startswith("nodejs") and ON_EVENT in function.environment


def respond(event: Event, function: str, invoke: Callable[[bytes], Result]) -> bytes:
    """Return the framework's response to a request. `invoke` calls `function`, or raises `HandlerFailed`."""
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
    passed = {name: returned[name] for name in (*COPIED, "NoEcho", "Data") if name in returned}
    return {"PhysicalResourceId": physical_id, **passed}
