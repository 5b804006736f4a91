"""PutObject, DeleteObject and DeleteObjects, called under the keys' locks."""

import hashlib
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from typing import Any, Final
from urllib.parse import parse_qsl

from localcloud import limits
from localcloud.moto_internals import metadata_from_headers
from localcloud.s3 import checksums, encryption, objects
from localcloud.s3.addressing import Address
from localcloud.s3.blobs import BlobStore
from localcloud.s3.body import Received
from localcloud.s3.conditions import check_write
from localcloud.s3.errors import S3Error, malformed_xml, not_implemented
from localcloud.wsgi import Reply, Request

NAMESPACE: Final = "http://s3.amazonaws.com/doc/2006-03-01/"
MAX_DELETED: Final = 1000
USER_METADATA: Final = "x-amz-meta-"
XML: Final = "application/xml"
#: Headers that moto stores as metadata, and S3 does not return.
NOT_METADATA: Final = frozenset({"content-md5", "x-amz-website-redirect-location"})
UNSUPPORTED: Final = (
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-object-lock-legal-hold",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-write-offset-bytes",
)


def refuse_unsupported(request: Request) -> None:
    """Raise an error for features that a write requests and this cloud lacks."""
    for name in UNSUPPORTED:
        if request.header(name):
            raise not_implemented(name)


def check_sizes(request: Request, address: Address) -> None:
    """Raise `S3Error` if a request's key or user metadata are longer than S3 allows."""
    if len(address.key.encode()) > limits.S3_KEY_BYTES:
        raise S3Error(400, "KeyTooLongError", "Your key is too long")
    sent = request.headers(USER_METADATA)
    if sum(len(name.removeprefix(USER_METADATA) + value) for name, value in sent.items()) > limits.S3_METADATA_BYTES:
        raise S3Error(400, "MetadataTooLarge", "Your metadata headers exceed the maximum allowed metadata size")


def described(request: Request) -> objects.Described:
    """Read the description of a new object from the request's headers."""
    # `request.headers` does not return the content type, which WSGI keeps apart. The default is S3's.
    sent = request.headers("") | {"content-type": request.header("content-type", "binary/octet-stream")}
    # moto selects the headers that are metadata. Those that describe only this request are then dropped.
    metadata = {
        name: value
        for name, value in metadata_from_headers(sent).items()
        if name.lower() not in NOT_METADATA and not name.lower().startswith(("x-amz-checksum-", "x-amz-content-"))
    }
    encodings = [part.strip() for part in metadata.pop("content-encoding", "").split(",")]
    # `aws-chunked` describes the transfer, not the object.
    kept = ",".join(encoding for encoding in encodings if encoding and encoding != "aws-chunked")
    if kept:
        metadata["content-encoding"] = kept
    return objects.Described(
        metadata=metadata,
        storage_class=objects.check_storage_class(request.header("x-amz-storage-class", "STANDARD")),
        encrypted=encryption.asked(request),
        tags=dict(parse_qsl(request.header("x-amz-tagging"), keep_blank_values=True)),
        acl=request.header("x-amz-acl") or None,
        redirect=request.header("x-amz-website-redirect-location") or None,
    )


def put_object(request: Request, address: Address, received: Received, store: BlobStore) -> Reply:
    """Create a new version of the key with the received body."""
    bucket = objects.bucket_named(address.bucket)
    check_write(request, objects.current_object(bucket, address.key))
    about = described(request)
    encrypted = about.encrypted or encryption.of_bucket(bucket)
    encryption.require_key(request, encrypted, encryption.WRITES, address.bucket, address.key)
    version = new_version(bucket, address.key, received, about, store)
    objects.notify(bucket, version, objects.Event.OBJECT_CREATED_PUT_EVENT)
    headers = {"ETag": version.etag, **objects.encryption_of(version), **objects.checksum_of(version)}
    return Reply(200, headers | version_header(version) | {"Content-Length": "0"})


def new_version(
    bucket: Any, key: str, received: Received, about: objects.Described, store: BlobStore
) -> objects.StoredObject:
    """Add a version that was sent (or copied) as a whole."""
    version = objects.StoredObject(
        key,
        # This returns only when the body is on disk, so the version survives a restart.
        store.own_lastingly(received.blob),
        bucket=bucket,
        version_id=objects.new_version_id(bucket),
        etag=received.blob.md5.hex(),
        about=about,
    )
    version.set_checksum(received.checksum)
    objects.add(bucket, version)
    objects.set_tags(version, about.tags)
    return version


def delete_object(request: Request, address: Address) -> Reply:
    """Delete a key or one of its versions, if it exists."""
    bucket = objects.bucket_named(address.bucket)
    if request.header("if-match"):
        check_write(request, objects.current_object(bucket, address.key))
    return Reply(204, objects.delete(bucket, address.key, request.query.get("versionId")).headers)


def objects_to_delete(request: Request, body: bytes) -> list[tuple[str, str | None]]:
    """Return the keys and versions in a DeleteObjects request.

    Raises:
        S3Error: the request is malformed, has too many keys, or does not match its checksum.
    """
    if md5 := request.header("content-md5"):
        checksums.check_content_md5(md5, hashlib.md5(body, usedforsecurity=False).digest())
    listed = [(entry["Key"], entry.get("VersionId") or None) for entry in elements(body, "Object") if "Key" in entry]
    if not 1 <= len(listed) <= MAX_DELETED:
        raise malformed_xml()
    return listed


def is_quiet(body: bytes) -> bool:
    """Return whether a DeleteObjects request asks for a response that lists only the errors."""
    # The caller has already passed this body to `objects_to_delete`, which refuses malformed XML.
    root = ET.fromstring(body)  # noqa: S314 (expat expands no external entities)
    return any(local_name(element) == "Quiet" and (element.text or "").strip() == "true" for element in root)


def elements(body: bytes, name: str) -> Iterator[dict[str, str]]:
    """Yield each child `name` of an XML body's root, as a mapping of its own children's names to their texts."""
    try:
        root = ET.fromstring(body)  # noqa: S314
    except ET.ParseError as error:
        raise malformed_xml() from error
    for element in root:
        if local_name(element) == name:
            yield {local_name(child): child.text or "" for child in element}


def local_name(element: "ET.Element[Any]") -> str:
    """Return an element's name without its namespace."""
    # ElementTree writes a tag as `{namespace}name`.
    return str(element.tag).rsplit("}", 1)[-1]


def version_header(version: Any) -> dict[str, str]:
    return {"x-amz-version-id": version.version_id} if objects.bucket_keeps_versions(version) else {}
