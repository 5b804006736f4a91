"""Invoke a Lambda function for a Task state, with the results and error names that Step Functions gives on AWS.

A state names its function in one of two ways. If its `Resource` is the function's ARN, the function's answer is the
state's result. With the resource `arn:aws:states:::lambda:invoke`, the parameters have `FunctionName` and `Payload`,
and the result wraps the answer in metadata.

`tasks.py` calls `lambda_call`, and runs the `TaskCall` that it returns. A `Step` is the current state with its
execution, and a `Document` is JSON as both `value` and `text`. `StateFailed` has the error name that `Retry` and
`Catch` match, and a cause.
"""

from typing import Any, Final

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document, from_text, to_text
from localcloud.stepfunctions.failures import RUNTIME, EvaluationFailed, StateFailed
from localcloud.stepfunctions.ports import FunctionResult, ServiceError
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.task_calls import TaskCall, refused_cause, with_metadata

#: Lambda's error codes for which AWS's SDK has no exception class. They are reported as `Lambda.AWSLambdaException`.
_UNMODELLED: Final = {"AccessDeniedException", "AccessDenied"}


def lambda_call(step: Step[definition.Task], parameters: Document) -> TaskCall:
    """Return the call of the function that the state or its parameters name.

    Raises:
        EvaluationFailed: the function's name is not a string.
    """
    # `arn` is None for `lambda:invoke`. The function is invoked with the state machine's `role`.
    arn = step.state.resource.arn
    role = step.run.row.role
    integrations = step.run.around.integrations
    # With a function's ARN as the resource, all parameters are the event. `lambda:invoke` names the function and the
    # payload in its parameters.
    function, payload = (arn, parameters.text) if arn is not None else _named(parameters.value)
    return TaskCall(
        name="lambda" if arn is None else arn,
        perform=lambda: integrations.invoke_function(function, payload.encode(), role=role),
        answer=lambda result: _answer(result, by_arn=arn is not None),
        refused=_refused,
        unreachable="Lambda.SdkClientException",
    )


def _named(parameters: dict[str, Any]) -> tuple[str, str]:
    """Return the function and the event's JSON that the parameters of `lambda:invoke` name."""
    name = parameters["FunctionName"]
    if not isinstance(name, str):
        raise EvaluationFailed(RUNTIME, f"The field 'FunctionName' must be a string, but it is {to_text(name)}.")
    return name, _payload(parameters.get("Payload"))


def _payload(payload: Any) -> str:
    """Return the function's event. The default is an empty object, and a string with JSON is passed as that JSON."""
    if payload is None:
        return "{}"
    if isinstance(payload, str):
        try:
            from_text(payload)
        except ValueError:
            return to_text(payload)
        return payload
    return to_text(payload)


def _refused(error: ServiceError) -> StateFailed:
    """Return the state's failure if Lambda has refused the invocation, so that the function has not run."""
    name = "AWSLambdaException" if error.code in _UNMODELLED else error.code
    return StateFailed(f"Lambda.{name}", refused_cause(error, "AWSLambda"))


def _answer(result: FunctionResult, *, by_arn: bool) -> Any:
    """Return the state's result for a function's answer, or raise `StateFailed` if the function has failed.

    An empty answer becomes None, and one that is not JSON becomes a string.
    """
    text = result.payload.decode("utf-8", "replace")
    try:
        value = from_text(text) if text else None
    except ValueError:
        value = text
    if result.function_error is not None:
        raise _function_failed(by_arn, text, value)
    return value if by_arn else _wrapped(result, value)


def _function_failed(by_arn: bool, text: str, value: Any) -> StateFailed:
    """Convert a function's error: its type becomes the error's name, and its whole payload the cause."""
    name = value.get("errorType") if isinstance(value, dict) else None
    if not isinstance(name, str) or not name:
        return StateFailed(
            "Lambda.Unknown",
            f"The cause could not be determined because Lambda did not return an error type. Returned payload: {text}",
        )
    return StateFailed(name, text if by_arn else to_text(value))


def _wrapped(result: FunctionResult, value: Any) -> dict[str, Any]:
    """Build the result of `lambda:invoke`, with AWS's headers next to the payload."""
    answer = {"ExecutedVersion": result.executed_version, "Payload": value, "StatusCode": result.status_code}
    headers = {
        "Content-Type": "application/json",
        "X-Amz-Executed-Version": result.executed_version,
        "x-amzn-Remapped-Content-Length": "0",
    }
    return with_metadata(answer, len(result.payload), result.status_code, headers)
