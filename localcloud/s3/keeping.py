"""Save buckets and versions of objects as rows of the store, and restore them.

A bucket is saved as the requests that created and configured it, which are repeated at the next start. Each key is one
row with the list of its versions, which refer to their bodies by SHA-256.

moto holds buckets and objects only in memory. The *store* is the embedded cloud's database on disk, and `settle`
returns once its queued changes are written. The bodies are files (*blobs*) with reference counts: `hold` adds a
reference, closing its result removes it, and a file without references is deleted.
"""

import json
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any, Final

from localcloud.durable import KeptRequests, Row, Store
from localcloud.durable.bodies import check_body
from localcloud.durable.stopped import OBJECT
from localcloud.errors import StoreUnreadable
from localcloud.moto_internals import (
    ETAG_FIELD,
    OBJECT_FIELDS,
    FakeAcl,
    FakeDeleteMarker,
    FakeGrant,
    FakeGrantee,
    FakeKey,
    expiry_of,
    get_canned_acl,
)
from localcloud.s3 import objects
from localcloud.s3.addressing import Address
from localcloud.s3.blobs import Blob, BlobStore, DiskBuffer
from localcloud.wsgi import Environ, Reply, Request

#: The kind of the store's rows with a bucket's requests. `OBJECT` is that of the rows with a key's versions.
BUCKET: Final = "bucket"
#: Attributes of moto's record of a version that are saved unchanged. Restoring requires each of them in the row, so
#: adding a name would make existing data folders unreadable.
PLAIN: Final = (
    *("website_redirect_location", "checksum_algorithm", "checksum_value", "checksum_type", "checksum_parts"),
    *("encryption", "kms_key_id", "bucket_key_enabled", "lock_mode", "lock_legal_status", "lock_until"),
    *(*OBJECT_FIELDS, "upload_id", "contentsize"),
)


class ObjectKeeper:
    """Saves the changes of a request before it is answered. The caller holds the locks of the changed keys."""

    def __init__(self, store: Store, blobs: BlobStore) -> None:
        self._store = store
        self._blobs = blobs
        self._requests = KeptRequests(store, BUCKET, "s3")
        #: (bucket, key) -> references to the bodies that its row names. They are held until its next row is on disk.
        self._named: dict[tuple[str, str], list[DiskBuffer]] = {}

    def keep_key(self, bucket: str, key: str) -> None:
        """Save the current versions of a key."""
        record = objects.backend().buckets.get(bucket)
        versions = objects.versions_of(record, key) if record is not None else []
        # A `FakeKey` is a version with a body, as opposed to a delete marker. The row holds its own references, so that
        # the files outlast the deletion of the versions from memory.
        named = [self._blobs.hold(version.buffer.blob) for version in versions if isinstance(version, FakeKey)]
        before = self._named.pop((bucket, key), [])
        if versions:
            self._named[bucket, key] = named
            text = json.dumps([_version_row(version) for version in versions])
            self._store.put(Row(OBJECT, bucket, key, text))
        else:
            self._store.delete(OBJECT, bucket, key)
        self._store.settle()
        # The old row's bodies are released only now: after a crash before this point, that row would still need them.
        for buffer in before:
            buffer.close()

    def keep_bucket(self, request: Request, address: Address, body: bytes) -> None:
        """Save a successful request that created a bucket or changed one of its settings."""
        # The query names the setting, such as `cors=`, and is empty for the bucket's creation. Only the last request of
        # each slot is kept.
        slot = "&".join(f"{name}={value}" for name, value in sorted(request.query.items()))
        if request.method == "DELETE":
            self._requests.forget(address.bucket, slot)
        else:
            self._requests.keep(address.bucket, slot, request, body)
        self._store.settle()

    def drop_bucket(self, bucket: str) -> None:
        """Remove a deleted bucket, which was empty."""
        self._requests.drop(bucket)
        self._store.settle()

    # --- restoring

    def restore(self, answer: Callable[[Environ], Reply]) -> int:
        """Restore every bucket and version, and delete unused bodies. Return the number of objects.

        `answer` handles the saved requests that created and configured the buckets.

        Raises:
            StoreUnreadable: a bucket cannot be created, or a body is missing or has another length.
        """
        self._requests.make_again(answer)
        count = 0
        # A row's `owner` is the bucket, and its `name` the key.
        for row in self._store.rows(OBJECT):
            bucket = objects.backend().buckets.get(row.owner)
            if bucket is None:
                raise StoreUnreadable(f"the store has s3://{row.owner}/{row.name} and no bucket of that name")
            versions = [self._restored(bucket, row.name, version) for version in json.loads(row.text)]
            bucket.keys.setlist(row.name, versions)
            held = [self._blobs.hold(version.buffer.blob) for version in versions if isinstance(version, FakeKey)]
            self._named[row.owner, row.name] = held
            # A key counts as an object unless its current version, the last one, is a delete marker.
            count += isinstance(versions[-1], FakeKey)
        self._blobs.sweep()
        return count

    def _restored(self, bucket: Any, key: str, row: Mapping[str, Any]) -> Any:
        """Return moto's record of one version or delete marker, from the dictionary that `_version_row` has made."""
        # Only a delete marker has no body.
        if "sha256" not in row:
            return _marker(key, row)
        blob = Blob(self._blobs.path_of(row["sha256"]), row["sha256"], row["contentsize"], bytes.fromhex(row["md5"]))
        check_body(blob.path, blob.size, bucket.name, key)
        version = objects.StoredObject(
            key,
            self._blobs.hold(blob),
            bucket=bucket,
            version_id=row["version"],
            etag=row[ETAG_FIELD],
            about=objects.Described(tags=row["tags"]),
        )
        for name in PLAIN:
            setattr(version, name, row[name])
        version.last_modified = datetime.fromisoformat(row["modified"])
        version.part_sizes = tuple(row["parts"])
        version.set_metadata(row["metadata"], replace=False)
        version.set_acl(_acl(row["acl"]))
        if row["expiry"]:
            version.set_expiry(datetime.fromisoformat(row["expiry"]))
        # moto keeps tags outside the version's record, so the constructor above has not stored them.
        if row["tags"]:
            objects.set_tags(version, row["tags"])
        return version


def _version_row(version: Any) -> dict[str, Any]:
    """Return one entry of the JSON list in a key's row. `parts` has the sizes of a multipart upload's parts."""
    about = {"version": version.version_id, "modified": version.last_modified.isoformat()}
    if isinstance(version, FakeDeleteMarker):
        return about
    blob = version.buffer.blob
    return about | {
        "sha256": blob.sha256,
        "md5": blob.md5.hex(),
        "metadata": {str(name): str(value) for name, value in version.metadata.items()},
        "tags": objects.tags_of(version),
        "acl": _grants(version.acl),
        "parts": list(version.part_sizes),
        "expiry": expiry.isoformat() if (expiry := expiry_of(version)) else None,
        **{name: getattr(version, name) for name in PLAIN},
    }


def _marker(key: str, row: Mapping[str, Any]) -> Any:
    marker = objects.new_marker(key, row["version"])
    marker.last_modified = datetime.fromisoformat(row["modified"])
    return marker


def _grants(acl: Any) -> list[Any] | None:
    """Return the grants of an access control list, or None if it is private."""
    # moto's lists have no comparison by value, so their texts are compared.
    if acl is None or repr(acl) == repr(get_canned_acl("private")):
        return None
    return [
        [[[grantee.id, grantee.uri, grantee.display_name] for grantee in grant.grantees], grant.permissions]
        for grant in acl.grants
    ]


def _acl(grants: list[Any] | None) -> Any:
    """Return moto's access control list for a result of `_grants`."""
    if grants is None:
        return get_canned_acl("private")
    return FakeAcl([FakeGrant([FakeGrantee(*grantee) for grantee in grantees], rights) for grantees, rights in grants])
