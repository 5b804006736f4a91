"""Isolation within a site: each function's grants on the site's bucket, and a network that reaches only S3.

The function that trains (`TRAIN`) reads the owner's data, but has no route to the internet. The courier (`COURIER`)
talks to the operator, but cannot read the data. They exchange files through the bucket: the courier writes to the inbox
and reads the outbox, and the function that trains does the reverse.

A *site* is a data owner's own AWS account that takes part in an operator's runs. In `Objects`, `reads` includes
listing, and `writes_parts` allows multipart uploads. The store deletes an object by listing and deleting its S3
versions, so those two grants come in pairs. `CONTROL` is only listed, because its switches are the names of its keys.
"""

from collections.abc import Sequence
from typing import Final

from aws_cdk import Duration, RemovalPolicy
from aws_cdk import aws_ec2 as ec2
from aws_cdk import aws_iam as iam
from aws_cdk import aws_s3 as s3
from constructs import Construct

from edgetrain import keys, limits
from edgetrain.aws.grants import Objects
from edgetrain.clients.shared import layout
from edgetrain.contracts import SitePolicy
from edgetrain.deployment.constructs.nag import acknowledge
from edgetrain.deployment.constructs.network import Network
from edgetrain.deployment.constructs.storage import build_temporary_rule, create_private_bucket, deny_overwrites

# Patterns for the folders of the site's bucket, which `layout` describes. `IDENTITY` has the site's keys, `CONTROL` the
# owner's switches, such as a pause, and `NOTES` texts that may quote the data, so the courier cannot read them.
IDENTITY, CONTROL, INBOX, OUTBOX, AUDIT, NOTES, WAKES = (
    f"{prefix}*"
    for prefix in (
        layout.IDENTITY,
        layout.CONTROL,
        layout.INBOX,
        layout.OUTBOX,
        layout.AUDIT,
        layout.NOTES,
        layout.WAKES,
    )
)
# The pieces of a large download that have arrived so far.
PARTS: Final = f"{layout.PARTS}*"
# The grants of the function that the operator invokes. It has access only to the records of wake-ups.
WAKE: Final = Objects(reads=(WAKES,), writes=(WAKES,))
COURIER: Final = Objects(
    reads=(IDENTITY, INBOX, OUTBOX, AUDIT),
    writes=(IDENTITY, INBOX, AUDIT),
    writes_parts=(INBOX,),
    lists=(CONTROL,),
    lists_versions=(IDENTITY, PARTS),
    deletes_versions=(IDENTITY, PARTS),
)
# What the site keeps from one round to the next, for example for a strategy. The courier has no access to it.
STATES: Final = f"{keys.STATES_PREFIX}*"
TRAIN: Final = Objects(
    reads=(INBOX, OUTBOX, STATES),
    writes=(OUTBOX, NOTES, STATES),
    lists=(CONTROL,),
    lists_versions=(STATES,),
    deletes_versions=(STATES,),
)
TEMPORARY_LIFETIME: Final = Duration.days(limits.SITE_WORK_DAYS)
NO_FLOW_LOGS_REASON: Final = (
    "the VPC has no gateway besides its endpoint for S3, and flow logs would not show the buckets that are used"
)


def create_site_bucket(scope: Construct, recovery_days: int) -> s3.Bucket:
    """Create the site's bucket, whose audit log cannot be replaced or deleted, even after the stack is gone."""
    rules = tuple(build_temporary_rule(prefix, TEMPORARY_LIFETIME) for prefix in layout.TEMPORARY)
    # Without a KMS key, the bucket is encrypted with S3's own keys.
    bucket = create_private_bucket(scope, "Bucket", key=None, recovery_days=recovery_days, rules=rules)
    bucket.add_to_resource_policy(deny_overwrites(bucket, AUDIT))
    bucket.add_to_resource_policy(
        _deny_everyone("KeptAudit", ["s3:DeleteObject", "s3:DeleteObjectVersion"], bucket.arn_for_objects(AUDIT))
    )
    assert bucket.policy is not None  # noqa: S101 (it has the statements above)
    # The policy is retained like the bucket, whose audit log would otherwise lose its protection.
    bucket.policy.apply_removal_policy(RemovalPolicy.RETAIN)
    return bucket


def restrict_keys_to_courier(bucket: s3.Bucket, courier: iam.IRole) -> None:
    """Deny the site's private keys to every principal except SiteCourier's role, including administrators."""
    files = map(bucket.arn_for_objects, (layout.KEY_FILE, layout.PEER_KEY_FILE))
    statement = _deny_everyone("HiddenKey", ["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject"], *files)
    statement.add_condition("ArnNotEquals", {"aws:PrincipalArn": courier.role_arn})
    bucket.add_to_resource_policy(statement)


def build_data_grants(scope: Construct, policy: SitePolicy) -> list[tuple[s3.IBucket, Objects]]:
    """Return each bucket that has data of the policy's tasks, with read access to those data.

    A location without a final slash may be a folder or a single object, so both are granted.
    """
    by_bucket: dict[str, set[str]] = {}
    # `in_s3` is None for a task whose data are not in S3.
    for bucket, prefix in filter(None, (task.in_s3 for task in policy.tasks.values())):
        is_folder = not prefix or prefix.endswith("/")
        by_bucket.setdefault(bucket, set()).update([f"{prefix}*"] if is_folder else [prefix, f"{prefix}/*"])
    return [
        (s3.Bucket.from_bucket_name(scope, f"Data{number}", name), Objects(reads=tuple(sorted(patterns))))
        for number, (name, patterns) in enumerate(sorted(by_bucket.items()))
    ]


def create_isolated_network(scope: Construct, own: s3.IBucket, data: Sequence[s3.IBucket]) -> Network:
    """Create a VPC that reaches only S3: the site's bucket `own`, and the `data` buckets for reading."""
    vpc = ec2.Vpc(
        scope,
        "Network",
        max_azs=2,
        subnet_configuration=[ec2.SubnetConfiguration(name="Closed", subnet_type=ec2.SubnetType.PRIVATE_ISOLATED)],
        restrict_default_security_group=False,  # nothing is in that group, and the restriction would add a function
    )
    # This cdk-nag rule asks for flow logs.
    acknowledge(vpc, {"AwsSolutions-VPC7": NO_FLOW_LOGS_REASON})
    endpoint = vpc.add_gateway_endpoint("S3", service=ec2.GatewayVpcEndpointAwsService.S3)
    for actions, buckets in (
        (["s3:GetObject", "s3:ListBucket"], [own, *data]),
        (["s3:PutObject", "s3:ListBucketVersions", "s3:DeleteObjectVersion"], [own]),
    ):
        resources = [arn for bucket in buckets for arn in (bucket.bucket_arn, bucket.arn_for_objects("*"))]
        endpoint.add_to_policy(
            iam.PolicyStatement(principals=[iam.AnyPrincipal()], actions=actions, resources=resources)
        )
    group = ec2.SecurityGroup(scope, "Functions", vpc=vpc, description="Edgetrain: the function that trains")
    return Network(vpc, ec2.SubnetSelection(subnet_type=ec2.SubnetType.PRIVATE_ISOLATED), group)


def _deny_everyone(name: str, actions: list[str], *resources: str) -> iam.PolicyStatement:
    """Return a policy statement that denies these actions on these resources to every principal."""
    return iam.PolicyStatement(
        sid=name, effect=iam.Effect.DENY, principals=[iam.AnyPrincipal()], actions=actions, resources=[*resources]
    )
