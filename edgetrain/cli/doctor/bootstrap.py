"""Check whether an account is *bootstrapped*: whether it has the bucket and the roles with which the CDK deploys.

The CDK reads only one SSM parameter, whose name has the *qualifier*. Which stack or template has made it does not
matter, so this check does the same.

`edgetrain deploy` bootstraps an empty account by itself. It must not overwrite what an organisation has set up in its
own way, so most of this module tells these two cases apart.

Each `Finding` is a line of `edgetrain doctor`: a *topic*, what was found, and for a failure or a warning what to do.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import ClientError

from edgetrain.cloud.findings import Finding, fail, ok, warn
from edgetrain.common.application.places import application_dir
from edgetrain.errors import UsageError
from edgetrain.storage.failures import code_of, message_of
from localcloud.errors import SynthesisFailed
from localcloud.synthesis import read_project

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

#: `edgetrain deploy` answers a failure of this topic with `cdk bootstrap`.
#: So only an account without any bootstrap fails with it.
TOPIC: Final = "bootstrap"
#: The topic of all other failures, which `edgetrain deploy` leaves to the user.
OWN_TOPIC: Final = "own bootstrap"
BOUNDARY_TOPIC: Final = "permissions boundary"
QUALIFIER_KEY: Final = "@aws-cdk/core:bootstrapQualifier"
BOUNDARY_KEY: Final = "@aws-cdk/core:permissionsBoundary"
#: The CDK's defaults.
QUALIFIER = "hnb659fds"
TOOLKIT = "CDKToolkit"
PARAMETERS: Final = "/cdk-bootstrap"
#: The version that the templates require.
MIN_VERSION: Final = 6
#: A stack whose creation has failed or not begun has nothing to overwrite.
NEVER_CREATED: Final = frozenset({"ROLLBACK_COMPLETE", "REVIEW_IN_PROGRESS"})
LEFT_ALONE: Final = "`edgetrain deploy` leaves that to you"


@dataclass(frozen=True, kw_only=True)
class Expected:
    """The bootstrap that the CDK's settings name."""

    qualifier: str = QUALIFIER
    stack: str = TOOLKIT
    #: The name or the ARN of the policy that the application's roles get as their boundary.
    boundary: str | None = None

    @property
    def parameter(self) -> str:
        return f"{PARAMETERS}/{self.qualifier}/version"


def check_bootstrap(connection: "Connection", qualifier: str | None) -> Iterator[Finding]:
    """Check the bootstrap that the CDK would use. A `qualifier` from the command line replaces that of its files."""
    try:
        expected = read_expected(qualifier)
    except (UsageError, SynthesisFailed) as error:
        yield fail(OWN_TOPIC, f"the CDK's settings cannot be read: {error}", "correct that, and try again")
        return
    try:
        # A custom template may store the version encrypted.
        answer = connection.client("ssm").get_parameter(Name=expected.parameter, WithDecryption=True)
    except ClientError as error:
        if code_of(error) != "ParameterNotFound":
            raise
        yield _explain_missing(connection, expected)
        return
    version = answer["Parameter"]["Value"].strip()
    if not version.isdecimal() or int(version) < MIN_VERSION:
        found = f"version {version}: expected {MIN_VERSION} or later in {expected.parameter}"
        yield fail(OWN_TOPIC, found, f"update it in the way it was made, such as by `cdk bootstrap`; {LEFT_ALONE}")
        return
    yield ok(TOPIC, f"version {version}" + ("" if expected.qualifier == QUALIFIER else f" of {expected.qualifier}"))
    yield from _check_boundary(connection, expected)


def read_expected(qualifier: str | None) -> Expected:
    """Read the application's cdk.json and cdk.context.json, and the user's ~/.cdk.json.

    Raises `UsageError` or `SynthesisFailed`.
    """
    # Only the settings are needed, and nothing is run. Naming the app keeps a cdk.json without one from being an error.
    project = read_project(application_dir(), app="app.py")
    boundary = project.context.get(BOUNDARY_KEY)
    boundary_policy = None
    if isinstance(boundary, dict):
        boundary_policy = boundary.get("arn") or boundary.get("name")
    return Expected(
        qualifier=str(qualifier or project.context.get(QUALIFIER_KEY) or QUALIFIER),
        stack=project.toolkit_stack or TOOLKIT,
        boundary=boundary_policy,
    )


def _explain_missing(connection: "Connection", expected: Expected) -> Finding:
    """Return the failure for an account without the parameter.

    It has `TOPIC`, which lets `edgetrain deploy` bootstrap the account, only if nothing hints at another bootstrap.
    """
    missing = f"{expected.parameter} does not exist"
    try:
        qualifiers = _list_qualifiers(connection)
        stacks = _list_bootstrap_stacks(connection, expected.stack)
    except ClientError as error:
        found = f"{missing}, and other bootstraps cannot be listed: {message_of(error) or code_of(error)}"
        return fail(OWN_TOPIC, found, f"ask the account's administrator, or run `cdk bootstrap`; {LEFT_ALONE}")
    if qualifiers:
        found = f"{missing}, but the account is bootstrapped with the qualifier {' and '.join(qualifiers)}"
        return fail(OWN_TOPIC, found, _advise_context(QUALIFIER_KEY, qualifiers[0]))
    if stacks:
        do = (
            "ask its owner for a version with this parameter, or give the stacks a synthesizer that fits, "
            "and use `npx cdk deploy`"
        )
        return fail(OWN_TOPIC, f"{missing}, but the stack {' and '.join(stacks)} is a bootstrap", do)
    if expected != Expected():
        found = f"{missing}, and the CDK's settings name a qualifier, a stack or a boundary of your own"
        return fail(OWN_TOPIC, found, f"bootstrap this account and region as your organisation does; {LEFT_ALONE}")
    do = "cdk bootstrap (once for each account and region), which `edgetrain deploy` runs for you"
    return fail(TOPIC, "this account and region are not bootstrapped for the CDK", do)


def _list_qualifiers(connection: "Connection") -> list[str]:
    pages = connection.client("ssm").get_paginator("get_parameters_by_path").paginate(Path=PARAMETERS, Recursive=True)
    names = (parameter["Name"] for page in pages for parameter in page["Parameters"])
    # The names are /cdk-bootstrap/QUALIFIER/version.
    return sorted(name.split("/")[2] for name in names if name.endswith("/version"))


def _list_bootstrap_stacks(connection: "Connection", name: str) -> list[str]:
    """Return the stack that `cdk bootstrap` would overwrite, and other bootstraps, such as those of StackSets."""

    def is_bootstrap(stack: Mapping[str, Any]) -> bool:
        if stack["StackStatus"] in NEVER_CREATED:
            return False
        if any(output["OutputKey"] == "BootstrapVersion" for output in stack.get("Outputs", ())):
            return True
        # The embedded cloud creates an incomplete stack of this name by itself, which `cdk bootstrap` may overwrite.
        return stack["StackName"] == name and not connection.is_local

    pages = connection.client("cloudformation").get_paginator("describe_stacks").paginate()
    return sorted(stack["StackName"] for page in pages for stack in page["Stacks"] if is_bootstrap(stack))


def _check_boundary(connection: "Connection", expected: Expected) -> Iterator[Finding]:
    """Warn if CloudFormation's role has a permissions boundary, and the application's roles would get none.

    A boundary usually forbids creating roles without it.
    """
    if expected.boundary is not None:
        yield ok(BOUNDARY_TOPIC, f"{expected.boundary} limits the application's roles")
        return
    # The CDK's name for the role with which CloudFormation creates the application's resources.
    name = f"cdk-{expected.qualifier}-cfn-exec-role-{connection.account}-{connection.resolve().region}"
    try:
        role = connection.client("iam").get_role(RoleName=name)["Role"]
    except ClientError as error:
        do = "ask the account's administrator whether new roles need one"
        yield warn(BOUNDARY_TOPIC, f"unknown, because the role {name} cannot be read: {code_of(error)}", do)
        return
    if arn := role.get("PermissionsBoundary", {}).get("PermissionsBoundaryArn"):
        policy = arn.partition(":policy/")[2]
        found = f"the bootstrap has the boundary {policy}, which may forbid creating roles without it"
        # The CDK looks a name up in the account itself, so a policy that AWS manages needs its ARN.
        setting = {"arn": arn} if ":aws:policy/" in arn else {"name": policy}
        yield warn(BOUNDARY_TOPIC, found, _advise_context(BOUNDARY_KEY, setting))


def _advise_context(key: str, value: Any) -> str:
    return f'add "{key}": {json.dumps(value)} to "context" in cdk.json or ~/.cdk.json'
