"""Create the log groups of state machines and of the API's access log, for the CDK constructs that define those.

These services write through CloudWatch's log delivery ("vended logs"). CloudWatch lists each such group in one resource
policy per region, which has room for some thirty groups and keeps deleted ones. Frequent deployments would fill it, and
then no state machine with a log could be created. All groups below `/aws/vendedlogs/` share one entry.
"""

from typing import Final

from aws_cdk import Aws, Fn, RemovalPolicy
from aws_cdk import aws_kms as kms
from aws_cdk import aws_logs as logs
from constructs import Construct

from edgetrain.deployment.constructs.least_privilege_function import LOG_RETENTION
from edgetrain.deployment.constructs.physical_names import get_short_stack_id

VENDED_LOGS_PREFIX: Final = "/aws/vendedlogs"


def create_vended_log_group(
    scope: Construct, construct_id: str, *, service: str, key: kms.IKey | None
) -> logs.LogGroup:
    """Create the log group `/aws/vendedlogs/<service>/<stack's name>-<start of the stack's id>`.

    `service` is any short name. It is all that distinguishes the groups of one stack, so a stack can use it only once.
    The id gives a recreated stack a new group. The group is encrypted with `key`, or with AWS's key if that is None.
    """
    return logs.LogGroup(
        scope,
        construct_id,
        log_group_name=Fn.join(
            "/", [VENDED_LOGS_PREFIX, service, Fn.join("-", [Aws.STACK_NAME, get_short_stack_id()])]
        ),
        retention=LOG_RETENTION,
        removal_policy=RemovalPolicy.DESTROY,
        encryption_key=key,
    )
