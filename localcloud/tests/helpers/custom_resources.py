"""Stacks with a custom resource, whose functions are Python callables in this process."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from localcloud.cloudformation.custom.handlers import Handlers
from localcloud.cloudformation.custom.provider import Ask
from localcloud.cloudformation.custom.responses import Responses
from localcloud.functions import FunctionConfiguration, InvocationError, Result
from localcloud.iam.authoriser import Authoriser
from localcloud.runtimes import name_of_this_python
from localcloud.tests.helpers.cloudformation import Cloud
from localcloud.tests.helpers.durable import CLIENTS, Data

HANDLER = "arn:aws:lambda:us-east-1:123456789012:function:handler"
PROVIDER = "arn:aws:lambda:us-east-1:123456789012:function:provider"
PYTHON = FunctionConfiguration(
    name="handler",
    arn=HANDLER,
    handler="index.handler",
    runtime=name_of_this_python(),
    code_sha256="",
    read_code=bytes,
    layers=(),
    environment={},
    memory_mb=128,
    timeout_seconds=900,
    role_arn="arn:aws:iam::123456789012:role/handler",
    log_group="",
    revision="",
)
FRAMEWORK = replace(
    PYTHON,
    name="provider",
    arn=PROVIDER,
    handler="framework.onEvent",
    runtime="nodejs22.x",
    environment={"USER_ON_EVENT_FUNCTION_ARN": HANDLER},
    role_arn="arn:aws:iam::123456789012:role/provider",
)


def custom(**properties: Any) -> dict[str, Any]:
    """Return the resources of a stack with one custom resource."""
    return {"Thing": {"Type": "Custom::Thing", "Properties": {"ServiceToken": PROVIDER, **properties}}}


def obey(event: dict[str, Any]) -> dict[str, Any]:
    """Return the properties `Id` and `Data`, or fail if `Fails` names the request's type."""
    properties = event["ResourceProperties"]
    if properties.get("Fails") == event["RequestType"]:
        raise RuntimeError("it is broken")
    return {"PhysicalResourceId": properties.get("Id"), "Data": properties.get("Data")}


def allow(**statement: Any) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


class Bench:
    """A cloud in which `handle` is the code of `HANDLER`.
    `seen` has each request's type and id, and the stack's status.
    """

    def __init__(self, folder: Path) -> None:
        self.functions = {HANDLER: PYTHON, PROVIDER: FRAMEWORK}
        self.handle: Callable[[dict[str, Any]], Any] = obey
        self.events: list[dict[str, Any]] = []
        self.seen: list[tuple[str, str | None, str]] = []
        self.data = Data(folder, connect=self._connect)
        self.cloud = Cloud(CLIENTS, lambda: self.cloud)
        iam = CLIENTS.client("iam")
        trust = allow(Action="sts:AssumeRole", Principal={"Service": "lambda.amazonaws.com"})
        iam.create_role(RoleName="provider", AssumeRolePolicyDocument=trust)
        policy = allow(Action="lambda:InvokeFunction", Resource=HANDLER)
        iam.put_role_policy(RoleName="provider", PolicyName="invoke", PolicyDocument=policy)

    def restart(self, localise: Callable[[Any], Any] = lambda value: value) -> None:
        self.data = Data(self.data.folder, localise=localise, connect=self._connect)

    def _connect(self, authoriser: Authoriser) -> Ask:
        self.responses = Responses("")
        return Handlers(self._describe, self, authoriser, self.responses, retry_seconds=(0, 0)).ask

    def _describe(self, function: str) -> FunctionConfiguration:
        if function not in self.functions:
            raise InvocationError("ResourceNotFoundException", 404, f"Function not found: {function}")
        return self.functions[function]

    def invoke(self, function: str, payload: bytes, *, invocation_type: str, client_context: str | None) -> Result:
        assert function == HANDLER
        self.functions[HANDLER].require_active()
        event = json.loads(payload)
        assert invocation_type == ("Event" if event["ServiceToken"] == HANDLER else "RequestResponse")
        self.events.append(event)
        status = self.cloud.stack(event["StackId"])["StackStatus"]
        self.seen.append((event["RequestType"], event.get("PhysicalResourceId"), status))
        try:
            returned = self.handle(event)
            error = None
        except RuntimeError as raised:
            returned = {"errorMessage": str(raised)}
            error = "Unhandled"
        body = json.dumps(returned).encode()
        return Result(
            status_code=200, payload=body, function_error=error, executed_version="", log_tail=b"", request_id=""
        )
