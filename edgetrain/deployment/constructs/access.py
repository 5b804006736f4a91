"""Convert grants into IAM statements, and give cdk-nag the reasons for their wildcards.

Each function declares what it may touch as plain data (`edgetrain.aws.grants.Access`): key patterns for each bucket,
and partitions of the state table. `build_statements` turns that into the policy of its role.

cdk-nag is a linter for CDK applications. It fails the synthesis for each `*` in a policy that has no recorded reason,
and identifies such a finding by the resource in its own notation. To *acknowledge* a finding is to record that reason.
So a caller of `build_statements` also calls `acknowledge_access`, which writes the same resources in that notation.

`Objects` is the part of an `Access` for one bucket, and `Rows` a part for the state table. A bucket is *imported* if it
exists outside this application, and the CDK only refers to it.
"""

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from aws_cdk import ArnFormat, Resource, Stack
from aws_cdk import aws_dynamodb as dynamodb
from aws_cdk import aws_iam as iam
from aws_cdk import aws_s3 as s3

from edgetrain.aws.grants import Access, Objects, Rows, TableAction
from edgetrain.deployment.constructs.encryption_key import build_key_statements
from edgetrain.deployment.constructs.nag import acknowledge, acknowledge_resources
from edgetrain.deployment.constructs.storage import Storage

#: Actions that take no resource: our only statements with resource `*`. Action -> who needs it, and for what.
WITHOUT_RESOURCE: Final[dict[str, str]] = {
    "xray:PutTraceSegments": "traces of functions and state machine; X-Ray has no resources for writing",
    "xray:PutTelemetryRecords": "as PutTraceSegments",
    "xray:GetSamplingRules": "the state machine asks which executions to trace",
    "xray:GetSamplingTargets": "as GetSamplingRules",
    "logs:CreateLogDelivery": "the state machine's log: log deliveries have no resources in IAM",
    "logs:GetLogDelivery": "as CreateLogDelivery",
    "logs:UpdateLogDelivery": "as CreateLogDelivery",
    "logs:DeleteLogDelivery": "as CreateLogDelivery",
    "logs:ListLogDeliveries": "as CreateLogDelivery",
    "logs:PutResourcePolicy": "as CreateLogDelivery: the delivery service writes under a resource policy",
    "logs:DescribeResourcePolicies": "as PutResourcePolicy",
    "logs:DescribeLogGroups": "as CreateLogDelivery: it checks that the group exists",
    "lambda:GetAccountSettings": "a run and its plan are fitted to the account's quota of concurrent executions",
}
#: The reasons that cdk-nag gets for three kinds of wildcard: `*` as the resource, in S3 keys, and in a KMS key's ARN.
NO_RESOURCE_REASON: Final = (
    "the actions of edgetrain/deployment/constructs/access.py, WITHOUT_RESOURCE: IAM defines no resources for them"
)
KEY_PATTERNS_REASON: Final = (
    "keys contain ids that are generated while the application runs; the pattern is the narrowest for this kind of "
    "object (STATES in edgetrain/deployment/constructs/rounds.py, ROUTES in edgetrain/server/api/routes/)"
)
UNKNOWN_KEY_REASON: Final = (
    "the key of an imported bucket is not known; conditions limit the grant to S3's requests for this bucket"
)
#: The actions that a state machine's role passes to `allow_without_resource`.
STATE_MACHINE_TRACES_AND_LOGS: Final = tuple(
    action for action in WITHOUT_RESOURCE if action.startswith(("xray:", "logs:"))
)
#: The ARN pattern of all training jobs, in the notation of cdk-nag's findings.
TRAINING_JOBS_NAG_ARN: Final = "arn:<AWS::Partition>:sagemaker:<AWS::Region>:<AWS::AccountId>:training-job/*"
#: The actions without a resource that a function needs to write its traces.
FUNCTION_TRACES: Final = ("xray:PutTraceSegments", "xray:PutTelemetryRecords")


def build_bucket_statements(objects: Objects, bucket: s3.IBucket) -> Iterator[iam.PolicyStatement]:
    """Yield the IAM statements that grant `objects` on `bucket`, including those for the bucket's KMS key."""
    for actions, patterns in (
        (("s3:GetObject",), objects.reads),
        (("s3:GetObjectVersion",), objects.reads_versions),
        (("s3:PutObject",), objects.writes),
        (("s3:AbortMultipartUpload",), objects.writes_parts),
        (("s3:DeleteObject",), objects.deletes),
        (("s3:DeleteObjectVersion",), objects.deletes_versions),
    ):
        if patterns:
            resources = [bucket.arn_for_objects(pattern) for pattern in patterns]
            yield iam.PolicyStatement(actions=list(actions), resources=resources)
    for action, prefixes in (
        ("s3:ListBucket", set(objects.list_prefixes())),
        ("s3:ListBucketVersions", objects.lists_versions),
    ):
        if prefixes:
            yield iam.PolicyStatement(
                actions=[action],
                resources=[bucket.bucket_arn],
                conditions={"StringLike": {"s3:prefix": sorted(prefixes)}},
            )
    # `writes_parts` needs the key's right to read, because a multipart upload is decrypted when its parts are combined.
    yield from build_key_statements(
        bucket, reads=bool(objects.reads or objects.reads_versions or objects.writes_parts), writes=bool(objects.writes)
    )


def acknowledge_objects(objects: Objects, role: iam.Role | iam.Policy, bucket: s3.IBucket) -> None:
    """Give cdk-nag the reason for the wildcards that granting `objects` on `bucket` adds to a role or a policy."""
    if patterns := objects.patterns():
        acknowledge_resources(
            role,
            (f"{_format_bucket_arn_for_nag(Stack.of(role), bucket)}/{pattern}" for pattern in patterns),
            KEY_PATTERNS_REASON,
        )
        # An imported bucket with an unknown key has a wildcard as the key's ARN: see `ensure_grantable_key`.
        key = bucket.encryption_key
        if key is not None and key.key_arn.endswith("*"):
            acknowledge_resources(role, [_format_arn_for_nag(Stack.of(role).resolve(key.key_arn))], UNKNOWN_KEY_REASON)


def _build_state_table_statement(rows: Rows, table: dynamodb.ITable) -> iam.PolicyStatement:
    """Return the statement that allows the actions of `rows`, limited to its partitions of `table`.

    `ForAllValues` is also true for a request without a partition key, such as a scan. The condition `Null` refuses
    those requests.
    """
    return iam.PolicyStatement(
        actions=[f"dynamodb:{action}" for action in rows.actions],
        resources=[table.table_arn],
        conditions={
            "ForAllValues:StringLike": {"dynamodb:LeadingKeys": [*rows.partitions]},
            "Null": {"dynamodb:LeadingKeys": "false"},
        },
    )


def _group_by_action(grants: Sequence[Rows]) -> list[Rows]:
    """Return the same rights on the state table with one grant for each action."""
    partitions = defaultdict[TableAction, set[str]](set)
    for rows in grants:
        for action in rows.actions:
            partitions[action].update(rows.partitions)
    return [Rows(actions=(action,), partitions=tuple(sorted(names))) for action, names in partitions.items()]


def build_statements(access: Access, storage: Storage) -> list[iam.PolicyStatement]:
    """Return the IAM statements that grant `access` to buckets, the state table, endpoints, jobs and executions.

    Args:
        access: What a role may do.
        storage: The buckets and the table to which the patterns of `access` refer.
    """
    # Grants normally stay separate statements, so that a test can check that each is needed. But a customer-managed
    # key adds 1,800 characters to a policy, and IAM limits a role's size, so the table's statements are merged then.
    table_grants: Sequence[Rows] = access.state_table
    if storage.key is not None:
        table_grants = _group_by_action(table_grants)
    statements = [
        *build_bucket_statements(access.data, storage.data),
        *build_bucket_statements(access.runs, storage.runs),
        *build_bucket_statements(access.models, storage.models),
        *(_build_state_table_statement(rows, storage.state_table) for rows in table_grants),
    ]
    if access.endpoints:
        statements.append(iam.PolicyStatement(actions=["sagemaker:InvokeEndpoint"], resources=[*access.endpoints]))
    # `answers` are the ARNs of state machines that wait with a task token. The role may end such a wait, and send
    # heartbeats for it.
    if access.answers:
        statements.append(
            iam.PolicyStatement(
                actions=["states:SendTaskSuccess", "states:SendTaskHeartbeat"], resources=[*access.answers]
            )
        )
    if access.describes_jobs:
        statements.append(
            iam.PolicyStatement(
                actions=["sagemaker:DescribeTrainingJob"],
                resources=[_format_sagemaker_arn_pattern(storage, "training-job")],
            )
        )
    # `executions` pairs an action of Step Functions with the ARN of a state machine, or of all its executions.
    statements += [
        iam.PolicyStatement(actions=[f"states:{action}"], resources=[arn]) for action, arn in access.executions
    ]
    return statements


def acknowledge_access(access: Access, role: iam.Role | iam.Policy, storage: Storage) -> None:
    """Give cdk-nag the reason for the wildcards that granting `access` adds to a role or a policy."""
    if access.describes_jobs:
        acknowledge_resources(role, [TRAINING_JOBS_NAG_ARN], "a job's name is generated when a training starts")
    for bucket, objects in ((storage.data, access.data), (storage.runs, access.runs), (storage.models, access.models)):
        acknowledge_objects(objects, role, bucket)
    for _, arn in access.executions:
        nag_arn = _format_arn_for_nag(Stack.of(role).resolve(arn))
        if "*" in nag_arn:
            acknowledge(
                role, {f"AwsSolutions-IAM5[Resource::{nag_arn}]": "an execution's name is generated when it starts"}
            )


def _format_sagemaker_arn_pattern(storage: Storage, resource: str) -> str:
    """Return an ARN pattern for all of SageMaker's resources of one kind."""
    return Stack.of(storage.models).format_arn(
        service="sagemaker", resource=resource, resource_name="*", arn_format=ArnFormat.SLASH_RESOURCE_NAME
    )


def allow_without_resource(*actions: str) -> iam.PolicyStatement:
    """Return a statement that allows actions on `*`.

    An action that is not listed in `WITHOUT_RESOURCE` raises KeyError.
    """
    for action in actions:
        WITHOUT_RESOURCE[action]  # only for the KeyError, so that no wildcard is granted without a listed reason
    return iam.PolicyStatement(actions=list(actions), resources=["*"])


def _format_bucket_arn_for_nag(reader: Stack, bucket: s3.IBucket) -> str:
    """Return a bucket's ARN as cdk-nag's findings write it in the stack `reader`.

    If another stack owns the bucket, that is the name of the export from which `reader` imports the ARN.
    """
    stack = Stack.of(bucket)
    if stack is reader or not Resource.is_owned_resource(bucket):
        return _format_arn_for_nag(reader.resolve(bucket.bucket_arn))
    # `export_value` creates the export if it is missing, and resolves to `{"Fn::ImportValue": NAME}`.
    imported: dict[str, str] = stack.resolve(stack.export_value(bucket.bucket_arn))
    return imported["Fn::ImportValue"]


def _format_arn_for_nag(arn: Any) -> str:
    """Return a resolved ARN in cdk-nag's notation, in which a reference is `<Name>` or `<Name.Attribute>`.

    `arn` is what `Stack.resolve` returns: a string, or a function of CloudFormation as a dictionary.
    """
    match arn:
        case str():
            return arn
        case {"Ref": name}:
            return f"<{name}>"
        case {"Fn::GetAtt": [name, attribute]}:
            return f"<{name}.{attribute}>"
        case {"Fn::Join": ["", parts]}:
            return "".join(map(_format_arn_for_nag, parts))
        case _:
            return json.dumps(arn, separators=(",", ":"))
