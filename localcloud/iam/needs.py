"""The permissions that a request needs: actions on resources, with the request's condition keys."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from localcloud.place import ACCOUNT, PARTITION, REGION

Values = Mapping[str, str | tuple[str, ...]]


@dataclass(frozen=True)
class Need:
    """An action (`s3:GetObject`) on a resource (an ARN, or `*`).
    `context` maps condition keys in lower case to values.
    """

    action: str
    resource: str = "*"
    context: Values = field(default_factory=dict)


def arn_of(service: str, resource: str) -> str:
    """Return the ARN of a resource in this account and region."""
    return f"arn:{PARTITION}:{service}:{REGION}:{ACCOUNT}:{resource}"


def iam_arn(resource: str) -> str:
    return f"arn:{PARTITION}:iam::{ACCOUNT}:{resource}"


def bucket_arn(bucket: str, key: str = "") -> str:
    """Return the ARN of a bucket or of an object."""
    return f"arn:{PARTITION}:s3:::{bucket}/{key}" if key else f"arn:{PARTITION}:s3:::{bucket}"


def deletion_need(bucket: str, key: str, version_id: str | None) -> Need:
    """Return the permission to delete one object of DeleteObjects."""
    action = "s3:DeleteObject" if version_id is None else "s3:DeleteObjectVersion"
    return Need(action, bucket_arn(bucket, key), of_version(version_id))


def existence_need(bucket: str, key: str) -> Need:
    """Return the permission that a client needs to learn that an object does not exist."""
    return Need("s3:ListBucket", bucket_arn(bucket), {"s3:prefix": key})


def of_version(version_id: str | None) -> Values:
    """Return the condition keys of a request for one version."""
    return {} if version_id is None else {"s3:versionid": version_id}
