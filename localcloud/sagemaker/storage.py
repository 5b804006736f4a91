"""Access S3 with the permissions of a role, as SageMaker does.

The embedded cloud's SageMaker uses this for the inputs and outputs of its jobs. A `Need` is one IAM action on one
resource, which the `Authoriser` checks. Reads bypass S3's API, so their permissions are checked here.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, Protocol

from botocore.exceptions import ClientError

from localcloud import limits
from localcloud.iam.acting import Caller, acting_as
from localcloud.iam.authoriser import Authoriser, NotAuthorised
from localcloud.iam.needs import Need, bucket_arn, existence_need
from localcloud.s3 import S3Api
from localcloud.s3.errors import S3Error
from localcloud.s3.reads import find_keys

SAGEMAKER: Final = "sagemaker.amazonaws.com"
#: Larger files are uploaded in parts of this size, with one part in memory at a time.
PART_BYTES: Final = 32 * limits.MIB


class StorageRefused(Exception):
    """S3 rejected a request; the text has its code and message."""


class RoleRefused(Exception):
    """A role does not exist or does not trust SageMaker."""


class Storage(Protocol):
    """Access to objects for one role. All methods raise `StorageRefused`."""

    def keys(self, bucket: str, prefix: str) -> list[str]:
        """Return the keys that begin with `prefix`, sorted."""
        ...

    def read(self, bucket: str, key: str) -> bytes:
        """Return a small object."""
        ...

    def fetch(self, bucket: str, key: str, path: Path) -> None:
        """Download an object to a file."""
        ...

    def store(self, path: Path, bucket: str, key: str, kms_key: str | None = None) -> None:
        """Upload a file, encrypted with a KMS key: the given one or S3's own, regardless of the bucket's default."""
        ...

    def delete(self, bucket: str, key: str) -> None:
        """Delete an object, if it exists."""
        ...


class RoleStorage:
    """Implements `Storage`. Reads use the store's files directly, and writes go through S3's API."""

    def __init__(self, role_arn: str, s3: S3Api, client: Callable[[str], Any], authoriser: Authoriser) -> None:
        """`client` returns a boto3 client for a service.

        Raises:
            RoleRefused: SageMaker cannot assume the role.
        """
        self._role_arn = role_arn
        self._s3 = s3
        self._client = client
        self._authoriser = authoriser
        try:
            # The result is not needed: this only checks that SageMaker may assume the role.
            self._role()
        except NotAuthorised as error:
            raise RoleRefused(
                f"Could not assume role {role_arn}. Please ensure that the role exists and allows principal "
                f"'{SAGEMAKER}' to assume the role."
            ) from error

    def _role(self) -> Caller:
        """Return the role with its current permissions. Raises `NotAuthorised`."""
        return self._authoriser.role_of_service(self._role_arn, SAGEMAKER, "SageMaker")

    def keys(self, bucket: str, prefix: str) -> list[str]:
        """Return the keys that begin with `prefix`, sorted. The role needs permission to list the bucket."""
        self._require(existence_need(bucket, prefix))
        try:
            return find_keys(bucket, prefix)
        except S3Error as error:
            raise _refused(error) from error

    def read(self, bucket: str, key: str) -> bytes:
        """Return a small object."""
        return b"".join(self._pieces(bucket, key))

    def fetch(self, bucket: str, key: str, path: Path) -> None:
        """Download an object to a file, which is created only after the role's permission was checked."""
        pieces = self._pieces(bucket, key)
        with path.open("wb") as file:
            for piece in pieces:
                file.write(piece)

    def store(self, path: Path, bucket: str, key: str, kms_key: str | None = None) -> None:
        """Upload a file, encrypted with `kms_key` or else S3's own KMS key. A large file is uploaded in parts."""
        encrypted = {"ServerSideEncryption": "aws:kms"} | ({} if kms_key is None else {"SSEKMSKeyId": kms_key})
        named = {"Bucket": bucket, "Key": key}
        with path.open("rb") as file, self._acting():
            first = file.read(PART_BYTES)
            if len(first) < PART_BYTES:
                self._client("s3").put_object(**named, **encrypted, Body=first)
            else:
                self._store_parts(first, file, named, encrypted)

    def delete(self, bucket: str, key: str) -> None:
        """Delete an object, if it exists."""
        with self._acting():
            self._client("s3").delete_object(Bucket=bucket, Key=key)

    @contextmanager
    def _acting(self) -> Iterator[None]:
        """Send the block's requests as the role, and convert their errors."""
        try:
            with acting_as(self._role()):
                yield
        except ClientError as error:
            refusal = error.response["Error"]
            raise StorageRefused(f"{refusal.get('Code')}: {refusal.get('Message')}") from error
        except NotAuthorised as error:
            raise StorageRefused(f"AccessDenied: {error}") from error

    def _store_parts(self, first: bytes, file: Any, named: dict[str, str], encrypted: dict[str, str]) -> None:
        """Upload `first` and the rest of `file` in parts. `named` and `encrypted` are parameters of S3's calls."""
        s3 = self._client("s3")
        piece = first
        parts: list[dict[str, Any]] = []
        upload = {**named, "UploadId": s3.create_multipart_upload(**named, **encrypted)["UploadId"]}
        while piece:
            number = len(parts) + 1
            etag = s3.upload_part(**upload, PartNumber=number, Body=piece)["ETag"]
            parts.append({"PartNumber": number, "ETag": etag})
            piece = file.read(PART_BYTES)
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    def _pieces(self, bucket: str, key: str) -> Iterator[bytes]:
        """Return an object's content in pieces. Its file is open when this returns."""
        self._require(Need("s3:GetObject", bucket_arn(bucket, key)))
        try:
            # These are the KMS permissions for decrypting the object.
            for need in self._s3.key_needs(bucket, key):
                self._require(need)
            return self._s3.pieces(bucket, key)
        except S3Error as error:
            if error.code == "NoSuchKey":  # a role that may not list the bucket does not learn that a key is missing
                self._require(existence_need(bucket, key))
            raise _refused(error) from error

    def _require(self, need: Need) -> None:
        """Raise `StorageRefused` unless the role has this permission now."""
        try:
            self._authoriser.require(self._role(), need)
        except NotAuthorised as error:
            raise StorageRefused(f"AccessDenied: {error}") from error


def _refused(error: S3Error) -> StorageRefused:
    return StorageRefused(f"{error.code}: {error.message}")
