"""Derive the permissions that a request needs: actions, resources and condition keys.

https://docs.aws.amazon.com/service-authorization/latest/reference/.
An action without a mapping to a resource needs permission on `*`:
a role that has it for single resources only is denied, and the error message says so.
"""

import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from localcloud.iam.dynamodb_needs import HashKey, dynamodb_needs
from localcloud.iam.identities import path_of
from localcloud.iam.kms_needs import kms_needs, table_key_needs
from localcloud.iam.needs import Need, arn_of, iam_arn
from localcloud.iam.operations import Operation, json_of, operation_of, without_signature
from localcloud.iam.s3_needs import s3_needs
from localcloud.iam.sts_needs import sts_needs
from localcloud.identity import region_of
from localcloud.lambda_api import INVOKE
from localcloud.place import ACCOUNT, PARTITION, REGION, Place
from localcloud.wsgi import Request

#: Service name in signatures -> prefix of its actions, if they differ.
PREFIXES: Final = {"monitoring": "cloudwatch", "email": "ses"}
#: Operations whose action has another name.
RENAMED: Final = {
    **dict.fromkeys(("lambda:Invoke", "lambda:InvokeAsync"), "lambda:InvokeFunction"),
    "lambda:InvokeWithResponseStream": "lambda:InvokeFunction",
}
#: The beginning of a function's ARN or partial ARN.
PLACE: Final = re.compile(r"(?:arn:[^:]+:lambda:(?P<region>[^:]+):)?(?P<account>[0-9]{12}):function:")
ENDPOINT: Final = re.compile(r"/endpoints/([^/]+)/(async-)?invocations(-response-stream)?/?")
#: For each service, the parameters that name a resource, each with the part of the ARN that precedes the name.
#: It is empty for a parameter that has to be a whole ARN. The first usable parameter of a request counts.
RESOURCES: Final[dict[str, dict[str, str]]] = {
    "states": dict.fromkeys(("stateMachineArn", "executionArn", "mapRunArn", "activityArn", "resourceArn"), ""),
    "sagemaker": {
        "EndpointName": "endpoint/",
        "EndpointConfigName": "endpoint-config/",
        "ModelName": "model/",
        "TrainingJobName": "training-job/",
        "ProcessingJobName": "processing-job/",
        "TransformJobName": "transform-job/",
        "ResourceArn": "",
    },
    "ssm": {"Name": "parameter/", "Path": "parameter/"},
    "secretsmanager": {"SecretId": "secret:"},
    "ecr": {"repositoryName": "repository/", "resourceArn": ""},
    "cloudwatch": {"AlarmName": "alarm:", "ResourceARN": ""},
    "cognito-idp": {"UserPoolId": "userpool/"},
    "sns": {"TopicArn": "", "TargetArn": "", "ResourceArn": ""},
    "events": {"Name": "rule/", "Rule": "rule/"},
    "cloudformation": {"StackName": "stack/", "StackId": ""},
}
#: (Service, operation) -> the parameter with the role that is passed, and the service that receives it.
PASSED_ROLES: Final = {
    ("lambda", "CreateFunction"): ("Role", "lambda.amazonaws.com"),
    ("lambda", "UpdateFunctionConfiguration"): ("Role", "lambda.amazonaws.com"),
    ("states", "CreateStateMachine"): ("roleArn", "states.amazonaws.com"),
    ("states", "UpdateStateMachine"): ("roleArn", "states.amazonaws.com"),
    ("events", "PutRule"): ("RoleArn", "events.amazonaws.com"),
    ("events", "PutTargets"): ("RoleArn", "events.amazonaws.com"),
    ("sagemaker", "CreateModel"): ("ExecutionRoleArn", "sagemaker.amazonaws.com"),
    ("sagemaker", "CreateTrainingJob"): ("RoleArn", "sagemaker.amazonaws.com"),
    **{
        ("cloudformation", operation): ("RoleARN", "cloudformation.amazonaws.com")
        for operation in ("CreateStack", "UpdateStack", "DeleteStack", "CreateChangeSet")
    },
}
#: Parameters that name resources of IAM -> the ARN's part before the name, the most specific first.
IAM_NAMES: Final = {"RoleName": "role", "UserName": "user", "GroupName": "group"}


class Requests:
    """Derives permissions from requests.

    `hash_key` returns partition keys of tables, and `machine_of_token` the state machine of a task token.
    """

    def __init__(self, hash_key: HashKey, machine_of_token: Callable[[str], str | None]) -> None:
        self._hash_key = hash_key
        self._machine_of_token = machine_of_token
        self._readers: dict[str, Callable[[Request], list[Need]]] = {
            "s3": s3_needs,
            "lambda": self._lambda,
            "sagemaker": self._sagemaker,
            "apigateway": _apigateway,
        }

    def needs(self, service: str, request: Request) -> list[Need]:
        """Return all permissions that a request needs, which may be none. `service` is its name in signatures."""
        reader = self._readers.get(service)
        return self._needs_of_operation(service, request) if reader is None else reader(request)

    def _needs_of_operation(self, service: str, request: Request) -> list[Need]:
        operation = operation_of(service, request)
        prefix = PREFIXES.get(service, service)
        if operation is None:
            return [Need(f"{prefix}:UnknownOperation")]
        if service == "dynamodb":
            needs = dynamodb_needs(operation.name, operation.parameters, self._hash_key)
            return [*needs, *table_key_needs(needs)]
        if service == "sts":
            return sts_needs(operation.name, operation.parameters)
        if operation.name in without_signature(service):
            return []
        main = self._main_needs(prefix, operation)
        return [*main, *_tagging_needs(prefix, operation, main), *_pass_role_needs(prefix, operation)]

    def _main_needs(self, prefix: str, operation: Operation) -> list[Need]:
        parameters = operation.parameters
        name = operation.name
        action = RENAMED.get(f"{prefix}:{name}", f"{prefix}:{name}")
        if prefix == "states" and "taskToken" in parameters:
            return [Need(action, self._machine_of_token(str(parameters["taskToken"])) or "*")]
        if prefix == "logs":
            return [Need(action, log_arn(parameters))]
        if prefix == "sqs":
            return [Need(action, _queue(parameters))]
        if prefix == "cloudfront":
            return [Need(action, _distribution(name, parameters))]
        if prefix == "kms":
            return kms_needs(name, parameters)
        if prefix == "iam":
            return [Need(action, _iam_resource(name, parameters), _iam_context(parameters))]
        if prefix == "ecr" and parameters.get("repositoryNames"):
            return [
                Need(action, arn_of("ecr", f"repository/{repository}")) for repository in parameters["repositoryNames"]
            ]
        if action == "events:PutEvents":
            buses = {
                str(entry.get("EventBusName") or "default").rpartition("/")[2]
                for entry in _objects(parameters, "Entries")
            }
            return [Need(action, arn_of("events", f"event-bus/{bus}")) for bus in sorted(buses)]
        if action == "cloudwatch:PutMetricData":
            return [Need(action, "*", {"cloudwatch:namespace": str(parameters.get("Namespace", ""))})]
        return [Need(action, _named_resource_arn(prefix, parameters))]

    def _lambda(self, request: Request) -> list[Need]:
        invoked = INVOKE.fullmatch(request.path)
        if invoked is not None and request.method == "POST":
            return [invocation_need(invoked["function"], request.query.get("Qualifier"), region_of(request))]
        operation = operation_of("lambda", request)
        if operation is None:
            return [Need("lambda:UnknownOperation")]
        parameters = operation.parameters
        if operation.name in {"CreateFunction", "UpdateFunctionConfiguration"}:
            parameters = json_of(request) | parameters
        name = str(parameters.get("FunctionName") or "")
        resource = function_arn(name, region_of(request)) if name else _layer(parameters)
        action = RENAMED.get(f"lambda:{operation.name}", f"lambda:{operation.name}")
        return [Need(action, resource), *_pass_role_needs("lambda", Operation(operation.name, parameters))]

    def _sagemaker(self, request: Request) -> list[Need]:
        """Return the permissions for SageMaker and its runtime, which use the same name in signatures."""
        invoked = ENDPOINT.fullmatch(request.path)
        if invoked is None:
            return self._needs_of_operation("sagemaker", request)
        action = "InvokeEndpointAsync" if invoked[2] else "InvokeEndpoint"
        action += "WithResponseStream" if invoked[3] else ""
        return [Need(f"sagemaker:{action}", arn_of("sagemaker", f"endpoint/{invoked[1]}"))]


def invocation_need(function: str, qualifier: str | None = None, region: str = REGION) -> Need:
    """Return the permission to invoke a function, given its name or ARN."""
    return Need("lambda:InvokeFunction", function_arn(function, region) + (f":{qualifier}" if qualifier else ""))


def function_place(function: str, region: str = REGION) -> Place:
    """Return the account and region of a function, given its name or ARN. `region` is that of the request."""
    named = PLACE.match(function)
    if named is None:
        return Place(ACCOUNT, REGION)
    # A partial ARN has no region. This account has only one; for another account, that of the request is assumed.
    return Place(named["account"], named["region"] or (REGION if named["account"] == ACCOUNT else region))


def function_arn(function: str, region: str = REGION) -> str:
    """Return a function's ARN, given its name or ARN, with any qualifier. `region` is that of the request."""
    place = function_place(function, region)
    name = function.rsplit("function:", 1)[-1]
    return f"arn:{PARTITION}:lambda:{place.region}:{place.account}:function:{name}"


def log_arn(parameters: Mapping[str, Any]) -> str:
    """Return the ARN of a log stream, or of all streams in a group."""
    if named := parameters.get("resourceArn") or parameters.get("logGroupIdentifier"):
        return str(named)
    group = parameters.get("logGroupName") or parameters.get("logGroupNamePrefix") or ""
    return arn_of("logs", f"log-group:{group}:log-stream:{parameters.get('logStreamName', '')}")


def _named_resource_arn(prefix: str, parameters: Mapping[str, Any]) -> str:
    """Return the ARN of the resource that a request names."""
    for parameter, before in RESOURCES.get(prefix, {}).items():
        value = parameters.get(parameter)
        if not isinstance(value, str) or not value:
            continue
        if value.startswith("arn:"):
            return value
        if before:
            # A stack's ARN ends with an id that the request lacks, so `/*` takes its place, as in policies for stacks.
            return arn_of(prefix, before + value.lstrip("/") + ("/*" if prefix == "cloudformation" else ""))
    return "*"


def _objects(parameters: Mapping[str, Any], parameter: str) -> list[Mapping[str, Any]]:
    """List the objects in a request's list. The service itself rejects other elements."""
    listed = parameters.get(parameter)
    return [entry for entry in listed if isinstance(entry, Mapping)] if isinstance(listed, list) else []


def _queue(parameters: Mapping[str, Any]) -> str:
    named = str(parameters.get("QueueUrl") or parameters.get("QueueName") or "")
    return arn_of("sqs", named.rstrip("/").rpartition("/")[2]) if named else "*"


def _distribution(operation: str, parameters: Mapping[str, Any]) -> str:
    """Return the ARN of the distribution that a request to CloudFront names. It has no region."""
    named = parameters.get("DistributionId") or ("Distribution" in operation and parameters.get("Id"))
    return f"arn:{PARTITION}:cloudfront::{ACCOUNT}:distribution/{named}" if named else "*"


def _layer(parameters: Mapping[str, Any]) -> str:
    name = str(parameters.get("LayerName") or "")
    if not name:
        return "*"
    version = parameters.get("VersionNumber")
    layer = arn_of("lambda", f"layer:{name.rsplit('layer:', 1)[-1]}")
    return f"{layer}:{version}" if version else layer


def _iam_resource(operation: str, parameters: Mapping[str, Any]) -> str:
    for parameter, kind in IAM_NAMES.items():
        if parameter in parameters:
            # The ARN includes the path, which only the request that creates the role, user or group contains.
            path = (
                str(parameters.get("Path", "/"))
                if operation.startswith("Create")
                else path_of(kind, parameters[parameter])
            )
            return iam_arn(f"{kind}{path}{parameters[parameter]}")
    if "PolicyArn" in parameters:
        return str(parameters["PolicyArn"])
    if "PolicyName" in parameters:
        return iam_arn(f"policy{parameters.get('Path', '/')}{parameters['PolicyName']}")
    return "*"


def _iam_context(parameters: Mapping[str, Any]) -> dict[str, str]:
    parameter_names = {"iam:permissionsboundary": "PermissionsBoundary", "iam:policyarn": "PolicyArn"}
    return {key: str(parameters[parameter]) for key, parameter in parameter_names.items() if parameter in parameters}


def _tagging_needs(prefix: str, operation: Operation, main: list[Need]) -> list[Need]:
    """Return the permission `sagemaker:AddTags`, if a resource is created with tags."""
    is_tagged = prefix == "sagemaker" and operation.name.startswith("Create") and operation.parameters.get("Tags")
    return [Need("sagemaker:AddTags", need.resource) for need in main] if is_tagged else []


def _pass_role_needs(prefix: str, operation: Operation) -> list[Need]:
    """Return the permission `iam:PassRole`, if a role is passed to a service."""
    parameter, service = PASSED_ROLES.get((prefix, operation.name), ("", ""))
    # In PutTargets, each target has its own role. For an operation without a role, the empty parameter finds none.
    holders = [operation.parameters, *(_objects(operation.parameters, "Targets") if prefix == "events" else [])]
    roles = sorted({str(element[parameter]) for element in holders if element.get(parameter)})
    return [Need("iam:PassRole", role, {"iam:passedtoservice": service}) for role in roles]


def _apigateway(request: Request) -> list[Need]:
    """Return API Gateway's permissions, in which actions are HTTP methods and resources are paths."""
    path = request.path.removeprefix("/v2") if request.path.startswith("/v2/") else request.path
    need = Need(f"apigateway:{request.method}", f"arn:{PARTITION}:apigateway:{REGION}::{path}")
    role = json_of(request).get("authorizerCredentialsArn") if "/authorizers" in path else None
    return [need, Need("iam:PassRole", role, {"iam:passedtoservice": "apigateway.amazonaws.com"})] if role else [need]
