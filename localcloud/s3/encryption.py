"""Objects encrypted with KMS keys. Reading or writing one requires permission to use its key.

Bodies are stored unencrypted on this machine.
The permissions that AWS would check are checked here with the same policies.

`bucket` in `of_bucket` and `version` are moto's records of a bucket and of an object's version. In `needs` and
`require_key`, `bucket` is a name, and `key` is the object's key and not the KMS key.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from localcloud.iam.needs import Need, bucket_arn
from localcloud.kms import find_key, use_of
from localcloud.s3.errors import S3Error
from localcloud.s3.rights import require
from localcloud.wsgi import Request

#: Algorithms with KMS keys: this one, and the one with two layers of encryption.
BY_KEY: Final = "aws:kms"
#: The account's default key for S3. Everyone with access to the bucket may use it.
MANAGED: Final = "alias/aws/s3"
READS: Final = "kms:Decrypt"
WRITES: Final = "kms:GenerateDataKey"


@dataclass(frozen=True)
class Encryption:
    """The encryption of an object. `key` is the ARN of a KMS key, or None for S3's own encryption.

    `by_bucket`: an S3 Bucket Key is used.
    """

    algorithm: str | None
    key: str | None
    by_bucket: bool


def asked(request: Request) -> Encryption | None:
    """Return the encryption that a request specifies, or None."""
    algorithm = request.header("x-amz-server-side-encryption")
    if not algorithm:
        return None
    name = request.header("x-amz-server-side-encryption-aws-kms-key-id")
    by_bucket = request.header("x-amz-server-side-encryption-bucket-key-enabled").lower() == "true"
    return Encryption(algorithm, arn_of(name), by_bucket)


def of_bucket(bucket: Any) -> Encryption:
    """Return the bucket's default encryption."""
    rule = (bucket.encryption or {}).get("Rule", {})
    default = rule.get("ApplyServerSideEncryptionByDefault", {})
    by_bucket = str(rule.get("BucketKeyEnabled", False)).lower() == "true"
    return Encryption(default.get("SSEAlgorithm"), arn_of(default.get("KMSMasterKeyID")), by_bucket)


def of_version(version: Any) -> Encryption:
    """Return the encryption of a version, as it was when the version was written."""
    return Encryption(version.encryption, version.kms_key_id, bool(version.bucket_key_enabled))


def arn_of(name: str | None) -> str | None:
    """Return the ARN of the key that a name currently refers to, or the name itself if there is none.

    Return None for no name and for S3's default key, which need no permission.
    """
    if not name or name.endswith(MANAGED):
        return None
    key = find_key(name)
    return name if key is None else str(key.arn)


def needs(encryption: Encryption, action: str, bucket: str, key: str) -> Iterator[Need]:
    """Return the KMS permissions that an operation on an object needs.

    Raises:
        S3Error: the key does not exist, or is unusable.
    """
    if not (encryption.algorithm or "").startswith(BY_KEY) or encryption.key is None:
        return
    kms_key = find_key(encryption.key)
    if kms_key is None:
        raise S3Error(400, "KMS.NotFoundException", f"Invalid keyId {encryption.key!r}")
    if kms_key.deletion_date:
        raise S3Error(400, "KMS.KMSInvalidStateException", f"{kms_key.arn} is pending deletion.")
    if not kms_key.enabled:
        raise S3Error(400, "KMS.DisabledException", f"{kms_key.arn} is disabled.")
    # This is the encryption context that policies can test. With a Bucket Key, it names the bucket, not the object.
    context_arn = bucket_arn(bucket) if encryption.by_bucket else bucket_arn(bucket, key)
    yield use_of(kms_key, action, "s3", aws_s3_arn=context_arn)


def require_key(request: Request, encryption: Encryption, action: str, bucket: str, key: str) -> None:
    """Raise `S3Error` if the caller may not use the key in this way, or if the key is unusable."""
    for need in needs(encryption, action, bucket, key):
        require(request, need)
