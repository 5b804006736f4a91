"""Call services through their APIs: optimised integrations (`dynamodb:putItem`) and `aws-sdk:*`.

These are Step Functions' two ways for a Task state to call a service. They make the same request, but present results
and errors differently, and this module imitates AWS in both. `services.py` has the tables of names. An error's name is
what a state's `Retry` and `Catch` match, and its *cause* is the text that goes with it.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Any

from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import StateFailed
from localcloud.stepfunctions.identities import new_id
from localcloud.stepfunctions.ports import ServiceError
from localcloud.stepfunctions.services import OPTIMISED, SERVICES, Optimised, error_class, service_of
from localcloud.stepfunctions.steps import Step
from localcloud.stepfunctions.task_calls import TaskCall, refused_cause, with_metadata
from localcloud.stepfunctions.timestamps import show_timestamp


def service_call(step: Step[definition.Task], parameters: Document) -> TaskCall:
    """Return the call of the state's resource with these parameters.

    Nothing is sent yet. The caller runs `perform`, and then converts its response with `answer`, or the service's error
    with `refused`. `unreachable` is the error's name if the service does not answer.
    """
    resource = step.state.resource
    role = step.run.row.role
    # `around` is the execution's access to the rest of the cloud. `integrations` makes the request as the machine's
    # role.
    integrations = step.run.around.integrations
    service = service_of(resource)
    arguments = parameters.value
    optimised = OPTIMISED.get(resource.service)
    prefix = SERVICES[service].prefix if optimised is None else optimised.prefix
    return TaskCall(
        name=resource.service,
        perform=lambda: integrations.call(service, resource.action, arguments, role=role),
        # AWS SDK integrations return times as ISO 8601 text. Optimised ones return epoch milliseconds, and add metadata
        # of the HTTP response.
        answer=_plain if optimised is None else _optimised,
        refused=lambda error: _sdk_refused(service, error) if optimised is None else _refused(optimised, error),
        unreachable=f"{prefix}.SdkClientException",
    )


def _plain(answer: dict[str, Any]) -> Any:
    """Return the result of an AWS SDK integration."""
    return _with_times(answer, lambda time: show_timestamp(time.timestamp()))


def _optimised(answer: dict[str, Any]) -> dict[str, Any]:
    """Return the result of an optimised integration. Its HTTP metadata are made up, and not those of the response."""
    shown = _with_times(answer, lambda time: round(time.timestamp() * 1000))
    return with_metadata(shown, len(to_text(shown)), 200, {"Content-Type": "application/x-amz-json-1.0"})


def _with_times(value: Any, show: Callable[[datetime], Any]) -> Any:
    """Return a response in which each `datetime`, which JSON cannot hold, is replaced by the result of `show`."""
    if isinstance(value, dict):
        return {name: _with_times(member, show) for name, member in value.items()}
    if isinstance(value, list):
        return [_with_times(element, show) for element in value]
    return show(value) if isinstance(value, datetime) else value


def _refused(optimised: Optimised, error: ServiceError) -> StateFailed:
    """Return the failure of an optimised integration, such as `SageMaker.ResourceInUseException`."""
    known = error_class(optimised.service, error.code)
    name = known or optimised.unmodelled
    if known is not None and optimised.suffix and not name.endswith(optimised.suffix):
        name += optimised.suffix
    return StateFailed(f"{optimised.prefix}.{name}", refused_cause(error, optimised.shown))


def _sdk_refused(service: str, error: ServiceError) -> StateFailed:
    """Return the failure of an AWS SDK integration. Its name always ends with `Exception`; its request id is new."""
    prefix = SERVICES[service].prefix
    # A code that the service's model lacks gets the service's general error, such as `S3.S3Exception`.
    name = error_class(service, error.code) or prefix
    name = name if name.endswith("Exception") else f"{name}Exception"
    cause = f"{error.message} (Service: {prefix}, Status Code: {error.status_code}, Request ID: {new_id()})"
    return StateFailed(f"{prefix}.{name}", f"{cause} (SDK Attempt Count: 1)")
