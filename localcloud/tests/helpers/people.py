"""Users, groups and keys, and the responses of the APIs about them.

They are the content of `unit/durable/formats/store-version-2.tar.xz`.
Release 0.4 has the program that wrote it, `write_people.py`.
"""

import json
from collections.abc import Callable
from typing import Any

PEOPLE = {"ann": ["admins", "judges"], "ben": ["judges"], "eve": []}


def fill(client: Callable[[str], Any]) -> dict[str, Any]:
    """Create users and keys, and return the names that `answers` needs."""
    idp = client("cognito-idp")
    kms = client("kms")
    settings = {"AliasAttributes": ["email"], "UsernameConfiguration": {"CaseSensitive": False}}
    idp.create_user_pool(PoolName="empty")
    pool = idp.create_user_pool(PoolName="people", **settings)["UserPool"]["Id"]
    for group in ("admins", "judges", "nobody"):
        idp.create_group(UserPoolId=pool, GroupName=group)
    for name, groups in PEOPLE.items():
        attributes = [{"Name": "email", "Value": f"{name}@example.org"}, {"Name": "email_verified", "Value": "true"}]
        idp.admin_create_user(UserPoolId=pool, Username=name, UserAttributes=attributes, MessageAction="SUPPRESS")
        for group in groups:
            idp.admin_add_user_to_group(UserPoolId=pool, Username=name, GroupName=group)
    idp.admin_set_user_password(UserPoolId=pool, Username="ann", Password="Correct-horse-1", Permanent=True)
    idp.admin_disable_user(UserPoolId=pool, Username="eve")
    idp.create_user_pool_client(UserPoolId=pool, ClientName="scanner", GenerateSecret=True)
    key = kms.create_key(Tags=[{"TagKey": "of", "TagValue": "ours"}])["KeyMetadata"]["KeyId"]
    kms.create_alias(AliasName="alias/data", TargetKeyId=key)
    kms.create_grant(KeyId=key, GranteePrincipal="arn:aws:iam::123456789012:role/r", Operations=["Decrypt"])
    encrypted = kms.encrypt(KeyId="alias/data", Plaintext=b"secret")["CiphertextBlob"].hex()
    return {"pool": pool, "key": key, "encrypted": encrypted}


def answers(client: Callable[[str], Any], names: dict[str, Any]) -> Any:
    """Query the APIs about everything that `fill` created."""
    idp = client("cognito-idp")
    kms = client("kms")
    pool = names["pool"]
    key = names["key"]
    (scanner,) = idp.list_user_pool_clients(UserPoolId=pool)["UserPoolClients"]
    groups = [group["GroupName"] for group in idp.list_groups(UserPoolId=pool)["Groups"]]
    people = [user["Username"] for user in idp.list_users(UserPoolId=pool)["Users"]]
    replies = [
        idp.list_user_pools(MaxResults=10),
        idp.describe_user_pool(UserPoolId=pool),
        idp.list_users(UserPoolId=pool),
        idp.list_groups(UserPoolId=pool),
        *(idp.list_users_in_group(UserPoolId=pool, GroupName=group) for group in groups),
        idp.describe_user_pool_client(UserPoolId=pool, ClientId=scanner["ClientId"]),
        kms.describe_key(KeyId="alias/data"),
        kms.list_aliases(KeyId=key),
        kms.list_grants(KeyId=key),
        kms.list_resource_tags(KeyId=key),
    ]
    for reply in replies:
        del reply["ResponseMetadata"]
    members = {
        name: sorted(
            group["GroupName"] for group in idp.admin_list_groups_for_user(UserPoolId=pool, Username=name)["Groups"]
        )
        for name in people
    }
    return json.loads(json.dumps([*replies, members], default=str))
