"""Deploy the stacks of a session with the CDK's command line. `edgetrain.cloud.removal` deletes them."""

import subprocess
from collections.abc import Mapping

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import MAIN_STACK
from edgetrain.common.application.node import node_environment
from edgetrain.deployment.naming import PREFIX_VARIABLE
from tests.helpers.project import ROOT

#: The stack of the comparison on arm64. Its dependencies are deployed with it.
ON_ARM = "EdgetrainFederated"
#: Two endpoints with one request each, so that they fit beside another deployment more often.
SMALL = {"serve": "objects", "serverless_concurrency": "1"}


def arm_prefix(prefix: str) -> str:
    """Return the prefix of a session's second deployment, on arm64: `Test0123abcd` -> `Tarm0123abcd`."""
    return prefix.replace("Test", "Tarm", 1)


def deploy(connection: Connection, prefix: str, *, with_site: bool, with_endpoints: bool) -> None:
    """Deploy the stacks for the tests twice, as a user would: with this prefix on x86-64,
    and with `arm_prefix` on arm64.

    Raises:
        subprocess.CalledProcessError: the deployment failed; `remove` deletes its remains.
    """
    context = (SMALL if with_endpoints else {"endpoints": "no"}) | ({} if with_site else {"mask_keeper": "none"})
    for one, stack, settings in (
        (prefix, MAIN_STACK, context | {"architecture": "x86_64"}),
        (arm_prefix(prefix), ON_ARM, {"architecture": "arm64"}),
    ):
        cdk_deploy(connection, one, stack, {"site": "none", **settings})


def cdk_deploy(connection: Connection, prefix: str, stack: str, context: Mapping[str, str]) -> None:
    """Deploy a stack with its dependencies. Raises `subprocess.CalledProcessError`."""
    cdk = str(ROOT / "node_modules" / ".bin" / "cdk")
    # An embedded cloud finds images only in the CDK's usual folder.
    output = ROOT / "cdk.out" if connection.endpoint else ROOT / "build" / "account"
    words = ["deploy", prefix + stack, "--require-approval", "never", "--output", str(output)]
    for name, value in context.items():
        if name != "architecture" or not connection.endpoint:  # an embedded cloud runs functions on this machine
            words += ["-c", f"{name}={value}"]
    target = {"EDGETRAIN_TARGET": "host"} if connection.endpoint else {}
    environment = {**environment_of(connection), **target, PREFIX_VARIABLE: prefix, "CI": "true"}
    subprocess.run([cdk, *words], cwd=ROOT, env=environment, check=True)


def environment_of(connection: Connection) -> dict[str, str]:
    """Return the environment of a command for this account.

    A connection's own credentials replace those of the user's settings.
    """
    replaced = ("AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SESSION_TOKEN") if connection.access_key else ()
    return {
        name: value for name, value in node_environment().items() if name not in replaced
    } | connection.environment()
