"""Give a synthesis under `cdk deploy` the deployed settings that it omits (docs/adr/0011).

They are read from the stacks, with the credentials in the environment. If that is impossible, the synthesis still
succeeds, but CloudFormation refuses its templates, because their defaults could weaken a deployment.
"""

import os
import sys
from collections.abc import Sequence
from typing import Final

from aws_cdk import App, CfnParameter, CfnRule, CfnRuleAssertion, Fn, Stack
from constructs import Node

from edgetrain.deployment.naming import DEPLOYING_VARIABLE
from edgetrain.errors import EdgetrainError, UsageError
from edgetrain.migrations.deployment.settings import explain_retired
from stacks.settings import REGION_VARIABLE, read_project_context
from stacks.site import ACCOUNT_VARIABLE

#: A variable that only the CDK's command line sets. Other programs name an account without having its credentials.
CLI_VARIABLE: Final = "CDK_CLI_VERSION"


def keep_last_settings(node: Node, prefix: str) -> list[str]:
    """Add the deployed settings to the context of an empty application, unless `-c` or cdk.json has them.

    Returns:
        The protective settings that are neither given nor known, for `refuse_deployment`.
    """
    if DEPLOYING_VARIABLE in os.environ:
        return []
    # These are imported late, because Edgetrain's commands pass all settings, and need no boto3 here.
    from botocore.exceptions import BotoCoreError, ClientError

    from edgetrain.cloud.deployed_settings import PROTECTIVE, choose_kept, format_settings

    given = read_project_context() | node.get_all_context()  # a null in cdk.json does not reach the context
    try:
        last = _read_last_settings(prefix)
    except (BotoCoreError, ClientError, EdgetrainError) as error:
        unknown = list(choose_kept(dict.fromkeys(PROTECTIVE, ""), given))
        outcome = _describe_refusal(unknown) if unknown else "So only those of -c and cdk.json apply."
        _say(f"the deployed settings cannot be read: {str(error).rstrip('.')}. {outcome}")
        return unknown
    if (retired := explain_retired(last)) is not None:
        _say(retired)
    kept = choose_kept(last, given)
    for name, value in kept.items():
        node.set_context(name, value)
    if kept:
        _say(f"the deployed settings stay: {format_settings(kept)}. `-c NAME=` restores a default.")
    return []


def _read_last_settings(prefix: str) -> dict[str, str]:
    """Return the settings in the account and region of the CDK's command line.

    Raises:
        UsageError: it has no credentials, or others than the environment.
        BotoCoreError, ClientError: AWS does not answer, or refuses.
    """
    from edgetrain.cloud.clouds import endpoint_of_environment
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.deployed_settings import read_settings

    account = os.environ.get(ACCOUNT_VARIABLE)
    if not account or CLI_VARIABLE not in os.environ:
        raise UsageError("this synthesis has no credentials")
    connection = Connection(endpoint=endpoint_of_environment(), region=os.environ.get(REGION_VARIABLE))
    # The CDK does not pass its option `--profile` on.
    if connection.account != account:
        raise UsageError(f"the CDK uses account {account}, and the environment account {connection.account}")
    return read_settings(connection, prefix)


def refuse_deployment(app: App, unknown: Sequence[str]) -> None:
    """Add a rule to each stack with which CloudFormation refuses it before any change, and names these settings."""
    names = " ".join(unknown)
    for stack in map(Stack.of, app.node.children):
        # Rules test parameters. This one allows only a value that fails the test.
        parameter = CfnParameter(stack, "UnknownSettings", default=names, allowed_values=[names])
        assertion = CfnRuleAssertion(
            assert_=Fn.condition_equals(parameter.value_as_string, "none"),
            assert_description=f"The synthesis could not read the deployed settings. {_describe_refusal(unknown)}",
        )
        CfnRule(stack, "SettingsAreKnown", assertions=[assertion])


def _describe_refusal(unknown: Sequence[str]) -> str:
    return (
        "So these templates cannot be deployed. Use credentials that allow cloudformation:GetTemplate, with "
        f"AWS_PROFILE in place of --profile; or give each of {', '.join(unknown)}, as -c NAME= for a default."
    )


def _say(line: str) -> None:
    sys.stderr.write(f"edgetrain: {line}\n")
