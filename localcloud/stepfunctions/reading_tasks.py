"""Read a Task state, and validate its resource and parameters.

`Fields` wraps one JSON object of a state machine's definition. Its checks, such as `required` and `wrong`, record a
problem and do not raise, so that all problems of a definition are reported together.

A resource is a Lambda function, an activity, or a service's action. That action belongs to one of Step Functions'
*optimised* integrations, or has the prefix `aws-sdk:`. Its *pattern*, such as `.sync`, says what the task waits for.
"""

import re
from typing import Any, Final

from localcloud.stepfunctions.definition import ACTIVITY, Resource, Task
from localcloud.stepfunctions.reading import Fields
from localcloud.stepfunctions.services import OPTIMISED, SERVICES, operation_of, service_of, upper

_FUNCTION_ARN: Final = re.compile(r"arn:[a-z-]+:lambda:[a-z0-9-]+:\d{12}:function:[\w-]+(:[\w$-]+)?")
_ACTIVITY_ARN: Final = re.compile(r"arn:[a-z-]+:states:[a-z0-9-]+:\d{12}:activity:[^:]+")
# The groups are the service (with `aws-sdk:`, if it has that prefix), the action and the integration pattern.
_RESOURCE: Final = re.compile(
    r"arn:[a-z-]+:states:[a-z0-9-]*:\d*:(aws-sdk:[a-z0-9]+|[a-z0-9]+):([A-Za-z0-9]+)(?:\.(sync|sync:2|waitForTaskToken))?"
)
#: Supported parameters of `lambda:invoke`.
_INVOKE_PARAMETERS: Final = {"FunctionName", "Payload", "InvocationType", "LogType"}
_EXPECTED: Final = (
    "the ARN of a Lambda function or an activity, or arn:aws:states:::lambda:invoke[.waitForTaskToken], "
    "dynamodb:getItem|putItem|updateItem|deleteItem, sqs:sendMessage[.waitForTaskToken], "
    "states:startExecution[.sync|.sync:2|.waitForTaskToken] or aws-sdk:SERVICE:ACTION[.waitForTaskToken] "
    "of the services [" + ", ".join(SERVICES) + "]"
)


def read_task(fields: Fields, working: dict[str, Any]) -> Task:
    """Read a Task. `working` has the parsed fields that all states with a result share, such as ResultPath."""
    fields.required("Resource")
    resource = _resource(fields)
    # A function or an activity that is named by its ARN accepts any parameters.
    if resource is not None and resource.arn is None:
        _check_parameters(fields, resource)
    timeout = fields.whole_or_path("TimeoutSeconds", least=1)
    heartbeat = fields.whole_or_path("HeartbeatSeconds", least=1)
    # A resource is `answered` if its result comes from SendTaskSuccess or SendTaskFailure.
    if heartbeat is not None and resource is not None and not resource.answered:
        fields.wrong("HeartbeatSeconds", "Only supported with .waitForTaskToken and activities", "NOT_SUPPORTED")
    # Values at paths are known only at run time, and `attempts.py` checks them then.
    if isinstance(heartbeat, int) and isinstance(timeout, int) and heartbeat >= timeout:
        fields.wrong("HeartbeatSeconds", "HeartbeatSeconds must be smaller than TimeoutSeconds")
    return Task(
        **working,
        parameters=fields.template("Parameters"),
        # For an invalid resource, a placeholder lets reading continue. Its problem is already recorded.
        resource=resource or Resource("lambda", "invoke"),
        timeout=timeout,
        heartbeat=heartbeat,
    )


def _resource(fields: Fields) -> Resource | None:
    """Parse the field Resource. Return None if it is missing or not supported, and record the latter."""
    text = fields.text("Resource") or ""
    if _FUNCTION_ARN.fullmatch(text):
        return Resource("lambda", "invoke", arn=text)
    if _ACTIVITY_ARN.fullmatch(text):
        return Resource(ACTIVITY, "", arn=text)
    match = _RESOURCE.fullmatch(text)
    resource = Resource(match[1], match[2], match[3] or "") if match else None
    if resource is None or not _supported(resource):
        # `read_task` has already recorded a missing one.
        if "Resource" in fields:
            fields.wrong("Resource", f"The resource '{text}' is not supported: expected {_EXPECTED}", "NOT_SUPPORTED")
        return None
    return resource


def _supported(resource: Resource) -> bool:
    if resource.service == "lambda":
        return resource.action == "invoke" and resource.pattern in ("", "waitForTaskToken")
    if resource.service.startswith("aws-sdk:"):
        service = service_of(resource)
        if service not in SERVICES or resource.pattern not in ("", "waitForTaskToken"):
            return False
        # `operation_of` capitalises the action, and would accept `PutItem`, whereas a resource has `putItem`.
        return resource.action[:1].islower() and operation_of(service, resource.action) is not None
    optimised = OPTIMISED.get(resource.service)
    return optimised is not None and resource.pattern in optimised.actions.get(resource.action, ())


def _check_parameters(fields: Fields, resource: Resource) -> None:
    """Report parameters that the action does not have, and required ones that are missing."""
    # Among parameters, "Comment" has no special meaning. A name that ends in ".$" gets its value at run time.
    parameters = fields.inner("Parameters", commented=False)
    names = {name.removesuffix(".$") for name in parameters.names()}
    needed, known = _parameters_of(resource)
    for name in sorted(needed - names):
        parameters.wrong("", f"The field '{name}' is required")
    for field in sorted(parameters.names()):
        if field.removesuffix(".$") not in known:
            parameters.wrong(field, f"Field '{field}' is not supported", "NOT_SUPPORTED")
    if resource.service == "lambda":
        for field, only in (("InvocationType", "RequestResponse"), ("LogType", "None")):
            if parameters.raw(field, only) != only:
                parameters.wrong(field, f"Only '{only}' is supported", "NOT_SUPPORTED")


def _parameters_of(resource: Resource) -> tuple[set[str], set[str]]:
    """Return the names of an action's required parameters, and of all its parameters."""
    if resource.service == "lambda":
        return {"FunctionName"}, _INVOKE_PARAMETERS
    operation = operation_of(service_of(resource), resource.action)
    shape = operation.input_shape
    if shape is None:
        return set(), set()
    # Parameters that botocore generates if they are missing.
    filled = {name for name, member in shape.members.items() if member.metadata.get("idempotencyToken")}
    # Step Functions writes each parameter with a capital first letter, whatever the service's API does.
    required = {upper(name) for name in shape.required_members if name not in filled}
    return required, {upper(name) for name in shape.members}
