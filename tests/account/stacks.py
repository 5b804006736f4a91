"""Deploy the stacks of a session with the CDK's command line. `edgetrain.sdk.removal` deletes them."""

import subprocess

from edgetrain.deployment.naming import PREFIX_VARIABLE
from edgetrain.deployment.node import node_environment
from edgetrain.sdk.connection import Connection
from tests.session_cloud import PROJECT

#: The stack that the tests need. Its dependencies are deployed with it.
WANTED = "EdgetrainFederated"


def deploy(connection: Connection, prefix: str) -> None:
    """Deploy the stacks for the tests with this prefix, as a user would.

    Raises:
        subprocess.CalledProcessError: the deployment failed; `remove` deletes its remains.
    """
    cdk = str(PROJECT / "node_modules" / ".bin" / "cdk")
    words = ["deploy", prefix + WANTED, "--require-approval", "never", "--output", str(PROJECT / "build" / "account")]
    # An embedded cloud runs functions on this machine.
    target = {"EDGETRAIN_TARGET": "host"} if connection.endpoint else {}
    environment = {**node_environment(), **target, PREFIX_VARIABLE: prefix, "CI": "true"}
    subprocess.run([cdk, *words], cwd=PROJECT, env=environment, check=True)
