"""Determine whether a public construct is deployed to AWS or to the embedded cloud."""

import os
from typing import Final

from aws_cdk import Annotations
from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain.deployment.targets import TARGET_VARIABLE, Target, host_target, make_target

#: The key in the CDK's context that chooses `aws`, or `host` for the embedded cloud.
TARGET_KEY: Final = "edgetrain:target"


def resolve_target(construct: Construct, architecture: lambda_.Architecture | None) -> Target:
    """Return the deployment target that the context or the environment names; the default is `aws`.

    The embedded cloud (`host`) ignores `architecture`, because it runs every function on this machine's processor.
    """
    name = construct.node.try_get_context(TARGET_KEY) or os.environ.get(TARGET_VARIABLE) or "aws"
    wanted = None if architecture is None else architecture.name
    if name != "host":
        return make_target(name, wanted)
    host = host_target()
    if wanted not in (None, host.architecture):
        Annotations.of(construct).add_info(f"architecture is {wanted}: the embedded cloud uses {host.architecture}")
    return host
