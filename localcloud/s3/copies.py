"""CopyObject and UploadPartCopy. A copy of a whole object ends up sharing its file: equal bodies are stored once.

A copy has two steps, so that the locks of two keys are never held together. `take` copies the body under the source's
lock, and `copy_object` or `copy_part` stores it under the target's. A `version` or `source` is the record of one
version of an object (`objects.StoredObject`), and a `Blob` is a body's file.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final
from xml.sax.saxutils import escape

from localcloud.s3 import checksums, encryption, objects, reads, uploads, writes
from localcloud.s3.addressing import Address
from localcloud.s3.blobs import Blob, BlobStore
from localcloud.s3.body import Checksum, Received
from localcloud.s3.conditions import check_write, is_not_modified
from localcloud.s3.errors import invalid_argument, invalid_request, precondition_failed
from localcloud.wsgi import Reply, Request

RANGE: Final = re.compile(r"bytes=(\d+)-(\d+)")
#: Conditions of a read. With the prefix `x-amz-copy-source-`, they apply to the source of a copy.
CONDITIONS: Final = ("if-match", "if-none-match", "if-modified-since", "if-unmodified-since")
#: The standard headers that are stored with an object, and that a copy inherits along with the user's metadata.
SYSTEM_METADATA: Final = (
    "content-type",
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "expires",
)


@dataclass(frozen=True)
class Taken:
    """The source of a copy: its record, and a temporary copy of its body, which the caller has to discard."""

    version: Any
    blob: Blob


def take(request: Request, source: Address, version_id: str | None, store: BlobStore) -> Taken:
    """Copy the source's body, or the requested range of it, to a temporary file. Call this under the source's lock.

    Raises:
        S3Error: the source does not exist, or does not meet a condition of the request.
    """
    version = reads.find_version(source, version_id)
    encryption.require_key(request, encryption.of_version(version), encryption.READS, source.bucket, source.key)
    prefix = "x-amz-copy-source-"
    conditions = {name: request.header(prefix + name) for name in CONDITIONS}
    # A `Request` wraps a WSGI environment, in which the header `if-match` is named `HTTP_IF_MATCH`.
    condition_headers = {f"HTTP_{name.upper().replace('-', '_')}": value for name, value in conditions.items() if value}
    # The conditions are evaluated as those of a GET. If that would be answered with 304, a copy fails with 412.
    if is_not_modified(Request({"REQUEST_METHOD": "GET", **condition_headers}), version):
        raise precondition_failed()
    start, length = _range(request.header("x-amz-copy-source-range"), version.size)
    return Taken(version, store.receive(version.buffer.blob.read(start, length)))


def _range(header: str, size: int) -> tuple[int, int]:
    """Return start and length of the range in the header, whose end is inclusive. Without one it is the whole body."""
    if not header:
        return 0, size
    match = RANGE.fullmatch(header)
    if match is None or not int(match[1]) <= int(match[2]) < size:
        raise invalid_argument(f"Range specified is not valid for source object of size: {size}")
    return int(match[1]), int(match[2]) - int(match[1]) + 1


def copy_object(request: Request, address: Address, taken: Taken, store: BlobStore) -> Reply:
    """Create a new version with the source's body, and with the source's metadata or new metadata."""
    bucket = objects.bucket_named(address.bucket)
    # This applies the request's own conditions, such as `If-None-Match`, to the target.
    check_write(request, objects.current_object(bucket, address.key))
    source = taken.version
    replaces = request.header("x-amz-metadata-directive").upper() == "REPLACE"
    description = _described(request, source, replaces=replaces)
    is_same = source.bucket_name == address.bucket and source.name == address.key
    # Copying the current version onto itself is allowed only if the request changes something about it.
    changes = (
        replaces
        or description.storage_class != source.storage_class
        or description.redirect is not None
        or request.header("x-amz-server-side-encryption")
    )
    if is_same and not changes and source is objects.current_object(bucket, address.key):
        raise invalid_request(
            "This copy request is illegal because it is trying to copy an object to itself without changing the "
            "object's metadata, storage class, website redirect location or encryption attributes."
        )
    encrypted = description.encrypted or encryption.of_bucket(bucket)
    encryption.require_key(request, encrypted, encryption.WRITES, address.bucket, address.key)
    checksum = _checksum(request, source, taken.blob)
    version = writes.new_version(bucket, address.key, Received(taken.blob, checksum), description, store)
    objects.notify(bucket, version, objects.Event.OBJECT_CREATED_COPY_EVENT)
    headers = writes.version_header(version) | objects.encryption_of(version)
    if source.version_id != objects.NULL:
        headers["x-amz-copy-source-version-id"] = source.version_id
    return _result("CopyObjectResult", version, headers)


def copy_part(request: Request, address: Address, taken: Taken, store: BlobStore) -> Reply:
    """Add the source's body, or a range of it, to an upload."""
    part = uploads.new_part(request, address, Received(taken.blob, None), store)
    return _result("CopyPartResult", part, objects.encryption_of(part))


def _described(request: Request, source: Any, *, replaces: bool) -> objects.Described:
    """Return the copy's description. Metadata and tags are the source's, unless the request says to replace them."""
    description = writes.described(request)
    if not replaces:
        description = replace(description, metadata=_metadata(source.metadata))
    if request.header("x-amz-tagging-directive").upper() != "REPLACE":
        description = replace(description, tags=objects.tags_of(source))
    return description


def _metadata(metadata: Mapping[str, Any]) -> dict[str, str]:
    kept = {str(name): str(value) for name, value in metadata.items()}
    return {n: v for n, v in kept.items() if n.lower().startswith("x-amz-meta-") or n.lower() in SYSTEM_METADATA}


def _checksum(request: Request, source: Any, blob: Blob) -> Checksum | None:
    """Compute the copy's checksum, with the requested algorithm or else the source's."""
    requested_algorithm = request.header("x-amz-checksum-algorithm")
    algorithm = checksums.algorithm_named(requested_algorithm) if requested_algorithm else source.checksum_algorithm
    if not algorithm:
        return None
    hashed = checksums.ALGORITHMS[algorithm]()
    for piece in blob.read():
        hashed.update(piece)
    return Checksum(algorithm, checksums.encoded(hashed.digest()))


def _result(name: str, version: Any, headers: Mapping[str, str]) -> Reply:
    """Return the XML response with the root element `name`, for a new version or a new part."""
    moment = version.last_modified_ISO8601
    body = (
        f'<?xml version="1.0" encoding="UTF-8"?>\n<{name} xmlns="{writes.NAMESPACE}">'
        f"<LastModified>{moment}</LastModified><ETag>{escape(version.etag)}</ETag></{name}>"
    )
    return Reply.of(200, body.encode(), writes.XML, dict(headers))
