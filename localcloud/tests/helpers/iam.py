"""S3, DynamoDB, IAM and STS behind the guard, called through boto3 without a socket."""

import json
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from localcloud.front import Front
from localcloud.iam.authoriser import Observed
from localcloud.iam.composed import Iam
from localcloud.iam.policies import CURRENT
from localcloud.loopback import Loopback, session_with
from localcloud.place import ACCOUNT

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


def grant(action: str | list[str], resource: str | list[str] = "*", **condition: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource, "Condition": condition}
