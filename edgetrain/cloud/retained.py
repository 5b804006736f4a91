"""Find and delete what CloudFormation leaves of a resource when it deletes the stack.

CloudFormation leaves the resources that a stack retains, such as the buckets with the data, and whatever was created
outside the template, such as an endpoint's log group. For `edgetrain remove`, `removal.py` looks up each resource's
type in `REMOVERS`. To cover another type, add a pair of functions there.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from edgetrain.cloud.connection import Connection
from edgetrain.migrations.deployment.endpoint_configs import promoted_configs
from edgetrain.storage.s3 import delete_objects

#: Shortest waiting period that KMS allows before it deletes a key.
KEY_DAYS: Final = 7
BUCKET: Final = "AWS::S3::Bucket"


@dataclass(frozen=True)
class Remover:
    """The functions that check whether anything of a resource remains, and that delete it.

    Both get the resource's physical id in CloudFormation: a name, an id or, for an endpoint, an ARN. Either may raise
    AWS's error for a resource that does not exist, which the caller takes to mean that it is gone.
    """

    exists: Callable[[Connection, str], bool]
    remove: Callable[[Connection, str], None]


def empty_bucket(connection: Connection, name: str) -> None:
    """Delete every version of every object, because CloudFormation deletes only empty buckets."""
    s3 = connection.client("s3")
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=name):
        entries = [*page.get("Versions", []), *page.get("DeleteMarkers", [])]
        delete_objects(s3, name, [{"Key": entry["Key"], "VersionId": entry["VersionId"]} for entry in entries])


def _has_bucket(connection: Connection, name: str) -> bool:
    # This raises `NoSuchBucket` if it is gone, which the caller takes for "no".
    connection.client("s3").list_objects_v2(Bucket=name, MaxKeys=1)
    return True


def _remove_bucket(connection: Connection, name: str) -> None:
    empty_bucket(connection, name)  # functions may have written objects until their stack was deleted
    connection.client("s3").delete_bucket(Bucket=name)


def _has_table(connection: Connection, name: str) -> bool:
    return bool(connection.client("dynamodb").describe_table(TableName=name)["Table"]["TableStatus"] != "DELETING")


def _remove_table(connection: Connection, name: str) -> None:
    dynamodb = connection.client("dynamodb")
    # After an interrupted call, the protection may be off already.
    if dynamodb.describe_table(TableName=name)["Table"].get("DeletionProtectionEnabled"):
        dynamodb.update_table(TableName=name, DeletionProtectionEnabled=False)
    # DynamoDB does not delete a table while it is being updated.
    dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig={"Delay": 2, "MaxAttempts": 150})
    dynamodb.delete_table(TableName=name)


def _has_log_group(connection: Connection, name: str) -> bool:
    groups = connection.client("logs").describe_log_groups(logGroupNamePrefix=name)["logGroups"]
    return any(group["logGroupName"] == name for group in groups)


def _remove_log_group(connection: Connection, name: str) -> None:
    connection.client("logs").delete_log_group(logGroupName=name)


def _endpoints_log(arn: str) -> str:
    """Return the name of the log group that SageMaker creates for an endpoint, whose name ends its ARN."""
    return f"/aws/sagemaker/Endpoints/{arn.rpartition('/')[2]}"


def _endpoints_configs(connection: Connection, arn: str) -> list[str]:
    """Return the endpoint's configurations that belong to no stack."""
    return promoted_configs(connection.client("sagemaker"), arn.rpartition("/")[2])


def _has_endpoints_remains(connection: Connection, arn: str) -> bool:
    return _has_log_group(connection, _endpoints_log(arn)) or bool(_endpoints_configs(connection, arn))


def _remove_endpoints_remains(connection: Connection, arn: str) -> None:
    """Remove the configurations that promotions created for the endpoint, and the log group that SageMaker created."""
    for config in _endpoints_configs(connection, arn):
        connection.client("sagemaker").delete_endpoint_config(EndpointConfigName=config)
    _remove_log_group(connection, _endpoints_log(arn))


def _has_pool(connection: Connection, pool: str) -> bool:
    connection.client("cognito-idp").describe_user_pool(UserPoolId=pool)
    return True


def _remove_pool(connection: Connection, pool: str) -> None:
    people = connection.client("cognito-idp")
    # A pool with deletion protection cannot be deleted.
    people.update_user_pool(UserPoolId=pool, DeletionProtection="INACTIVE")
    people.delete_user_pool(UserPoolId=pool)


def _has_key(connection: Connection, key: str) -> bool:
    return bool(connection.client("kms").describe_key(KeyId=key)["KeyMetadata"]["KeyState"] != "PendingDeletion")


def _remove_key(connection: Connection, key: str) -> None:
    """Schedule the deletion of a key.

    Data that were encrypted with it are then lost. If it is the key that signs versions, devices have to enrol again,
    because they accept no other.
    """
    connection.client("kms").schedule_key_deletion(KeyId=key, PendingWindowInDays=KEY_DAYS)


#: CloudFormation's type -> its remover, for each type of which something may remain.
REMOVERS: Final[Mapping[str, Remover]] = {
    BUCKET: Remover(_has_bucket, _remove_bucket),
    "AWS::DynamoDB::Table": Remover(_has_table, _remove_table),
    "AWS::Logs::LogGroup": Remover(_has_log_group, _remove_log_group),
    "AWS::SageMaker::Endpoint": Remover(_has_endpoints_remains, _remove_endpoints_remains),
    "AWS::Cognito::UserPool": Remover(_has_pool, _remove_pool),
    "AWS::KMS::Key": Remover(_has_key, _remove_key),
}
