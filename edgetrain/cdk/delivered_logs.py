"""Log groups to which services write by CloudWatch's log delivery: state machines, and the API's access log.

CloudWatch lists each such group in one resource policy per region, which has room for some thirty groups and keeps deleted ones. Frequent
deployments would fill it, and then no state machine with a log could be created. All groups below `/aws/vendedlogs/` share one entry.
"""

from typing import Final

from aws_cdk import Aws, Fn, RemovalPolicy
from aws_cdk import aws_kms as kms
from aws_cdk import aws_logs as logs
from constructs import Construct

from edgetrain.cdk.least_privilege_function import LOGS_FOR
from edgetrain.cdk.physical_names import life_of_stack

SHARED: Final = "/aws/vendedlogs"


def delivered_logs(scope: Construct, construct_id: str, *, service: str, key: kms.IKey | None) -> logs.LogGroup:
    """Create a log group below `/aws/vendedlogs/<service>/`. It is encrypted with `key`, or with AWS's key if that is None."""
    return logs.LogGroup(
        scope,
        construct_id,
        log_group_name=Fn.join("/", [SHARED, service, Fn.join("-", [Aws.STACK_NAME, life_of_stack()])]),
        retention=LOGS_FOR,
        removal_policy=RemovalPolicy.DESTROY,
        encryption_key=key,
    )
