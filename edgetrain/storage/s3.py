"""An S3 bucket as an `ObjectStore`.

Records and models are written once, with `If-None-Match: *`. If the key is taken, S3 answers 412, and the caller gets
the object that is there. A large object is written in parts by `S3Writer`, and read in ranges by `RangedObject`.

`translated(what)` turns boto3's errors into `ObjectNotFound` or `TransientError`, with `what` in the message, and lets
all others pass. `is_precondition` recognises the 412. `NO_VERSION` is the version id of objects in a bucket without
versioning. A body is either bytes, or an object that gives them part by part (`Parted`), so that they need not all be
in memory.
"""

import base64
import hashlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from io import BytesIO
from typing import TYPE_CHECKING, Any, Final, cast

from botocore.exceptions import ClientError

from edgetrain import limits
from edgetrain.common.pieces import COPIED_BYTES, Body, Parted, PiecesFile, digest_of
from edgetrain.errors import DataInvalid, ObjectNotFound, TransientError
from edgetrain.federated.headers import ByteSource
from edgetrain.storage.base import NO_VERSION, ListedObject, StoredObject, StoredVersion, Written
from edgetrain.storage.failures import code_of, is_precondition, translated

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client


#: S3's errors for an unknown version id, or that of a delete marker; a HEAD response has no body, only the status.
NO_VERSION_ID = frozenset({"400", "405", "InvalidArgument", "MethodNotAllowed"})
BINARY = "application/octet-stream"
#: The most objects that S3 deletes in one request.
DELETED_AT_ONCE: Final = 1000


@dataclass(frozen=True)
class RangedObject:
    """One version of an object, read by ranges."""

    client: "S3Client"
    bucket: str
    key: str
    version_id: str
    size: int

    def read_into(self, offset: int, buffer: memoryview) -> None:
        """Fill `buffer` from byte `offset`.

        Raises:
            ObjectNotFound: the version no longer exists.
            TransientError: the connection broke, or the answer was too short or had another range.
        """
        want = len(buffer)
        if not want:
            return
        what = f"s3://{self.bucket}/{self.key}"
        span = f"{offset}-{offset + want - 1}"
        with translated(what):
            # `NO_VERSION` reads the current version, without naming one.
            version = _version(None if self.version_id == NO_VERSION else self.version_id)
            reply = self.client.get_object(Bucket=self.bucket, Key=self.key, Range=f"bytes={span}", **version)
            got = 0
            body: Any = reply["Body"]
            with body:
                # HTTP lets a server ignore the range. It then sends the whole object, without this header.
                sent = reply.get("ContentRange") or f"bytes 0-{self.size - 1}/{self.size}"
                if not sent.startswith(f"bytes {span}/"):
                    raise TransientError(
                        f"{what}: asked for bytes {span}, and got {sent}: "
                        "expected a server or proxy that supports ranges"
                    )
                # urllib3 copies what it reads, so reading in small pieces bounds the extra memory.
                while got < want and (count := body.readinto(buffer[got : got + limits.MIB])):
                    got += count
        if got != want:
            raise TransientError(f"{what}: got {got} of {want} bytes")


class S3ObjectStore:
    """One bucket of S3."""

    #: How many reads a caller should start before it needs their content, such as of further updates while one is
    #: summed. Each needs at most 8 MiB of memory.
    ahead: Final = 3

    def __init__(self, client: "S3Client", bucket: str) -> None:
        self.client = client
        self.bucket = bucket

    def get(self, key: str, *, version_id: str | None = None) -> bytes:
        """Return the whole object. Raises `ObjectNotFound` if there is none."""
        with translated(f"s3://{self.bucket}/{key}"):
            return self.client.get_object(Bucket=self.bucket, Key=key, **_version(version_id))["Body"].read()

    def pieces(self, key: str) -> Iterator[bytes]:
        """Yield the object's content. Raises `ObjectNotFound` if there is none."""
        with (
            translated(f"s3://{self.bucket}/{key}"),
            closing(self.client.get_object(Bucket=self.bucket, Key=key)["Body"]) as body,
        ):
            yield from body.iter_chunks(COPIED_BYTES)

    def find(self, key: str, *, version_id: str | None = None) -> StoredObject | None:
        """Return the object under `key`, or None."""
        try:
            with translated(f"s3://{self.bucket}/{key}"):
                # S3 returns the object's SHA-256 only with `ChecksumMode`.
                head = self.client.head_object(
                    Bucket=self.bucket, Key=key, ChecksumMode="ENABLED", **_version(version_id)
                )
        except ObjectNotFound:
            return None
        except ClientError as error:
            if version_id is None or code_of(error) not in NO_VERSION_ID:
                raise
            return None
        return StoredObject(
            key,
            head.get("VersionId", NO_VERSION),
            _hex(head.get("ChecksumSHA256")),
            head["ContentLength"],
            head["LastModified"].timestamp() if "LastModified" in head else None,
        )

    def open(self, key: str, *, version_id: str, size: int) -> ByteSource:
        """Open the object for reading by ranges; this sends no request."""
        return RangedObject(self.client, self.bucket, key, version_id, size)

    def put_once(self, key: str, body: Body, *, content_type: str = BINARY) -> Written:
        """Store an object unless the key has one; S3 checks the SHA-256 that is sent with it.

        The result has the object that is now there, and whether this call has created it. An existing object is not
        compared with `body`.
        """
        return self.put_hashed_once(key, body, digest_of(body), content_type=content_type)

    def put_hashed_once(self, key: str, body: bytes | Parted, sha256: bytes, *, content_type: str = BINARY) -> Written:
        """Do the same as `put_once` for a body whose SHA-256 is known. Raises `DataInvalid` if it has another one."""
        try:
            return Written(self._put(key, body, sha256, content_type, IfNoneMatch="*"), created=True)
        except ClientError as error:
            if code_of(error) == "BadDigest":
                raise DataInvalid(
                    f"s3://{self.bucket}/{key} was not stored: expected the SHA-256 {sha256.hex()}"
                ) from error
            if not is_precondition(error):
                raise
        return Written(self._find_existing(key), created=False)

    def put(self, key: str, body: bytes, *, content_type: str = BINARY) -> StoredObject:
        """Store an object and replace an existing one."""
        return self._put(key, body, digest_of(body), content_type)

    def writer(self, key: str) -> "S3Writer":
        """Return a writer for a write-once object in pieces."""
        return S3Writer(self, key)

    def keys(self, prefix: str) -> Iterator[str]:
        """Yield the keys under `prefix`, in order."""
        return (entry["Key"] for entry in self._entries(prefix))

    def list_folders(self, prefix: str) -> Iterator[str]:
        """Yield the names of the folders directly below `prefix`, which ends with a slash."""
        with translated(f"s3://{self.bucket}/{prefix}"):
            for page in self.client.get_paginator("list_objects_v2").paginate(
                Bucket=self.bucket, Prefix=prefix, Delimiter="/"
            ):
                yield from (one["Prefix"][len(prefix) : -1] for one in page.get("CommonPrefixes", []))

    def listing(self, prefix: str) -> Iterator[ListedObject]:
        """Yield the objects under `prefix`, in order, each with its ETag."""
        for entry in self._entries(prefix):
            yield ListedObject(entry["Key"], entry["ETag"], entry["Size"], entry["LastModified"].timestamp())

    def _entries(self, prefix: str) -> Iterator[Mapping[str, Any]]:
        with translated(f"s3://{self.bucket}/{prefix}"):
            for page in self.client.get_paginator("list_objects_v2").paginate(Bucket=self.bucket, Prefix=prefix):
                yield from page.get("Contents", [])

    def versions(self, prefix: str) -> Iterator[StoredVersion]:
        """Yield the versions and delete markers under `prefix`."""
        with translated(f"s3://{self.bucket}/{prefix}"):
            # `after` has the markers at which the next page begins, and is None after the last page.
            after: Any = {}
            # No paginator is used, because a boto3 client that signs with the rights of one federated client has none
            # (`server/state/sessions.py`).
            while after is not None:
                page = self.client.list_object_versions(Bucket=self.bucket, Prefix=prefix, **after)
                markers = {"KeyMarker": page.get("NextKeyMarker"), "VersionIdMarker": page.get("NextVersionIdMarker")}
                after = {name: value for name, value in markers.items() if value} if page.get("IsTruncated") else None
                entries: list[Any] = [*page.get("Versions", []), *page.get("DeleteMarkers", [])]
                for entry in entries:
                    yield StoredVersion(
                        entry["Key"],
                        entry["VersionId"],
                        entry["LastModified"].timestamp(),
                        entry["IsLatest"],
                        entry.get("Size", 0),
                    )

    def delete(self, versions: Sequence[StoredVersion]) -> None:
        """Delete these versions permanently."""
        with translated(f"s3://{self.bucket}"):
            delete_objects(
                self.client, self.bucket, [{"Key": one.key, "VersionId": one.version_id} for one in versions]
            )

    def presigned(self, key: str, *, seconds: int) -> str:
        """Return a URL from which anyone may read the object for `seconds`, if this client may.

        This sends no request. The response forbids caching, or images and models would outlast a browser's sign-out.
        """
        params = {"Bucket": self.bucket, "Key": key, "ResponseCacheControl": "no-store"}
        return self.client.generate_presigned_url("get_object", Params=params, ExpiresIn=seconds)

    def presigned_put(self, key: str, *, size: int, sha256: str | None, seconds: int) -> tuple[str, dict[str, str]]:
        """Return a URL that accepts one object under `key`, and the headers that the upload must have.

        The signature covers the `size`, the `sha256` and the condition that the key is free, so S3 refuses other bytes.
        Without `sha256`, any content of that size is accepted. The URL is valid for `seconds`.
        """
        headers = {"If-None-Match": "*"}
        params = {"Bucket": self.bucket, "Key": key, "ContentLength": size, "IfNoneMatch": "*"}
        if sha256 is not None:
            checksum = base64.b64encode(bytes.fromhex(sha256)).decode()
            params["ChecksumSHA256"] = checksum
            headers["x-amz-checksum-sha256"] = checksum
        return self.client.generate_presigned_url("put_object", Params=params, ExpiresIn=seconds), headers

    def _put(self, key: str, body: bytes | Parted, sha256: bytes, content_type: str, **condition: Any) -> StoredObject:
        """Send one PUT, with `condition` as further arguments. `PiecesFile` lets boto3 read parts like a file."""
        with translated(f"s3://{self.bucket}/{key}"):
            reply = self.client.put_object(
                Bucket=self.bucket,
                Key=key,
                Body=body if isinstance(body, bytes | bytearray) else cast("Any", PiecesFile(body)),
                ContentType=content_type,
                ChecksumSHA256=base64.b64encode(sha256).decode(),
                **condition,
            )
        return StoredObject(key, reply.get("VersionId", NO_VERSION), sha256.hex(), len(body))

    def _find_existing(self, key: str) -> StoredObject:
        """Return the object that a write-once put found."""
        stored = self.find(key)
        if stored is None:  # deleted meanwhile: the retry will store it
            raise TransientError(f"s3://{self.bucket}/{key} no longer exists")
        return stored


class S3Writer:
    """Writes an object in pieces: parts are sent as soon as they are full; a small object is one PUT.

    The object is write-once. If a retried step finds it already there, `finish` succeeds only if the bytes are equal.
    """

    PART_BYTES = limits.PART_BYTES

    def __init__(self, store: S3ObjectStore, key: str) -> None:
        self._store = store
        self._key = key
        # The id of the multipart upload, once the first part is sent. `restart` sets the other attributes.
        self._upload: str | None = None
        self.restart()

    def restart(self) -> None:
        """Discard everything written so far."""
        self.abort()
        self._buffer = BytesIO()
        self._parts: list[dict[str, Any]] = []
        self._digest = hashlib.sha256()
        self._size = 0

    def write(self, piece: bytes | bytearray | memoryview) -> None:
        """Append `piece`; send a part when it is full."""
        view = memoryview(piece).cast("B")
        self._digest.update(view)
        self._size += len(view)
        while len(view):
            room = self.PART_BYTES - self._buffer.tell()
            self._buffer.write(view[:room])
            view = view[room:]
            if self._buffer.tell() == self.PART_BYTES:
                self._send_part()

    def finish(self) -> Written:
        """Make the object visible, unless one exists already.

        Raises:
            DataInvalid: the existing one has other bytes.
        """
        created, version = self._finish()
        return Written(StoredObject(self._key, version, self._digest.hexdigest(), self._size), created)

    def _finish(self) -> tuple[bool, str]:
        """Return whether this call stored the object, and the stored version."""
        # No multipart upload was begun, so everything fits into one part, and is sent as a plain PUT.
        if self._upload is None:
            written = self._store.put_hashed_once(self._key, self._buffer.getvalue(), self._digest.digest())
            equal = written.stored.sha256 == self._digest.hexdigest()
            # An existing object may have no checksum, so only reading it shows whether it is equal.
            version = written.stored.version_id if equal else self._equal_version()
            return written.created, version
        if self._buffer.tell():
            self._send_part()
        try:
            with translated(self._what):
                reply = self._store.client.complete_multipart_upload(
                    **self._target,
                    UploadId=self._upload,
                    MultipartUpload={"Parts": self._parts},  # type: ignore[typeddict-item]
                    IfNoneMatch="*",
                )
        except ClientError as error:
            if not is_precondition(error):
                raise
            self.abort()
            return False, self._equal_version()
        self._upload = None
        return True, reply.get("VersionId", NO_VERSION)

    def _equal_version(self) -> str:
        """Read the stored object, check that it equals what was written, and return its version."""
        digest = hashlib.sha256()
        with translated(self._what):
            reply = self._store.client.get_object(**self._target)
            for piece in reply["Body"].iter_chunks(COPIED_BYTES):
                digest.update(piece)
        if digest.digest() != self._digest.digest():
            raise DataInvalid(
                f"{self._what} holds other bytes (SHA-256 {digest.hexdigest()}) than were made now: "
                f"expected {self._digest.hexdigest()}"
            )
        return reply.get("VersionId", NO_VERSION)

    def abort(self) -> None:
        """Discard the parts that were sent."""
        upload = self._upload
        self._upload = None
        if upload is not None:
            with translated(self._what):
                self._store.client.abort_multipart_upload(**self._target, UploadId=upload)

    @property
    def _target(self) -> dict[str, Any]:
        return {"Bucket": self._store.bucket, "Key": self._key}

    @property
    def _what(self) -> str:
        return f"s3://{self._store.bucket}/{self._key}"

    def _send_part(self) -> None:
        with translated(self._what):
            if self._upload is None:
                self._upload = self._store.client.create_multipart_upload(**self._target)["UploadId"]
            number = len(self._parts) + 1
            reply = self._store.client.upload_part(
                **self._target,
                UploadId=self._upload,
                PartNumber=number,
                Body=self._buffer.getvalue(),  # makes no copy
            )
        self._parts.append({"PartNumber": number, "ETag": reply["ETag"]})
        self._buffer = BytesIO()


def delete_objects(s3: "S3Client", bucket: str, objects: Sequence[Mapping[str, str]]) -> None:
    """Delete objects, given by `Key` and optionally `VersionId`.

    Raises:
        ClientError: S3 could not delete one of them (it answers 200 and lists those).
    """
    for start in range(0, len(objects), DELETED_AT_ONCE):
        some: Any = objects[start : start + DELETED_AT_ONCE]
        reply = s3.delete_objects(Bucket=bucket, Delete={"Objects": some, "Quiet": True})
        for refused in reply.get("Errors", []):
            details: Any = {key: refused.get(key, "") for key in ("Code", "Message")}
            raise ClientError({"Error": details}, f"DeleteObjects of {refused['Key']}")


def _version(version_id: str | None) -> Any:
    """Return the keyword arguments that select a version, because boto3 refuses a `VersionId` of None."""
    return {} if version_id is None else {"VersionId": version_id}


def _hex(checksum: str | None) -> str:
    """Convert S3's base64 SHA-256 into hex.

    The result is empty if there is none, or if it is the checksum of checksums of an object uploaded in parts.
    """
    return "" if checksum is None or "-" in checksum else base64.b64decode(checksum).hex()
