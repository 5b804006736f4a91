"""Access moto's back ends by name, and AWS's managed policies, which are not saved.

moto is the library that imitates most AWS services in the embedded cloud. A *back end* is its state of one service in
one region, in memory. `keeper.py` saves back ends in the cloud's *store* on the disk, and `reading.py` restores them. A
back end's *name* is `SERVICE/REGION`, where a global service such as IAM has the partition in place of the region. A
*field* is one of its attributes, and is named `SERVICE/REGION/FIELD`.

AWS's managed policies are the same in every process, and moto creates them itself, so they are not saved.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Any

from localcloud.moto_internals import services_in_use
from localcloud.place import ACCOUNT, PARTITION


def backends() -> dict[str, Any]:
    """Return the back ends of this account that moto has created, by their names, such as `lambda/us-east-1`."""
    return {
        f"{service.service_name}/{region}": backend
        for service in services_in_use()
        for account, region, backend in list(service.iter_backends())
        if account == ACCOUNT
    }


def backend_of(name: str) -> Any:
    """Return a back end by name, and create it if necessary."""
    from localcloud.moto_internals import get_backend

    service, _, region = name.partition("/")
    return get_backend(service)[ACCOUNT][region]


def service_of(name: str) -> str:
    """Return the service in the name of a back end or of a field: `kms` for `kms/us-east-1`."""
    return name.partition("/")[0]


def backend_name(owner: str) -> str:
    """Return the back end of a field: `kms/us-east-1` for `kms/us-east-1/keys`."""
    return "/".join(owner.split("/", 2)[:2])


def aws_policies(backend: Any) -> list[Any]:
    """Return AWS's managed policies if the back end is IAM's, and otherwise an empty list."""
    return list(getattr(backend, "aws_managed_policies", ()))


def count_attachments(policies: Mapping[str, Any]) -> None:
    """Set each policy's `attachment_count` to the number of roles, users and groups that have it.

    `policies` are AWS's managed ones, by ARN. Their counts are not saved, and are recomputed after IAM has been
    restored.
    """
    iam = backend_of(f"iam/{PARTITION}")
    attached = Counter(
        arn
        for holders in (iam.roles, iam.users, iam.groups)
        for holder in holders.values()
        for arn in holder.managed_policies
    )
    for arn, policy in policies.items():
        policy.attachment_count = attached[arn]


def reset(name: str) -> None:
    """Empty a back end. IAM's keeps AWS's managed policies, because moto loads them only once in a process."""
    backend = backend_of(name)
    policies = aws_policies(backend)
    backend.reset()
    if policies:
        backend.aws_managed_policies = policies
        backend.managed_policies = {policy.arn: policy for policy in policies}
