"""Read the CloudFormation outputs of the deployed application, by which the SDK finds all its resources.

`read_outputs` joins the outputs of all stacks into one mapping, which is called `flat` in this package. It has the
members of each stack's `PACKED_OUTPUT` as if they were outputs, too. `Outputs` has the usual ones as fields. A missing
output means that its stack is not deployed, and `require` says how to deploy it.

A connection may instead name the user's own stack, which contains the construct `edgetrain.cdk.FederatedTraining`. Only
that stack is then read. `prefix_of` returns the optional prefix of the application's stack names, from the environment,
with which one account can hold several deployments.
"""

import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError, EndpointConnectionError

from edgetrain import __version__
from edgetrain.aws.architectures import Architecture
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.deployment.naming import (
    FORMAT_OUTPUTS,
    OUTPUT_PREFIX,
    PACKED_OUTPUT,
    RELEASE_OUTPUT,
    SETTING_OUTPUT,
    SHARED_ENDPOINT,
    prefix_of,
)
from edgetrain.errors import CloudNotRunning, NotDeployed
from edgetrain.migrations.deployment.catalogue import FORMAT, STEPS
from edgetrain.migrations.steps import Progress, find_due
from edgetrain.storage.failures import code_of

if TYPE_CHECKING:
    from mypy_boto3_cloudformation import CloudFormationClient
    from mypy_boto3_cloudformation.type_defs import StackTypeDef

    from edgetrain.cloud.connection import Connection
    from edgetrain.contracts.migration import DeploymentPart

#: The application's stacks (stacks/application.py) in the order of deployment, without a prefix.
STACKS = (
    "EdgetrainStorage",
    "EdgetrainIdentity",
    "EdgetrainFederated",
    "EdgetrainInference",
    "EdgetrainCentral",
    "EdgetrainEdge",
    "EdgetrainObservability",
)
#: The stack that `edgetrain deploy` deploys by default. With the stacks that it depends on, it provides rounds,
#: endpoints, the API and the web app.
MAIN_STACK = "EdgetrainEdge"
#: Stacks that a first deployment leaves out -> what they add.
LATER_STACKS = {"EdgetrainCentral": "central training", "EdgetrainObservability": "more alarms and a dashboard"}
#: The stack of the mask keeper, which follows the user pool, unless the setting `mask_keeper` leaves it out.
MASK_KEEPER = "EdgetrainMaskKeeper"
#: The prefix of the outputs that the CDK adds for references between the stacks.
BETWEEN_STACKS = "ExportsOutput"
#: Suffix of the outputs for endpoints, such as `ObjectsEndpoint`.
ENDPOINT = "Endpoint"

#: The outputs that every deployment has: its storage, and the state machine of federated runs.
ALWAYS = ("DataBucket", "RunsBucket", "ModelsBucket", "LedgerTable", "StateMachineArn")
#: Outputs of EdgetrainIdentity and EdgetrainEdge.
OPTIONAL = (
    *("UserPoolId", "SignInUrl", "ApiId", "ApiUrl", "AuthorizerId"),
    *("WebClientId", "WebUrl", "WebBucket", "DistributionId"),
)


@dataclass(frozen=True)
class Outputs:
    """Physical names of the deployed resources.

    If the stacks of the API are not deployed, their fields are None and `endpoints` (task -> endpoint) is empty;
    `require` then raises an error with an explanation.
    """

    data_bucket: str
    runs_bucket: str
    models_bucket: str
    ledger_table: str
    state_machine_arn: str
    user_pool_id: str | None = None
    sign_in_url: str | None = None
    api_id: str | None = None
    api_url: str | None = None
    authorizer_id: str | None = None
    web_client_id: str | None = None
    web_url: str | None = None
    #: The release of Edgetrain that is deployed, if it names itself.
    release: str | None = None
    web_bucket: str | None = None
    distribution_id: str | None = None
    #: The processor architecture of the Lambda functions.
    architecture: Architecture = "x86_64"
    endpoints: Mapping[str, str] = field(default_factory=dict)
    #: Serves the tasks that are not in `endpoints`. A deployment without endpoints has none.
    shared_endpoint: str | None = None
    #: The memory of the Lambda functions for clients and for the server. A simulation has no such limits.
    memory: FunctionMemory | None = None

    @classmethod
    def parse(cls, flat: Mapping[str, str], connection: "Connection | None" = None) -> "Outputs":
        """Convert the result of `read_outputs` for a connection.

        Raises:
            NotDeployed: a required output is missing.
        """
        require(flat, ALWAYS, "the application is", connection)
        refuse_newer_format(flat)
        fields: dict[str, Any] = {
            _field(name): flat[name] for name in (*ALWAYS, *OPTIONAL, "Architecture", "SharedEndpoint") if name in flat
        }
        fields["release"] = flat.get("Release")
        if "ClientMemorySize" in flat and "ServerMemorySize" in flat:
            fields["memory"] = FunctionMemory(int(flat["ClientMemorySize"]), int(flat["ServerMemorySize"]))
        return cls(**fields, endpoints=parse_endpoints(flat))

    def require_release(self) -> None:
        """Raise `NotDeployed` unless this release is deployed, whose functions can read what a command stores."""
        if self.release != __version__:
            raise NotDeployed(
                f"the deployment has {self.release or 'another release'}, and Edgetrain {__version__} is installed",
                remedy="deploy first, with `edgetrain up` or, on AWS, `edgetrain deploy`; or install that release",
            )

    def has_endpoint(self, task: str) -> bool:
        """Return whether the task has its own endpoint, or the shared one exists."""
        return task in self.endpoints or self.shared_endpoint is not None

    def require(self, name: str) -> str:
        """Return the value of an optional field.

        Raises:
            NotDeployed: its stack is not deployed.
        """
        value: str | None = getattr(self, name)
        if value is None:
            raise not_deployed("the API is", [name])
        return value


def unpack_outputs(outputs: Mapping[str, str]) -> dict[str, str]:
    """Return the outputs of one of the application's stacks, with the members of the packed one in its place."""
    unpacked = dict(outputs)
    members: dict[str, str] = json.loads(unpacked.pop(PACKED_OUTPUT, "{}"))
    return unpacked | members


def parse_endpoints(flat: Mapping[str, str]) -> dict[str, str]:
    """Return task -> name of its own endpoint."""
    # The output `<Id>Endpoint` names an endpoint. Its task is the id in lower case, unless `<Id>Task` names another.
    by_id = {name.removesuffix(ENDPOINT): value for name, value in flat.items() if name.endswith(ENDPOINT)}
    return {flat.get(f"{name}Task", name.lower()): value for name, value in by_id.items() if name != SHARED_ENDPOINT}


def list_parts(flat: Mapping[str, str]) -> "list[DeploymentPart]":
    """Return the deployed stacks whose functions use the state table."""
    marks: dict[DeploymentPart, str] = {"rounds": "StateMachineArn", "api": "ApiUrl", "central": "CentralTrainingArn"}
    return [part for part, output in marks.items() if output in flat]


def refuse_newer_format(flat: Mapping[str, str]) -> None:
    """Raise `DataInvalid` if the deployment has migrated its data beyond what this release knows."""
    step = int(flat.get(FORMAT_OUTPUTS["rounds"], 0))
    find_due(STEPS, Progress(step, release=flat.get(RELEASE_OUTPUT, "")), "this deployment")


def require_format(flat: Mapping[str, str]) -> None:
    """Raise unless the deployment has today's format, as commands that use the rows of devices or schedules need it.

    Raises:
        DataInvalid: its format is newer.
        NotDeployed: a stack has not been upgraded, so these rows may be incomplete.
    """
    refuse_newer_format(flat)
    if any(flat.get(FORMAT_OUTPUTS[part]) != str(FORMAT) for part in list_parts(flat)):
        raise NotDeployed(
            "the deployment's data are not migrated to the installed release yet",
            remedy="upgrade all its stacks with `edgetrain up` or, on AWS, `edgetrain deploy`",
        )


def parse_recorded_settings(flat: Mapping[str, str]) -> dict[str, str]:
    """Return name -> value for the settings of the last deployment; none if it has not recorded them."""
    # Each setting is one output, whose value has the form `NAME=VALUE`.
    return dict(text.split("=", 1) for name, text in flat.items() if name.startswith(SETTING_OUTPUT) and "=" in text)


def require(
    flat: Mapping[str, str],
    names: Sequence[str],
    what: str,
    connection: "Connection | None" = None,
    *,
    pronoun: str = "it",
) -> None:
    """Raise `NotDeployed` if one of `names` is missing. The other arguments are those of `not_deployed`."""
    if missing := [name for name in names if name not in flat]:
        raise not_deployed(what, missing, connection, pronoun=pronoun)


def not_deployed(
    what: str, missing: Sequence[str], connection: "Connection | None" = None, *, pronoun: str = "it"
) -> NotDeployed:
    """Return the error for missing outputs. `what` is a subject with a verb, such as "the API is".

    The `pronoun` stands for that subject.
    With the connection that the outputs came from, the message names its account and region.
    """
    where = "this cloud" if connection is None else connection.place()
    # Central training has a stack that the default deployment leaves out, so its remedy names that stack.
    stack = "EdgetrainCentral" if list(missing) == ["CentralTrainingArn"] else MAIN_STACK
    return NotDeployed(
        f"{what} not deployed in {where} (no {', '.join(missing)})",
        remedy=f"deploy {pronoun} with `edgetrain up` or, on AWS, `{make_deploy_command(stack)}`",
    )


def make_deploy_command(stack: str) -> str:
    """Return the command that deploys a stack of the application to AWS, with those that it needs."""
    return "edgetrain deploy" if stack == MAIN_STACK else f"edgetrain deploy {prefix_of()}{stack}"


def list_later_commands(deployed: Collection[str]) -> dict[str, str]:
    """Return each feature that an application with these stacks lacks, with the command that adds it.

    The result is empty if the stacks are not the application's.
    """
    prefix = prefix_of()
    if prefix + STACKS[0] not in deployed:
        return {}
    return {what: make_deploy_command(stack) for stack, what in LATER_STACKS.items() if prefix + stack not in deployed}


def _field(output: str) -> str:
    """Return the field of an output: `ApiUrl` -> `api_url`."""
    return re.sub(r"(?<!^)(?=[A-Z])", "_", output).lower()


def stack_names() -> tuple[str, ...]:
    """Return the names of the application's stacks, with the prefix from the environment.

    Raises:
        UsageError: the prefix is invalid.
    """
    return tuple(prefix_of() + name for name in STACKS)


def read_outputs(connection: "Connection") -> dict[str, str]:
    """Return the outputs of all deployed stacks of the application, or of the connection's own stack, in one mapping.

    Raises:
        CloudNotRunning, NotDeployed: see `read_stacks`.
    """
    return read_stacks(connection)[1]


def read_stacks(connection: "Connection") -> tuple[dict[str, str], dict[str, str]]:
    """Return the deployed stacks with their status, and their outputs as in `read_outputs`.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the connection names a stack that does not exist, or has no `FederatedTraining`.
    """
    own_stack = connection.stack
    stacks = tuple(_stacks(connection.client("cloudformation"), stack_names() if own_stack is None else (own_stack,)))
    if own_stack is None:
        every = (pair for stack in stacks for pair in unpack_outputs(_list_outputs(stack)).items())
        outputs = {name: value for name, value in every if not name.startswith(BETWEEN_STACKS)}
    else:
        # The user's stack may have other outputs, so the construct gives its own a prefix.
        every = (pair for stack in stacks for pair in _list_outputs(stack).items())
        outputs = {name.removeprefix(OUTPUT_PREFIX): value for name, value in every if name.startswith(OUTPUT_PREFIX)}
        if "StateMachineArn" not in outputs:
            why = "has no edgetrain.cdk.FederatedTraining" if stacks else f"does not exist in {connection.place()}"
            raise NotDeployed(
                f"stack {own_stack!r} {why}", remedy="expected the name of a deployed stack with this construct"
            )
    return {stack["StackName"]: stack["StackStatus"] for stack in stacks}, outputs


def stack_outputs(connection: "Connection", name: str) -> dict[str, str]:
    """Return the outputs of one stack; none if it does not exist. Raises `CloudNotRunning` as `read_stacks` does."""
    stacks = _stacks(connection.client("cloudformation"), (name,))
    return {key: value for stack in stacks for key, value in _list_outputs(stack).items()}


def _list_outputs(stack: "StackTypeDef") -> dict[str, str]:
    return {output["OutputKey"]: output["OutputValue"] for output in stack.get("Outputs", [])}


def _stacks(cloudformation: "CloudFormationClient", names: Sequence[str]) -> "Iterator[StackTypeDef]":
    """Yield the descriptions of those of the named stacks that exist."""
    try:
        for name in names:
            yield from _describe(cloudformation, name)
    except EndpointConnectionError as error:
        raise CloudNotRunning(
            f"no cloud responds at {cloudformation.meta.endpoint_url}: start one with `edgetrain up`"
        ) from error


def _describe(cloudformation: "CloudFormationClient", name: str) -> "list[StackTypeDef]":
    try:
        return cloudformation.describe_stacks(StackName=name)["Stacks"]
    except ClientError as error:
        # CloudFormation reports a stack that does not exist as a ValidationError.
        if code_of(error) != "ValidationError":
            raise
        return []
