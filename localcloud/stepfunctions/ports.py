"""The interface between the engine that runs Step Functions' state machines and the rest of the embedded cloud.

The cloud implements `Integrations`, through which the engine reaches Lambda, S3 and the other services.
"""

from dataclasses import dataclass
from typing import Any, Protocol


@dataclass(frozen=True)
class FunctionResult:
    """A function's response. `function_error` is Lambda's `X-Amz-Function-Error`, or None if the function succeeded."""

    payload: bytes
    function_error: str | None
    status_code: int = 200
    executed_version: str = "$LATEST"


class ServiceError(Exception):
    """A service rejected a call: its error code (as in `TooManyRequestsException`), message and HTTP status."""

    def __init__(self, code: str, message: str, *, status_code: int = 400) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.status_code = status_code


class Unreachable(Exception):
    """The service did not answer; the text is the message of AWS's SDK."""


@dataclass(frozen=True)
class MachineRole:
    """The role with which a state machine calls services.

    `arn` is the role's. `machine_arn` is needed to assume it, because its trust policy may have a condition on the
    state machine.
    """

    arn: str
    machine_arn: str


class Integrations(Protocol):
    """The services that states call. Called concurrently from the engine's worker threads."""

    def invoke_function(self, function: str, payload: bytes, *, role: MachineRole) -> FunctionResult:
        """Invoke `function` (a name or an ARN) with `payload` (JSON), and wait for its response.

        Raises:
            ServiceError: Lambda rejected the call.
        """
        ...

    def get_object(self, bucket: str, key: str, *, role: MachineRole) -> bytes:
        """Return an S3 object's body.

        Raises:
            ServiceError: S3 rejected the call (`NoSuchKey`, `AccessDenied`, ...).
        """
        ...

    def call(self, service: str, action: str, parameters: dict[str, Any], *, role: MachineRole) -> dict[str, Any]:
        """Call an action (`putItem`) of a service (`dynamodb`; a key of `services.SERVICES`).

        `parameters` and the response use the names of Step Functions: `TableName`, `StateMachineArn`.
        If the API expects a string, the parameter may be any JSON value, which is sent as its JSON text.
        In the response, times are `datetime`s, and content such as an S3 object's body is text.

        Raises:
            ServiceError: the service rejected the call.
            Unreachable: there is no service at the URL in the parameters.
        """
        ...

    def allow_executions(self, machine_arn: str, *, role: MachineRole) -> None:
        """Check that the role may start executions of its state machine, as a Distributed Map does.

        Raises:
            ServiceError: the permission is missing.
        """
        ...


@dataclass(frozen=True)
class StateMachine:
    """The current version of a state machine. `definition` is JSON text.
    An execution keeps the version that it started with.
    """

    arn: str
    name: str
    definition: str
    role_arn: str
