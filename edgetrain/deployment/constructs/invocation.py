"""Create the Step Functions states that invoke Lambda functions.

The CDK constructs of the state machines for runs, central trainings, promotions and sites use it, so that their states
have the same form of request, time limit and retries. A `Retrier` is one entry of a state's `Retry` (`retries.py`).
"""

from collections.abc import Mapping
from typing import Any, Final

from aws_cdk import Duration
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from constructs import Construct

from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.retries import TRANSIENT_RETRIERS, Retrier

#: A state's time limit exceeds its function's by this much, so that Lambda's own error arrives first.
TIMEOUT_MARGIN: Final = Duration.seconds(15)


def create_invoke_state(
    scope: Construct,
    state: str,
    function: LeastPrivilegeFunction,
    request: Mapping[str, str],
    *,
    timeout: sfn.Timeout | None = None,
    retriers: tuple[Retrier, ...] = TRANSIENT_RETRIERS,
    keeps_reply: bool = True,
    constants: Mapping[str, Any] | None = None,
) -> tasks.LambdaInvoke:
    """Create a task state that invokes a Lambda function, with retries.

    Args:
        scope: The construct that gets the state.
        state: The state's name.
        function: The function to invoke.
        request: Each field of the function's request, with the JSONPath of its value.
        timeout: The state's time limit. Default: slightly more than the function's.
        retriers: The errors that are retried, and how.
        keeps_reply: Whether the state's output is the function's reply. Otherwise it is the unchanged input.
        constants: Further fields of the request, with fixed values.
    """
    task = tasks.LambdaInvoke(
        scope,
        state,
        lambda_function=function.function,
        payload=sfn.TaskInput.from_object({**build_payload(request), **(constants or {})}),
        # Step Functions wraps the function's reply in an object with metadata, under the key `Payload`.
        output_path="$.Payload" if keeps_reply else None,
        result_path=None if keeps_reply else sfn.JsonPath.DISCARD,
        retry_on_service_exceptions=False,  # `retriers` take the place of the CDK's default retrier
        task_timeout=timeout or sfn.Timeout.duration(function.timeout.plus(TIMEOUT_MARGIN)),
    )
    for retrier in retriers:
        task.add_retry(**retrier.retry_props())
    return task


def build_payload(request: Mapping[str, str]) -> dict[str, Any]:
    """Convert a mapping of field -> JSONPath into a payload whose values Step Functions looks up at run time."""
    return {field: sfn.JsonPath.object_at(path) for field, path in request.items()}
