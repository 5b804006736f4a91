"""The resources that outlive all others: data, runs, models and the state table.

They are retained even if their stack is deleted.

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

from edgetrain import keys
from edgetrain.common.key_patterns import NOISE_SEEDS
from edgetrain.deployment.constructs.nag import acknowledge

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
#: How long RunsBucket keeps non-current versions. Its objects are write-once, so such a version was usually replaced or
#: deleted by an administrator, and a round's seal may still refer to it.
NONCURRENT_LIFETIME: Final = Duration.days(90)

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

    With `recovery_days`, DataBucket and ModelsBucket have versioning,
    and keep deleted and replaced objects for this time.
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
        super().__init__(scope, construct_id)
        self._key = key
        data = data or create_private_bucket(
            self,
            "DataBucket",
            key=self._key,
            versioned=recovery_days is not None,
            rules=_build_rules("IncomingPictures", keys.INCOMING_PREFIX, INCOMING_LIFETIME, recovery_days),
        )
        runs = self._create_runs_bucket()
        models = create_private_bucket(
            self,
            "ModelsBucket",
            key=self._key,
            versioned=recovery_days is not None,
            rules=_build_rules("TrainingJobs", keys.JOBS_PREFIX, JOB_OUTPUT_LIFETIME, recovery_days),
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
            time_to_live_attribute=TTL_ATTRIBUTE,
            removal_policy=RemovalPolicy.RETAIN,
        )
        self.storage = Storage(data=data, runs=runs, models=models, state_table=state_table, key=key)

    def _create_runs_bucket(self) -> s3.Bucket:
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
            versioned=True,
            rules=(
                s3.LifecycleRule(
                    id="ColdRuns",
                    prefix="runs/",
                    transitions=[
                        s3.Transition(storage_class=s3.StorageClass.INTELLIGENT_TIERING, transition_after=COLD_AFTER)
                    ],
                ),
                s3.LifecycleRule(
                    id="AbandonedParts",
                    prefix=keys.UPLOADS_PREFIX,
                    expiration=ABANDONED_UPLOAD,
                    noncurrent_version_expiration=Duration.days(1),
                ),
                s3.LifecycleRule(
                    id="NoncurrentVersions",
                    noncurrent_version_expiration=NONCURRENT_LIFETIME,
                    expired_object_delete_marker=True,
                ),
            ),
        )
        bucket.add_cors_rule(**UPLOAD_CORS_RULE)
        bucket.add_to_resource_policy(deny_overwrites(bucket))
        bucket.add_to_resource_policy(deny_seed_access(bucket))
        return bucket


def _build_rules(name: str, prefix: str, lifetime: Duration, recovery_days: int | None) -> tuple[s3.LifecycleRule, ...]:
    """Return a bucket's lifecycle rules: temporary objects below `prefix` expire after `lifetime`.

    With `recovery_days`, the bucket has versioning, and replaced or deleted objects expire after that many days.
    """
    if recovery_days is None:
        return (s3.LifecycleRule(id=name, prefix=prefix, expiration=lifetime),)
    return (
        # With versioning, expiry only makes an object non-current, so temporary ones are removed a day later.
        s3.LifecycleRule(id=name, prefix=prefix, expiration=lifetime, noncurrent_version_expiration=Duration.days(1)),
        s3.LifecycleRule(
            id="NoncurrentVersions",
            noncurrent_version_expiration=Duration.days(recovery_days),
            expired_object_delete_marker=True,
        ),
    )


def create_private_bucket(
    scope: Construct,
    construct_id: str,
    *,
    key: kms.IKey | None,
    versioned: bool = False,
    rules: tuple[s3.LifecycleRule, ...] = (),
) -> s3.Bucket:
    """Create a bucket with the common settings: private, encrypted, TLS only, retained."""
    abandoned = s3.LifecycleRule(id="AbandonedUploads", abort_incomplete_multipart_upload_after=ABANDONED_UPLOAD)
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
        versioned=versioned,
        lifecycle_rules=[abandoned, *rules],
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
