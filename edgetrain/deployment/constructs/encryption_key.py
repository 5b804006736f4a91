"""The customer-managed KMS key of `-c encryption=kms`, and the grants that its users need.

The key is rotated yearly, and is kept when the stack is deleted. CloudWatch Logs and DynamoDB are admitted in the key's
own policy. Access through S3 is granted to each role, together with its access to a bucket.
"""

from typing import Final

from aws_cdk import RemovalPolicy, Resource, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from aws_cdk import aws_s3 as s3
from constructs import Construct

#: The KMS permissions of a service that encrypts on behalf of its callers.
ENCRYPTION_ACTIONS: Final = ("kms:Encrypt", "kms:Decrypt", "kms:ReEncrypt*", "kms:GenerateDataKey*", "kms:DescribeKey")


class EncryptionKey(Construct):
    """The key and its users: CloudWatch Logs for log groups, and DynamoDB for everybody who may use the table.

    Roles that read or write objects get individual grants for the key (`build_key_statements`),
    which are limited to requests through S3 for their buckets.
    """

    def __init__(self, scope: Construct, construct_id: str) -> None:
        super().__init__(scope, construct_id)
        self.key = kms.Key(
            self,
            "Key",
            description="Edgetrain: data, runs, models, state table and logs",
            enable_key_rotation=True,
            removal_policy=RemovalPolicy.RETAIN,
        )
        grant_key_to_services(self.key, Stack.of(self))


def grant_key_to_services(key: kms.IKey, stack: Stack) -> bool:
    """Let CloudWatch Logs and DynamoDB use a key for a stack.

    Return False for an imported key, whose policy cannot be changed.
    """
    statements = (
        iam.PolicyStatement(
            sid="LogGroups",
            principals=[iam.ServicePrincipal(f"logs.{stack.region}.amazonaws.com")],
            actions=list(ENCRYPTION_ACTIONS),
            # In a key's own policy, `*` means this key.
            resources=["*"],
            conditions={
                "ArnLike": {"kms:EncryptionContext:aws:logs:arn": stack.format_arn(service="logs", resource="*")}
            },
        ),
        iam.PolicyStatement(
            # The conditions narrow "any principal" to this account's requests through DynamoDB.
            sid="ThroughDynamoDB",
            principals=[iam.AnyPrincipal()],
            # DynamoDB creates grants for its work in the background.
            actions=[*ENCRYPTION_ACTIONS, "kms:CreateGrant"],
            resources=["*"],
            conditions={
                "StringEquals": {
                    "kms:CallerAccount": stack.account,
                    "kms:ViaService": f"dynamodb.{stack.region}.amazonaws.com",
                }
            },
        ),
    )
    return all(key.add_to_resource_policy(statement).statement_added for statement in statements)


def ensure_grantable_key(scope: Construct, bucket: s3.IBucket) -> s3.IBucket:
    """Return `bucket`, or a reference to it with a key ARN that `build_key_statements` can grant.

    The CDK may not know an imported bucket's key, or only its alias, which IAM does not accept as a resource.
    The reference then has a wildcard for all keys of this account,
    and the conditions of the grant limit it to this bucket's objects.
    """
    key = bucket.encryption_key
    # Without a key object, only a bucket that this application has created is known to have no key.
    is_key_known = Resource.is_owned_resource(bucket) if key is None else ":alias/" not in key.key_arn
    if is_key_known:
        return bucket
    any_key = Stack.of(scope).format_arn(service="kms", resource="key", resource_name="*")
    # The ids are fixed, so one scope can have only one such reference.
    return s3.Bucket.from_bucket_attributes(
        scope,
        "DataWithKey",
        bucket_arn=bucket.bucket_arn,
        bucket_name=bucket.bucket_name,
        encryption_key=kms.Key.from_key_arn(scope, "AnyKey", any_key),
    )


def build_key_statements(bucket: s3.IBucket, *, reads: bool, writes: bool) -> list[iam.PolicyStatement]:
    """Return the grants on a bucket's KMS key that reading and writing its objects need; none if it has no key.

    They are limited to requests through S3 for this bucket. The encryption context is the bucket's ARN if S3 uses a
    bucket key, its cached key for the whole bucket. A request that names the KMS key, as SageMaker's do, might not use
    the bucket key, and then the context is the object's ARN. So both are allowed.
    """
    if bucket.encryption_key is None or not (reads or writes):
        return []
    actions = []
    if reads:
        actions.append("kms:Decrypt")
    if writes:
        actions.append("kms:GenerateDataKey")
    return [
        iam.PolicyStatement(
            actions=actions,
            resources=[bucket.encryption_key.key_arn],
            conditions={
                "StringEquals": {"kms:ViaService": f"s3.{Stack.of(bucket).region}.amazonaws.com"},
                "StringLike": {
                    "kms:EncryptionContext:aws:s3:arn": [bucket.bucket_arn, bucket.arn_for_objects("*")],
                },
            },
        )
    ]


def allow_output_encryption(key: kms.IKey) -> iam.PolicyStatement:
    """Return the further grant that SageMaker requires of a job's role if `key` encrypts the job's output."""
    return iam.PolicyStatement(actions=["kms:Encrypt"], resources=[key.key_arn])
