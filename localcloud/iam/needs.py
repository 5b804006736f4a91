"""The permissions that a request needs: actions on resources, with the request's condition keys.

The embedded cloud enforces IAM policies. `requests.py` and the modules `*_needs.py` derive the `Need`s of each request,
and `authoriser.py` checks them against the caller's policies. Services that act for a role, such as SageMaker, build
their `Need`s with the helpers here. `ACCOUNT` and `REGION` are those that this process imitates.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from localcloud.place import ACCOUNT, PARTITION, REGION

#: Condition keys in lower case, each with its value or its several values.
Values = Mapping[str, str | tuple[str, ...]]


@dataclass(frozen=True)
class Need:
    """One permission: an action (`s3:GetObject`) on a resource (an ARN, or `*`).

    `context` has the request's values for the keys that a policy's `Condition` may test.
    """

    action: str
    resource: str = "*"
    context: Values = field(default_factory=dict)


def arn_of(service: str, resource: str) -> str:
    """Return the ARN of a resource in this account and region."""
    return f"arn:{PARTITION}:{service}:{REGION}:{ACCOUNT}:{resource}"


def iam_arn(resource: str) -> str:
    """Return the ARN of an IAM resource in this account, such as `role/NAME`. IAM's ARNs have no region."""
    return f"arn:{PARTITION}:iam::{ACCOUNT}:{resource}"


def bucket_arn(bucket: str, key: str = "") -> str:
    """Return the ARN of a bucket or of an object."""
    return f"arn:{PARTITION}:s3:::{bucket}/{key}" if key else f"arn:{PARTITION}:s3:::{bucket}"


def deletion_need(bucket: str, key: str, version_id: str | None) -> Need:
    """Return the permission for one entry of a DeleteObjects request: an object, or one version of it."""
    action = "s3:DeleteObject" if version_id is None else "s3:DeleteObjectVersion"
    return Need(action, bucket_arn(bucket, key), of_version(version_id))


def existence_need(bucket: str, key: str) -> Need:
    """Return the permission that a client needs to learn that an object does not exist.

    Without it, S3 answers 403 instead of 404.
    """
    return Need("s3:ListBucket", bucket_arn(bucket), {"s3:prefix": key})


def of_version(version_id: str | None) -> Values:
    """Return the condition key of a request for one version of an object, or no key if it names no version."""
    return {} if version_id is None else {"s3:versionid": version_id}
