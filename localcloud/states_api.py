"""Step Functions: the engine runs executions, and moto stores state machines. Unsupported definitions are rejected.

The *engine* is `localcloud.stepfunctions`, and moto is the library that mocks AWS. A `Need` is an IAM action with its
resource, which the state machine's role must be allowed.
"""

from collections.abc import Callable
from typing import Any, Final

from botocore.client import BaseClient
from botocore.exceptions import ClientError

from localcloud.functions import InvocationError
from localcloud.iam.acting import Caller, acting_as
from localcloud.iam.authoriser import Authoriser, NotAuthorised
from localcloud.iam.needs import Need, bucket_arn, existence_need
from localcloud.iam.operations import json_of
from localcloud.iam.requests import function_place, invocation_need
from localcloud.json_api import JSON_1_0, Refused, invalid, json_reply
from localcloud.lambda_api import Invoker
from localcloud.place import ACCOUNT, REGION
from localcloud.s3 import S3Api
from localcloud.s3.errors import S3Error
from localcloud.service_calls import call_service
from localcloud.service_models import check
from localcloud.stepfunctions import (
    FunctionResult,
    InvalidDefinition,
    MachineRole,
    ServiceError,
    StateMachine,
    StepFunctionsApi,
    check_definition,
)
from localcloud.stepfunctions.services import SERVICES
from localcloud.wsgi import Application, Reply, Request, call

STATES: Final = "states.amazonaws.com"
#: Session name of state machines' roles. On AWS, each execution has a random one.
SESSION: Final = "states"
TARGET: Final = "AWSStepFunctions."
#: Operations with a state machine definition.
DEFINING: Final = frozenset({"CreateStateMachine", "UpdateStateMachine", "ValidateStateMachineDefinition"})
#: Unsupported operations -> the feature that they belong to.
NOT_HERE: Final = {
    **dict.fromkeys(("PublishStateMachineVersion", "DeleteStateMachineVersion"), "versions of state machines"),
    **dict.fromkeys(
        ("CreateStateMachineAlias", "UpdateStateMachineAlias", "DeleteStateMachineAlias", "DescribeStateMachineAlias"),
        "aliases of state machines",
    ),
    "StartSyncExecution": "express state machines",
    "TestState": "tests of single states",
    "UpdateMapRun": "changes of a map run under way",
}


class CloudIntegrations:
    """Implements the engine's calls to services, within this process."""

    def __init__(
        self, executor: Invoker, s3: S3Api, client: Callable[[str], BaseClient], authoriser: Authoriser
    ) -> None:
        """`client` returns a boto3 client for a service."""
        self._executor = executor
        self._s3 = s3
        self._client = client
        self._authoriser = authoriser

    def invoke_function(self, function: str, payload: bytes, *, role: MachineRole) -> FunctionResult:
        """Invoke a function and wait for its response."""
        if function_place(function).account != ACCOUNT:
            return self._invoke_foreign(function, payload, role)
        self._require(role, invocation_need(function))
        try:
            result = self._executor.invoke(function, payload, invocation_type="RequestResponse", client_context=None)
        except InvocationError as error:
            raise ServiceError(error.code, error.message) from error
        return FunctionResult(result.payload, result.function_error, result.status_code, result.executed_version)

    def _invoke_foreign(self, function: str, payload: bytes, role: MachineRole) -> FunctionResult:
        """Invoke another account's function through Lambda's API, which forwards the call."""
        client: Any = self._client("lambda")
        try:
            with acting_as(self._role(role)):
                result = client.invoke(FunctionName=function, Payload=payload)
        except ClientError as error:
            details = error.response["Error"]
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            raise ServiceError(details["Code"], details["Message"], status_code=status) from error
        return FunctionResult(
            result["Payload"].read(), result.get("FunctionError"), result["StatusCode"], result["ExecutedVersion"]
        )

    def get_object(self, bucket: str, key: str, *, role: MachineRole) -> bytes:
        """Return an object's content."""
        self._require(role, Need("s3:GetObject", bucket_arn(bucket, key)))
        try:
            # These are the permissions for the KMS key with which the object is encrypted, if it has one.
            for need in self._s3.key_needs(bucket, key):
                self._require(role, need)
            return self._s3.read(bucket, key)
        except S3Error as error:
            # A role that may not list the bucket gets AccessDenied instead, and does not learn that the key is missing.
            if error.code == "NoSuchKey":
                self._require(role, existence_need(bucket, key))
            raise ServiceError(error.code, error.message, status_code=error.status) from error

    def call(self, service: str, action: str, parameters: dict[str, Any], *, role: MachineRole) -> dict[str, Any]:
        """Call an action of another service."""
        client = self._client(SERVICES[service].model)
        with acting_as(self._role(role)):
            return call_service(client, service, action, parameters)

    def allow_executions(self, machine_arn: str, *, role: MachineRole) -> None:
        """Check that the role may start executions of its state machine, which a Distributed Map requires."""
        self._require(role, Need("states:StartExecution", machine_arn))

    def _role(self, role: MachineRole) -> Caller:
        """Assume the state machine's role, as Step Functions does."""
        try:
            return self._authoriser.role_of_service(role.arn, STATES, SESSION, role.machine_arn)
        except NotAuthorised as error:
            message = (
                f"Neither the global service principal {STATES}, nor the regional one is authorized to assume the "
                "provided role."
            )
            raise ServiceError("AccessDeniedException", message, status_code=403) from error

    def _require(self, role: MachineRole, need: Need) -> None:
        try:
            self._authoriser.require(self._role(role), need)
        except NotAuthorised as error:
            # S3's name for this error differs from other services'. KMS permissions are checked here only for S3.
            code = "AccessDenied" if need.action.startswith(("s3:", "kms:")) else "AccessDeniedException"
            raise ServiceError(code, str(error), status_code=403) from error


class StatesApi:
    """Answers requests to Step Functions."""

    def __init__(self, moto: Application, api: StepFunctionsApi) -> None:
        self._moto = moto
        self._api = api

    def answer(self, request: Request) -> Reply:
        operation = request.header("x-amz-target").removeprefix(TARGET)
        parameters = json_of(request)
        try:
            if operation in self._api.OPERATIONS:
                return json_reply(self._api.call(operation, parameters), JSON_1_0)
            _check_supported(operation, parameters)
            if operation == "ValidateStateMachineDefinition":
                check("stepfunctions", operation, parameters)
                return json_reply(_validation(parameters["definition"]), JSON_1_0)
            if operation in DEFINING and parameters.get("definition") is not None:
                check_definition(parameters["definition"])
        except InvalidDefinition as error:
            return Refused("InvalidDefinition", str(error)).reply(JSON_1_0)
        except Refused as refused:
            return refused.reply(JSON_1_0)
        # All other operations, and definitions that were found valid, go to moto, which stores the state machines.
        return call(self._moto, request.environ)


def find_state_machine(arn: str) -> StateMachine | None:
    """Return a deployed state machine by ARN, for the engine."""
    # Importing this name loads moto's Step Functions, which is slow, so it is put off until it is needed.
    from localcloud.moto_internals import stepfunctions_backends

    for machine in stepfunctions_backends[ACCOUNT][REGION].state_machines:
        if machine.arn == arn:
            return StateMachine(arn=arn, name=machine.name, definition=machine.definition, role_arn=machine.roleArn)
    return None


def _check_supported(operation: str, parameters: dict[str, Any]) -> None:
    """Raise `Refused` for unsupported features."""
    if operation in NOT_HERE:
        message = f"{operation} is not supported: the embedded cloud has no {NOT_HERE[operation]}"
        raise Refused("UnsupportedOperationException", message)
    if operation in DEFINING and parameters.get("type", "STANDARD") != "STANDARD":
        message = f"Only state machines of type STANDARD are supported, not {parameters['type']}"
        raise Refused("StateMachineTypeNotSupported", message)
    if operation in DEFINING and parameters.get("publish"):
        raise invalid("'publish' is not supported: the embedded cloud has no versions of state machines")


def _validation(definition: str) -> dict[str, Any]:
    try:
        check_definition(definition)
    except InvalidDefinition as error:
        diagnostic = {"severity": "ERROR", "code": "SCHEMA_VALIDATION_FAILED", "message": str(error)}
        return {"result": "FAIL", "diagnostics": [diagnostic], "truncated": False}
    return {"result": "OK", "diagnostics": [], "truncated": False}
