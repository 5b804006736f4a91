"""The resources that outlive all others: data, runs, models and the state table.

They are retained even if their stack is deleted, and what is deleted in them by mistake can be recovered (ADR 69).

DataBucket has the clients' examples and the test sets. RunsBucket has the records, updates and models of each round,
and refuses to overwrite them. ModelsBucket has training programs and published versions. The state table, whose id is
`LedgerTable`, has the small rows that change, such as the status of runs.
"""

from dataclasses import dataclass
from typing import Any, Final

from aws_cdk import Duration, RemovalPolicy, Stack
from aws_cdk import aws_dynamodb as dynamodb
from aws_cdk import aws_iam as iam
from aws_cdk import aws_kms as kms
from aws_cdk import aws_s3 as s3
from constructs import Construct

from edgetrain import keys, limits
from edgetrain.aws.key_patterns import NOISE_SEEDS
from edgetrain.deployment.constructs.nag import acknowledge
from edgetrain.errors import UsageError

#: The attribute with the expiry time of temporary rows, such as enrolment codes and used tokens.
TTL_ATTRIBUTE: Final = "expires_at"
#: Incomplete multipart uploads cost money until they are aborted. The parts of updates that clients have stored as
#: separate objects below `uploads/` expire after the same time.
ABANDONED_UPLOAD: Final = Duration.days(1)
#: RunsBucket's rounds are read during a run, and afterwards only if somebody recomputes them.
COLD_AFTER: Final = Duration.days(30)
#: Lifetime of images that were sent for detection. Their senders can refer to them during this time.
INCOMING_LIFETIME: Final = Duration.days(1)
#: Lifetime of training jobs' output. The resulting models are stored as versions.
JOB_OUTPUT_LIFETIME: Final = Duration.days(30)
#: RunsBucket keeps non-current versions at least this long. Its objects are write-once, so such a version was usually
#: replaced or deleted by an administrator, and a round's seal may still refer to it.
MIN_RUNS_RECOVERY_DAYS: Final = 90

#: The path of the only role with access to the secrets of private runs (edgetrain/deployment/constructs/noise_role.py).
NOISE_ROLE_PATH: Final = "/edgetrain-noise/"

#: The web app downloads models by presigned URLs, from an origin that is created after this stack.
#: All origins are allowed: the URL is the authorisation, it is only given to signed-in users,
#: and CORS adds nothing to it (no cookies; without the URL the answer is 403).
DOWNLOAD_CORS_RULE: Final[dict[str, Any]] = {
    "allowed_methods": [s3.HttpMethods.GET, s3.HttpMethods.HEAD],
    "allowed_origins": ["*"],
    "allowed_headers": ["*"],
    "exposed_headers": ["ETag", "Content-Length", "Content-Range", "x-amz-checksum-sha256"],
    "max_age": int(Duration.hours(1).to_seconds()),
}

#: Browsers that train upload their updates by presigned URLs as well.
UPLOAD_CORS_RULE: Final = {
    **DOWNLOAD_CORS_RULE,
    "allowed_methods": [*DOWNLOAD_CORS_RULE["allowed_methods"], s3.HttpMethods.PUT],
}

#: Why the buckets are exempt from the cdk-nag rule that demands access logs.
NO_ACCESS_LOGS_REASON: Final = (
    "the bucket is private, and only this application's roles and administrators write to it. S3 access logs would "
    "need a fourth bucket that grows forever. If you need an audit trail, enable CloudTrail's data events for the "
    "account."
)


@dataclass(frozen=True, kw_only=True)
class Storage:
    """References to the buckets and the state table, for the stacks that use them."""

    data: s3.IBucket
    runs: s3.IBucket
    models: s3.IBucket
    state_table: dynamodb.ITable
    #: The customer-managed key, if the application was deployed with one.
    #: It encrypts everything that contains data or logs.
    key: kms.IKey | None = None

    def outputs(self) -> dict[str, str]:
        """Return the stack outputs by which commands find the buckets and the state table."""
        return {
            "DataBucket": self.data.bucket_name,
            "RunsBucket": self.runs.bucket_name,
            "ModelsBucket": self.models.bucket_name,
            "LedgerTable": self.state_table.table_name,
        }


class StorageResources(Construct):
    """DataBucket, RunsBucket, ModelsBucket and LedgerTable, encrypted with `key` if there is one.

    If an existing bucket is given as `data`, it is used as it is, and no DataBucket is created.

    The buckets keep deleted and replaced objects for `recovery_days`. With 0, only RunsBucket does.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        key: kms.IKey | None = None,
        data: s3.IBucket | None = None,
        recovery_days: int | None = None,
    ) -> None:
        recovery_days = resolve_recovery_days(recovery_days)
        super().__init__(scope, construct_id)
        self._key = key
        data = data or create_private_bucket(
            self,
            "DataBucket",
            key=self._key,
            recovery_days=recovery_days,
            rules=(build_temporary_rule(keys.INCOMING_PREFIX, INCOMING_LIFETIME, "IncomingPictures"),),
        )
        runs = self._create_runs_bucket(max(recovery_days, MIN_RUNS_RECOVERY_DAYS))
        models = create_private_bucket(
            self,
            "ModelsBucket",
            key=self._key,
            recovery_days=recovery_days,
            rules=(build_temporary_rule(keys.JOBS_PREFIX, JOB_OUTPUT_LIFETIME, "TrainingJobs"),),
        )
        models.add_cors_rule(**DOWNLOAD_CORS_RULE)
        state_table = dynamodb.Table(
            self,
            "LedgerTable",
            partition_key=dynamodb.Attribute(name="PK", type=dynamodb.AttributeType.STRING),
            sort_key=dynamodb.Attribute(name="SK", type=dynamodb.AttributeType.STRING),
            billing_mode=dynamodb.BillingMode.PAY_PER_REQUEST,
            encryption=dynamodb.TableEncryption.CUSTOMER_MANAGED if self._key else None,
            encryption_key=self._key,
            point_in_time_recovery_specification=dynamodb.PointInTimeRecoverySpecification(
                point_in_time_recovery_enabled=True
            ),
            deletion_protection=True,
            time_to_live_attribute=TTL_ATTRIBUTE,
            removal_policy=RemovalPolicy.RETAIN,
        )
        self.storage = Storage(data=data, runs=runs, models=models, state_table=state_table, key=key)

    def _create_runs_bucket(self, recovery_days: int) -> s3.Bucket:
        """Create a versioned write-once bucket.

        Life cycle: S3 selects objects by prefix, tag or size, and a round's intermediate results (updates,
        partial sums) are below `runs/<run>/rounds/<round>/`, where no prefix distinguishes them from its records.
        Unless they are set to expire (`edgetrain.deployment.constructs.update_expiry`) they stay,
        so that published rounds can be recomputed. But they become cheaper:
        after `COLD_AFTER` they move to Intelligent-Tiering, in which S3 moves objects to colder tiers after 30 days
        without access, and back when they are read.
        """
        bucket = create_private_bucket(
            self,
            "RunsBucket",
            key=self._key,
            recovery_days=recovery_days,
            rules=(
                s3.LifecycleRule(
                    id="ColdRuns",
                    prefix="runs/",
                    transitions=[
                        s3.Transition(storage_class=s3.StorageClass.INTELLIGENT_TIERING, transition_after=COLD_AFTER)
                    ],
                ),
                build_temporary_rule(keys.UPLOADS_PREFIX, ABANDONED_UPLOAD, "AbandonedParts"),
                # WatchFleet deletes these much earlier, unless it is switched off.
                build_temporary_rule(keys.PREDICTIONS_PREFIX, ABANDONED_UPLOAD, "AbandonedFiles"),
            ),
        )
        bucket.add_cors_rule(**UPLOAD_CORS_RULE)
        bucket.add_to_resource_policy(deny_overwrites(bucket))
        bucket.add_to_resource_policy(deny_seed_access(bucket))
        return bucket


def resolve_recovery_days(days: int | None) -> int:
    """Return `days`, or the default for None. Raise `UsageError` unless it is a whole number from 0 to the limit."""
    if days is None:
        return limits.DEFAULT_RECOVERY_DAYS
    if not (type(days) is int and 0 <= days <= limits.MAX_RECOVERY_DAYS):
        raise UsageError(f"recovery_days is {days!r}: expected a whole number from 0 to {limits.MAX_RECOVERY_DAYS}")
    return days


def build_temporary_rule(prefix: str, lifetime: Duration, name: str | None = None) -> s3.LifecycleRule:
    """Return the lifecycle rule by which the objects below `prefix` expire, without a time for recovery."""
    # With versioning, expiry only makes an object non-current. A day is the least that S3 allows for the second step.
    return s3.LifecycleRule(id=name, prefix=prefix, expiration=lifetime, noncurrent_version_expiration=Duration.days(1))


def create_private_bucket(
    scope: Construct,
    construct_id: str,
    *,
    key: kms.IKey | None,
    recovery_days: int,
    rules: tuple[s3.LifecycleRule, ...] = (),
) -> s3.Bucket:
    """Create a bucket with the common settings: private, encrypted, TLS only, retained.

    It keeps deleted and replaced objects for `recovery_days`, as non-current versions.
    """
    abandoned = s3.LifecycleRule(id="AbandonedUploads", abort_incomplete_multipart_upload_after=ABANDONED_UPLOAD)
    # A bucket needs this rule without recovery, too: it may have had versioning, which S3 can only suspend.
    noncurrent = s3.LifecycleRule(
        id="NoncurrentVersions",
        noncurrent_version_expiration=Duration.days(max(recovery_days, 1)),
        expired_object_delete_marker=True,
    )
    bucket = s3.Bucket(
        scope,
        construct_id,
        block_public_access=s3.BlockPublicAccess.BLOCK_ALL,
        encryption=s3.BucketEncryption.KMS if key else s3.BucketEncryption.S3_MANAGED,
        encryption_key=key,
        # With a bucket key, S3 does not call KMS for every object, which would cost a request each time.
        bucket_key_enabled=True if key else None,
        enforce_ssl=True,
        minimum_tls_version=1.2,
        object_ownership=s3.ObjectOwnership.BUCKET_OWNER_ENFORCED,
        versioned=recovery_days > 0,
        lifecycle_rules=[abandoned, *rules, noncurrent],
        removal_policy=RemovalPolicy.RETAIN,
    )
    acknowledge(bucket, {"AwsSolutions-S1": NO_ACCESS_LOGS_REASON})
    return bucket


def deny_overwrites(bucket: s3.IBucket, pattern: str = "*") -> iam.PolicyStatement:
    """Return a policy statement that makes the objects of `pattern` write-once: a put needs `If-None-Match`.

    The parts of a multipart upload do not have the header: they create no object (`s3:ObjectCreationOperation` is
    false for them), and the request that completes the upload has it. A copy creates an object and needs it, too.
    See "Enforce conditional writes on Amazon S3 buckets" in the S3 user guide.
    """
    return iam.PolicyStatement(
        sid="WriteOnce",
        effect=iam.Effect.DENY,
        principals=[iam.AnyPrincipal()],
        actions=["s3:PutObject"],
        resources=[bucket.arn_for_objects(pattern)],
        # The `Null` condition matches a request that lacks the header.
        conditions={"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}},
    )


def deny_seed_access(bucket: s3.Bucket) -> iam.PolicyStatement:
    """Return a policy statement that denies the seeds of private runs to every principal except the noise role.

    Anyone with a run's seed could compute its noise, and subtract it. The role belongs to another stack, which is
    deployed later, so it is identified by its path.
    """
    stack = Stack.of(bucket)
    role = stack.format_arn(service="iam", region="", resource="role", resource_name=f"{NOISE_ROLE_PATH.strip('/')}/*")
    return iam.PolicyStatement(
        sid="HiddenSeeds",
        effect=iam.Effect.DENY,
        principals=[iam.AnyPrincipal()],
        actions=["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject"],
        resources=[bucket.arn_for_objects(NOISE_SEEDS)],
        conditions={"ArnNotLike": {"aws:PrincipalArn": role}},
    )
