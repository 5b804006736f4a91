"""Resource policies: those of buckets, functions and keys, and the trust policies of roles.

A `Need` is an action on a resource that a request must be allowed. The policies are read from the records of moto, the
library that emulates the services.
"""

import json
from functools import lru_cache
from typing import Final

from localcloud.iam.evaluator import NONE
from localcloud.iam.identities import Identities
from localcloud.iam.needs import Need
from localcloud.iam.policies import Policy
from localcloud.iam.requests import function_place
from localcloud.moto_internals import latest_function
from localcloud.place import ACCOUNT, HERE

#: Actions that always require permission from the resource's policy. The same is true of actions on keys.
NEEDED: Final = frozenset({"sts:AssumeRole", "sts:TagSession"})
BUCKETS: Final = "arn:aws:s3:::"
KMS: Final = "kms:"


def is_opened_by_resource(need: Need, policy: Policy | None) -> bool:
    """Return whether the resource's own policy must allow the action.

    A key's policy usually does so by naming the account.
    """
    return need.action in NEEDED or (need.action.startswith(KMS) and policy is not None)


def resource_policy(need: Need, identities: Identities) -> Policy | None:
    """Return the policy of the resource, if it has one. The policy of a missing role allows nothing."""
    if need.resource.startswith(BUCKETS):
        return _of_bucket(need.resource[len(BUCKETS) :].partition("/")[0])
    if need.action in NEEDED:
        role = identities.role(need.resource)
        return NONE if role is None else role.trust
    if need.action.startswith(KMS):
        from localcloud.kms.keys import key_policy

        return key_policy(need.resource)
    if need.action == "lambda:InvokeFunction":
        return function_policy(need.resource)
    return None


def _of_bucket(name: str) -> Policy | None:
    # This import loads moto's S3, which can take a second, so it waits until it is needed.
    from localcloud.moto_internals import s3_backends

    # moto keeps buckets by partition, and not by region.
    bucket = s3_backends[ACCOUNT]["aws"].buckets.get(name)
    policy = getattr(bucket, "resource_policy", None)
    return None if policy is None else policy.policy


def function_policy(function: str) -> Policy | None:
    """Return a function's policy as built by AddPermission, given its name or ARN.

    None if it has none in this account.
    """
    if function_place(function) != HERE:
        return None
    name = function.split("function:", 1)[-1].partition(":")[0]
    stored = latest_function(name)
    statements = [] if stored is None else stored.policy.statements
    return _read(json.dumps(statements)) if statements else None


@lru_cache(maxsize=256)
def _read(statements: str) -> Policy:
    document = {"Version": "2012-10-17", "Statement": json.loads(statements)}
    for statement in document["Statement"]:
        principal = statement.get("Principal")
        if isinstance(principal, str) and principal != "*":  # moto stores a role or a user as it was given
            statement["Principal"] = {"AWS": principal}
    return Policy.parse(document, "Permissions", strictly=False)
