"""S3, DynamoDB, IAM and STS behind the guard, called through boto3 without a socket."""

import json
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest

from localcloud.durable import Store
from localcloud.dynamodb import DynamoDbApi
from localcloud.front import Front
from localcloud.iam.authoriser import Observed
from localcloud.iam.composed import Iam
from localcloud.iam.iam_api import IamApi
from localcloud.iam.policies import CURRENT
from localcloud.iam.sts_api import StsApi
from localcloud.kms import KmsApi
from localcloud.loopback import Loopback, session_with
from localcloud.moto_app import MotoApplication
from localcloud.place import ACCOUNT
from localcloud.s3 import S3Api

#: Trust policy of the roles in these tests.
TO_ACCOUNT = {"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": ["sts:AssumeRole", "sts:TagSession"]}
Clients = Callable[[str], Any]


@dataclass
class Guarded:
    """The cloud. `clock` determines the expiry of its sessions."""

    front: Front
    iam: Iam
    clients: Clients
    observed: list[Observed]

    def role(self, *grants: dict[str, Any], trust: dict[str, Any] = TO_ACCOUNT, **more: Any) -> str:
        """Create a role, and return its ARN."""
        name = f"role-{uuid.uuid4().hex[:8]}"
        document = json.dumps({"Version": CURRENT, "Statement": trust})
        created = self.clients("iam").create_role(RoleName=name, AssumeRolePolicyDocument=document, **more)
        if grants:
            self.grant(name, *grants)
        arn: str = created["Role"]["Arn"]
        return arn

    def grant(self, name: str, *grants: dict[str, Any]) -> None:
        document = json.dumps({"Version": CURRENT, "Statement": grants})
        self.clients("iam").put_role_policy(RoleName=name, PolicyName="Grants", PolicyDocument=document)

    def assume(self, arn: str, by: Clients | None = None, **more: Any) -> dict[str, str]:
        """Return the credentials of a new session."""
        given = (by or self.clients)("sts").assume_role(RoleArn=arn, **{"RoleSessionName": "test", **more})
        credentials: dict[str, str] = given["Credentials"]
        return credentials

    def with_keys(self, key: str, secret: str, token: str | None) -> Clients:
        loopback = Loopback(self.front)
        loopback._session = session_with(key, secret, token)
        return loopback.client

    def as_role(self, arn: str, by: Clients | None = None, **more: Any) -> Clients:
        """Return clients with a new session of a role."""
        given = self.assume(arn, by, **more)
        return self.with_keys(given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"])

    def may(self, *grants: dict[str, Any]) -> Clients:
        """Return clients of a new role with these permissions."""
        return self.as_role(self.role(*grants))


@pytest.fixture(scope="package")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Guarded:
    moto = MotoApplication()
    observed: list[Observed] = []
    iam = Iam({"token": "arn:aws:states:us-east-1:123456789012:stateMachine:m"}.get, observed.append)
    front = Front(moto, b"{}", iam.authoriser)
    store = Store(tmp_path_factory.mktemp("store"))
    front.serve("s3", S3Api(moto, tmp_path_factory.mktemp("objects"), store))
    front.serve("dynamodb", DynamoDbApi(moto, store))
    front.serve("iam", IamApi(moto))
    front.serve("sts", StsApi(moto, iam.identities, iam.sessions))
    front.serve("kms", KmsApi(moto))
    return Guarded(front, iam, Loopback(front).client, observed)


@pytest.fixture
def bucket(cloud: Guarded) -> str:
    name = f"bucket-{uuid.uuid4().hex[:12]}"
    cloud.clients("s3").create_bucket(Bucket=name)
    cloud.clients("s3").put_object(Bucket=name, Key="a/there", Body=b"body")
    return name


@pytest.fixture(scope="package")
def table(cloud: Guarded) -> str:
    name = f"table-{uuid.uuid4().hex[:8]}"
    key = [{"AttributeName": "PK", "KeyType": "HASH"}, {"AttributeName": "SK", "KeyType": "RANGE"}]
    cloud.clients("dynamodb").create_table(
        TableName=name,
        KeySchema=key,
        AttributeDefinitions=[{"AttributeName": attribute["AttributeName"], "AttributeType": "S"} for attribute in key],
        BillingMode="PAY_PER_REQUEST",
    )
    return name


def grant(action: str | list[str], resource: str | list[str] = "*", **condition: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource, "Condition": condition}
