"""Objects and their versions in moto's buckets, with S3's exact rules for the list of versions.

moto is the library that imitates AWS's services. Its `put_object` keeps bodies in memory, and drops versions in buckets
without (or with suspended) versioning. So the handlers in this package (`reads.py`, `writes.py`, `uploads.py` and
others) store and delete objects through this module. moto's buckets and its operations for listing are used unchanged.

A `bucket` here is moto's bucket object. Its `keys` map each key to a list of entries, the oldest first. An entry is a
version (moto's `FakeKey`, here a `StoredObject`) or a delete marker (`FakeDeleteMarker`). A version's *body* is its
content, which a `DiskBuffer` reads from a file. moto has no types, hence the many `Any`.
"""

import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from types import SimpleNamespace
from typing import Any, Final

from localcloud.moto_internals import (
    STORAGE_CLASS,
    FakeDeleteMarker,
    FakeKey,
    body_of,
    get_canned_acl,
    s3_backends,
    s3_notifications,
    set_body,
    set_version_id,
)
from localcloud.place import ACCOUNT, PARTITION, REGION
from localcloud.s3 import encryption
from localcloud.s3.blobs import DiskBuffer
from localcloud.s3.body import Checksum
from localcloud.s3.errors import S3Error, no_such_bucket

# S3's version id of an object that was written while versioning was off or suspended.
NULL: Final = "null"
# The least time between two versions of a key.
TICK: Final = timedelta(milliseconds=1)
# S3's checksum types: over the whole content, or over the checksums of a multipart upload's parts.
WHOLE: Final = "FULL_OBJECT"
COMPOSITE: Final = "COMPOSITE"
Event = s3_notifications.S3NotificationEvent


@dataclass(frozen=True, kw_only=True)
class Described:
    """What a client's request says about an object, apart from its body."""

    metadata: Mapping[str, str] = field(default_factory=dict)
    storage_class: str = "STANDARD"
    #: None: the bucket's default.
    encrypted: encryption.Encryption | None = None
    tags: Mapping[str, str] = field(default_factory=dict)
    #: The name of a canned ACL; None for the bucket's ACL.
    acl: str | None = None
    #: The header `x-amz-website-redirect-location`.
    redirect: str | None = None


class StoredObject(FakeKey):  # type: ignore[misc] # moto is untyped
    """A version whose body is a file."""

    def __new__(cls, *_: Any, **__: Any) -> "StoredObject":
        """Skip moto's list of all instances, which would keep every version in memory."""
        return object.__new__(cls)

    def __init__(
        self, name: Any, buffer: DiskBuffer, *, bucket: Any, version_id: str, etag: str, about: Described
    ) -> None:
        # `name` is the key. For a part of an upload, which is stored in this class too, it is the part's number.
        encrypted = about.encrypted or encryption.of_bucket(bucket)
        super().__init__(
            name=name,
            value=b"",
            account_id=ACCOUNT,
            region_name=bucket.region_name or REGION,
            bucket_name=bucket.name,
            storage=about.storage_class,
            etag=etag,
            is_versioned=version_id != NULL,
            version_id=version_id,
            encryption=encrypted.algorithm,
            kms_key_id=encrypted.key,
            bucket_key_enabled=encrypted.by_bucket,
        )
        body_of(self).close()  # moto's own, in memory
        set_body(self, buffer)
        self.contentsize = buffer.blob.size
        self.set_metadata(dict(about.metadata))
        self.set_acl(get_canned_acl(about.acl) if about.acl else bucket.acl)
        self.website_redirect_location = about.redirect
        #: Id and part sizes of a multipart upload.
        self.upload_id = ""
        self.part_sizes: tuple[int, ...] = ()

    def __deepcopy__(self, _memo: dict[int, Any]) -> "StoredObject":
        """Copy the record without the body. moto copies all versions to list them."""
        copied = object.__new__(type(self))
        copied.__dict__.update(self.__dict__)
        # The copy gets a view of the body, so that closing the copy does not release the file.
        set_body(copied, self.buffer.borrowed())
        return copied

    @property
    def buffer(self) -> DiskBuffer:
        """The body on the disk, which has taken the place of moto's buffer."""
        buffer: DiskBuffer = body_of(self)
        return buffer

    def set_checksum(self, checksum: Checksum | None, kind: str = WHOLE, parts: int = 0) -> None:
        """Store the checksum in moto's attributes.

        `kind` is `WHOLE` or `COMPOSITE`. `parts` is the number of parts, which S3 appends to a composite checksum.
        """
        if checksum is not None:
            self.checksum_algorithm = checksum.algorithm
            self.checksum_value = checksum.value
            self.checksum_type = kind
            self.checksum_parts = parts


def backend() -> Any:
    """Return moto's S3 back end of this account."""
    return s3_backends[ACCOUNT][PARTITION]


def bucket_named(name: str) -> Any:
    """Return moto's bucket. Raises `S3Error` NoSuchBucket."""
    bucket = backend().buckets.get(name)
    if bucket is None:
        raise no_such_bucket()
    return bucket


def versions_of(bucket: Any, key: str) -> list[Any]:
    """Return all versions and delete markers of a key, the oldest first."""
    return bucket.keys.getlist(key, []) or []


def latest_of(bucket: Any, key: str) -> Any:
    """Return the current version or delete marker, or None."""
    versions = versions_of(bucket, key)
    return versions[-1] if versions else None


def current_object(bucket: Any, key: str) -> Any:
    """Return the current version, or None if there is none or a delete marker."""
    latest = latest_of(bucket, key)
    return latest if isinstance(latest, FakeKey) else None


def new_version_id(bucket: Any) -> str:
    """Return the id for a new version or delete marker: a random one with versioning, and otherwise `NULL`."""
    return uuid.uuid4().hex if bucket.versioning_status == "Enabled" else NULL


def add(bucket: Any, version: Any) -> None:
    """Add a version or a delete marker as the current one."""
    # Without versioning, the version id is "null", and such a version replaces the previous one with that id.
    kept = [
        other for other in versions_of(bucket, version.name) if version.version_id != NULL or other.version_id != NULL
    ]
    # moto finds the latest version by its time in milliseconds, so the new one must be later than the one before.
    if kept:
        version.last_modified = max(version.last_modified, kept[-1].last_modified + TICK)
    # A replaced version releases its body when it is garbage-collected, through the finaliser of moto's record.
    bucket.keys.setlist(version.name, [*kept, version])


def new_marker(key: str, version_id: str) -> Any:
    """Create a delete marker with this version id."""
    # moto's constructor expects an object with the key as its `name`.
    marker = FakeDeleteMarker(key=SimpleNamespace(name=key))
    set_version_id(marker, version_id)
    return marker


@dataclass(frozen=True)
class Deleted:
    """The result of a deletion: the id of the removed version or the new marker, and whether that is a marker.

    Without versioning there is no id.
    """

    version_id: str | None = None
    is_marker: bool = False

    @property
    def headers(self) -> dict[str, str]:
        headers = {} if self.version_id is None else {"x-amz-version-id": self.version_id}
        return headers | ({"x-amz-delete-marker": "true"} if self.is_marker else {})


def delete(bucket: Any, key: str, version_id: str | None) -> Deleted:
    """Delete a key (in a versioned bucket, by adding a delete marker), or permanently delete one version."""
    if version_id is not None:
        return _delete_version(bucket, key, version_id)
    # The status is None only if the bucket never had versioning. With suspended versioning, a marker is added.
    if bucket.versioning_status is None:
        if versions_of(bucket, key):
            gone = latest_of(bucket, key)
            bucket.keys.pop(key)
            notify(bucket, gone, Event.OBJECT_REMOVED_DELETE_EVENT)
        return Deleted()
    marker = new_marker(key, new_version_id(bucket))
    add(bucket, marker)
    notify(bucket, marker, Event.OBJECT_REMOVED_DELETE_MARKER_CREATED_EVENT)
    return Deleted(marker.version_id, is_marker=True)


def _delete_version(bucket: Any, key: str, version_id: str) -> Deleted:
    """Remove one version or delete marker for good. An unknown id is not an error, but a locked version is."""
    versions = versions_of(bucket, key)
    gone = next((version for version in versions if version.version_id == version_id), None)
    if gone is None:
        return Deleted(version_id)
    if isinstance(gone, FakeKey) and gone.is_locked(governance_bypass=False):
        raise S3Error(403, "AccessDenied", "Access Denied because object protected by object lock.")
    left = [version for version in versions if version is not gone]
    if left:
        bucket.keys.setlist(key, left)
    elif isinstance(gone, FakeDeleteMarker):
        dict.pop(bucket.keys, key)  # moto's own `pop` would close bodies, which markers do not have
    else:
        bucket.keys.pop(key)
    notify(bucket, gone, Event.OBJECT_REMOVED_DELETE_EVENT)
    return Deleted(version_id, is_marker=isinstance(gone, FakeDeleteMarker))


def notify(bucket: Any, version: Any, event: Any) -> None:
    """Send moto's notifications for an event."""
    s3_notifications.send_event(ACCOUNT, event, bucket, version)


def headers_of(version: Any, *, with_checksum: bool) -> dict[str, str]:
    """Return an object's headers for GET and HEAD, except for its length and range."""
    headers = {
        "ETag": version.etag,
        "Last-Modified": version.last_modified_RFC1123,
        "Accept-Ranges": "bytes",
        **{str(name): str(value) for name, value in version.metadata.items()},
        **encryption_of(version),
    }
    optional = {
        "x-amz-version-id": version.version_id if bucket_keeps_versions(version) else None,
        "x-amz-storage-class": None if version.storage_class == "STANDARD" else version.storage_class,
        "x-amz-website-redirect-location": version.website_redirect_location,
        "x-amz-tagging-count": str(len(tags_of(version))) if tags_of(version) else None,
    }
    headers |= {name: value for name, value in optional.items() if value is not None}
    return headers | (checksum_of(version) if with_checksum else {})


def bucket_keeps_versions(version: Any) -> bool:
    """Return whether the version's bucket has, or had, versioning."""
    return version.version_id != NULL or bucket_named(version.bucket_name).versioning_status is not None


def encryption_of(version: Any) -> dict[str, str]:
    """Return the response headers that describe a version's encryption."""
    headers = {"x-amz-server-side-encryption": version.encryption} if version.encryption else {}
    if version.kms_key_id:
        headers["x-amz-server-side-encryption-aws-kms-key-id"] = version.kms_key_id
    if version.bucket_key_enabled:
        headers["x-amz-server-side-encryption-bucket-key-enabled"] = "true"
    return headers


def checksum_of(version: Any) -> dict[str, str]:
    """Return the headers of the stored checksum."""
    if not version.checksum_algorithm or not version.checksum_value:
        return {}
    kind = version.checksum_type or WHOLE
    value = f"{version.checksum_value}-{version.checksum_parts}" if kind == COMPOSITE else version.checksum_value
    return {f"x-amz-checksum-{version.checksum_algorithm.lower()}": value, "x-amz-checksum-type": kind}


def tags_of(version: Any) -> dict[str, str]:
    return dict(backend().tagger.get_tag_dict_for_resource(version.arn))


def set_tags(version: Any, tags: Mapping[str, str]) -> None:
    """Set the tags of a new version, replacing any tags of the previous one."""
    backend().tagger.delete_all_tags_for_resource(version.arn)
    if tags:
        backend().tagger.tag_resource(version.arn, [{"Key": key, "Value": value} for key, value in tags.items()])


def check_storage_class(name: str) -> str:
    """Return the name of a storage class. Raises `S3Error` if it is unknown."""
    if name not in STORAGE_CLASS:
        raise S3Error(400, "InvalidStorageClass", "The storage class you specified is not valid")
    return name
