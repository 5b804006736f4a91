"""The resource types that are restored from the store with their data, such as buckets, tables and user pools.

After a restart, CloudFormation's `StackKeeper` has two questions about such a resource: whether it still exists, and
how to remove it if an interrupted deployment has left it behind. Each `DataKind` here answers both.

`cloud.py` passes them to the keeper. The *store* is the embedded cloud's database on the disk. The functions here look
into the services' records in memory, most of which are those of moto, the library that imitates AWS. They delete
through the services' APIs, with the in-process clients of `Loopback`.
"""

from localcloud.cloudformation import DataKind
from localcloud.cognito.pools import backend as pools
from localcloud.cognito.pools import find_client
from localcloud.dynamodb_keeping import tables
from localcloud.kms import keys
from localcloud.loopback import Loopback
from localcloud.s3 import objects
from localcloud.sagemaker.records import endpoints


def data_kinds(clients: Loopback) -> tuple[DataKind, ...]:
    """Return the kinds, each as (CloudFormation's type, whether a resource exists, how to remove it).

    The test for existence gets the resource's physical id, and the removal gets its name. A kind without a removal
    leaves nothing harmful behind. A parent has to come before its parts, because the keeper removes leftovers in the
    reverse order.
    """

    def remove_bucket(name: str) -> None:
        if name in objects.backend().buckets:
            clients.client("s3").delete_bucket(Bucket=name)

    def remove_table(name: str) -> None:
        if name in tables():
            clients.client("dynamodb").update_table(TableName=name, DeletionProtectionEnabled=False)
            clients.client("dynamodb").delete_table(TableName=name)

    def remove_pool(name: str) -> None:
        # Only the pool's name was known before its creation, because moto chooses the id.
        for pool_id in [pool.id for pool in pools().user_pools.values() if pool.name == name]:
            clients.client("cognito-idp").update_user_pool(UserPoolId=pool_id, DeletionProtection="INACTIVE")
            clients.client("cognito-idp").delete_user_pool(UserPoolId=pool_id)

    def remove_domain(name: str) -> None:
        if (domain := pools().user_pool_domains.get(name)) is not None:
            clients.client("cognito-idp").delete_user_pool_domain(UserPoolId=domain.user_pool_id, Domain=name)

    return (
        DataKind("AWS::KMS::Key", lambda key_id: key_id in keys()),
        DataKind("AWS::S3::Bucket", lambda name: name in objects.backend().buckets, remove_bucket),
        DataKind("AWS::S3::BucketPolicy", _has_policy),
        DataKind("AWS::DynamoDB::Table", lambda name: name in tables(), remove_table),
        DataKind("AWS::DynamoDB::GlobalTable", lambda name: name in tables(), remove_table),
        DataKind("AWS::SageMaker::Endpoint", _is_in_service),
        DataKind("AWS::Cognito::UserPool", lambda pool_id: pool_id in pools().user_pools, remove_pool),
        DataKind("AWS::Cognito::UserPoolClient", lambda client_id: find_client(client_id) is not None),
        DataKind("AWS::Cognito::UserPoolResourceServer", _has_resource_server),
        DataKind("AWS::Cognito::UserPoolGroup", _has_group),
        DataKind("AWS::Cognito::UserPoolDomain", lambda name: name in pools().user_pool_domains, remove_domain),
    )


def _has_policy(bucket: str) -> bool:
    return getattr(objects.backend().buckets.get(bucket), "resource_policy", None) is not None


def _is_in_service(arn: str) -> bool:
    return any(endpoint.arn == arn and endpoint.endpoint_status == "InService" for endpoint in endpoints().values())


def _has_resource_server(identifier: str) -> bool:
    return any(identifier in pool.resource_servers for pool in pools().user_pools.values())


def _has_group(name: str) -> bool:
    return any(name in pool.groups for pool in pools().user_pools.values())
