"""Multipart uploads of S3: UploadPart and CompleteMultipartUpload.

The caller holds the lock of the object's key for both. moto handles CreateMultipartUpload, after the check in
`begin_upload`, and keeps the record of each upload. The bodies are files of the `BlobStore`. A *version* is one stored
state of an object. Parts have the same class as versions, `StoredObject`.
"""

import hashlib
from bisect import insort
from collections.abc import Iterator
from typing import Any, Final
from xml.sax.saxutils import escape

from localcloud.moto_internals import S3_UPLOAD_PART_MIN_SIZE
from localcloud.s3 import checksums, encryption, objects
from localcloud.s3.addressing import Address
from localcloud.s3.blobs import BlobStore
from localcloud.s3.body import Checksum, Received
from localcloud.s3.conditions import check_write
from localcloud.s3.errors import S3Error, invalid_argument, malformed_xml, no_such_upload
from localcloud.s3.writes import NAMESPACE, XML, elements, version_header
from localcloud.wsgi import Reply, Request

MAX_PARTS: Final = 10_000


def upload_part(request: Request, address: Address, received: Received, store: BlobStore) -> Reply:
    """Add the received body to an upload as a part."""
    part = new_part(request, address, received, store)
    headers = objects.checksum_of(part)
    # The type says how the checksum of a whole object was computed, which does not apply to a part.
    headers.pop("x-amz-checksum-type", None)
    return Reply(200, {"ETag": part.etag, **objects.encryption_of(part), **headers, "Content-Length": "0"})


def new_part(request: Request, address: Address, received: Received, store: BlobStore) -> objects.StoredObject:
    """Add a part to the upload in the request, replacing a part with the same number."""
    bucket = objects.bucket_named(address.bucket)
    upload = upload_of(bucket, address, request.query["uploadId"])
    # As on AWS, uploading a part needs `kms:Decrypt`. `kms:GenerateDataKey` was checked when the upload began.
    encryption.require_key(request, _encrypted(bucket, upload), encryption.READS, address.bucket, address.key)
    number = _part_number(request.query.get("partNumber", ""))
    part = objects.StoredObject(
        number,
        # A part's body is not synced to disk. Only the completed object has to survive a restart (`own_lastingly`).
        store.own(received.blob),
        bucket=bucket,
        version_id=objects.NULL,
        etag=received.blob.md5.hex(),
        about=objects.Described(encrypted=_encrypted(bucket, upload)),
    )
    part.set_checksum(received.checksum)
    if number in upload.parts:
        # This releases the body of the replaced part.
        upload.parts[number].dispose()
    upload.parts[number] = part
    # moto keeps the parts' numbers in a separate, sorted list.
    if number not in upload.partlist:
        insort(upload.partlist, number)
    return part


def upload_of(bucket: Any, address: Address, upload_id: str) -> Any:
    """Return moto's record of an upload. Raises `S3Error` NoSuchUpload."""
    upload = bucket.multiparts.get(upload_id)
    if upload is None or upload.key_name != address.key:
        raise no_such_upload()
    return upload


def complete_upload(request: Request, address: Address, body: bytes, store: BlobStore) -> Reply:
    """Combine an upload's parts to an object. A repeated request gives the same response."""
    bucket = objects.bucket_named(address.bucket)
    upload_id = request.query["uploadId"]
    current = objects.current_object(bucket, address.key)
    # A repeated request: the upload was already completed, and the current object is its result.
    if upload_id not in bucket.multiparts and current is not None and current.upload_id == upload_id:
        return _completed(address, current)
    upload = upload_of(bucket, address, upload_id)
    encryption.require_key(request, _encrypted(bucket, upload), encryption.READS, address.bucket, address.key)
    check_write(request, current)
    parts = _chosen_parts(upload, body)
    version = _joined(bucket, upload, parts, store)
    _check_whole(request, version)
    objects.add(bucket, version)
    objects.set_tags(version, upload.tags or {})
    del bucket.multiparts[upload_id]
    upload.dispose()
    objects.notify(bucket, version, objects.Event.OBJECT_CREATED_COMPLETE_MULTIPART_UPLOAD_EVENT)
    return _completed(address, version)


def begin_upload(request: Request, address: Address) -> None:
    """Check the permission for the upload's KMS key, before moto handles CreateMultipartUpload."""
    encrypted = encryption.asked(request) or encryption.of_bucket(objects.bucket_named(address.bucket))
    encryption.require_key(request, encrypted, encryption.WRITES, address.bucket, address.key)


def _encrypted(bucket: Any, upload: Any) -> encryption.Encryption:
    """Return the encryption of an upload's object: the one that was requested, or else the bucket's default.

    moto does not record whether the upload uses an S3 Bucket Key, so that setting is always taken from the bucket.
    """
    default = encryption.of_bucket(bucket)
    if not upload.sse_encryption or (upload.sse_encryption == default.algorithm and not upload.kms_key_id):
        return default
    return encryption.Encryption(upload.sse_encryption, encryption.arn_of(upload.kms_key_id), default.by_bucket)


def _chosen_parts(upload: Any, body: bytes) -> list[Any]:
    """Return the parts that the request lists, after comparing them with the uploaded ones."""
    chosen: list[Any] = []
    last = 0
    for listed in elements(body, "Part"):
        number = _part_number(listed.get("PartNumber", ""))
        etag = listed.get("ETag", "").strip('"')
        if number <= last:
            raise S3Error(
                400,
                "InvalidPartOrder",
                "The list of parts was not in ascending order. The parts list must be "
                "specified in order by part number.",
            )
        part = upload.parts.get(number)
        if part is None or part.etag.strip('"') != etag:
            raise S3Error(
                400,
                "InvalidPart",
                "One or more of the specified parts could not be found. The part may not have "
                "been uploaded, or the specified entity tag may not match the part's entity tag.",
            )
        # Only the last part may be below the minimum size, so a part is checked once another one follows it.
        if chosen and chosen[-1].size < S3_UPLOAD_PART_MIN_SIZE:
            raise S3Error(
                400, "EntityTooSmall", "Your proposed upload is smaller than the minimum allowed object size."
            )
        chosen.append(part)
        last = number
    if not chosen:
        raise malformed_xml()
    return chosen


def _joined(bucket: Any, upload: Any, parts: list[Any], store: BlobStore) -> objects.StoredObject:
    """Create a version from all parts, with S3's ETag and checksum for multipart uploads."""
    # moto keeps these headers of CreateMultipartUpload among the upload's metadata.
    algorithm = upload.metadata.get("x-amz-checksum-algorithm")
    kind = upload.metadata.get("x-amz-checksum-type") or (
        objects.WHOLE if algorithm in {None, checksums.ALWAYS_WHOLE} else objects.COMPOSITE
    )
    # `whole` hashes the content, and `of_parts` the parts' checksums. `pieces` feeds only the one that `kind` needs.
    whole = checksums.ALGORITHMS[algorithm]() if algorithm else None
    of_parts = checksums.ALGORITHMS[algorithm]() if algorithm else None

    def pieces() -> Iterator[bytes]:
        for part in parts:
            # A composite checksum is the checksum of the parts' checksums. Any other covers the content itself.
            of_part = checksums.ALGORITHMS[algorithm]() if algorithm and kind == objects.COMPOSITE else None
            checksum = of_part or whole
            for piece in part.buffer.blob.read():
                if checksum:
                    checksum.update(piece)
                yield piece
            if of_part and of_parts:
                of_parts.update(of_part.digest())

    blob = store.receive(pieces())
    # The ETag is the MD5 of the parts' MD5 digests, followed by a hyphen and the number of parts.
    md5s = hashlib.md5(b"".join(part.buffer.blob.md5 for part in parts), usedforsecurity=False)
    about = objects.Described(
        metadata={n: v for n, v in upload.metadata.items() if not n.lower().startswith("x-amz-checksum-")},
        storage_class=upload.storage or "STANDARD",
        encrypted=_encrypted(bucket, upload),
    )
    version = objects.StoredObject(
        upload.key_name,
        store.own_lastingly(blob),
        bucket=bucket,
        version_id=objects.new_version_id(bucket),
        etag=f"{md5s.hexdigest()}-{len(parts)}",
        about=about,
    )
    if upload.acl is not None:
        version.set_acl(upload.acl)
    version.upload_id = upload.id
    version.part_sizes = tuple(part.size for part in parts)
    if algorithm and whole and of_parts:
        digest = (of_parts if kind == objects.COMPOSITE else whole).digest()
        version.set_checksum(Checksum(algorithm, checksums.encoded(digest)), kind, len(parts))
    return version


def _check_whole(request: Request, version: objects.StoredObject) -> None:
    """Verify the checksum and size of the whole object, if the request has them."""
    # `OTHER_HEADERS` have the prefix of checksums, but are settings such as `x-amz-checksum-type`.
    sent = {n: v for n, v in request.headers(checksums.PREFIX).items() if n not in checksums.OTHER_HEADERS}
    stored = objects.checksum_of(version)
    size = request.header("x-amz-mp-object-size")
    # A checksum in this request is that of the object, or else that of the request's own XML.
    differs = any(stored.get(name, value) != value for name, value in sent.items() if name in stored)
    # The header `x-amz-checksum-type` shows that it is the object's. A refused version releases its body.
    if (differs and request.header("x-amz-checksum-type")) or (size and int(size) != version.size):
        version.buffer.close()
        raise S3Error(400, "BadDigest", "The checksum or the size you specified did not match the whole object's.")


def _completed(address: Address, version: Any) -> Reply:
    checksum = "".join(
        f"<{name}>{value}</{name}>" for name, value in _checksum_elements(objects.checksum_of(version)).items()
    )
    body = (
        f'<?xml version="1.0" encoding="UTF-8"?>\n<CompleteMultipartUploadResult xmlns="{NAMESPACE}">'
        f"<Location>http://{address.bucket}.s3.amazonaws.com/{escape(address.key)}</Location>"
        f"<Bucket>{address.bucket}</Bucket><Key>{escape(address.key)}</Key><ETag>{escape(version.etag)}</ETag>{checksum}"
        "</CompleteMultipartUploadResult>"
    )
    return Reply.of(200, body.encode(), XML, objects.encryption_of(version) | version_header(version))


def _checksum_elements(headers: dict[str, str]) -> dict[str, str]:
    """Convert header names to XML elements: `x-amz-checksum-sha256` -> `ChecksumSHA256`."""
    return {
        "ChecksumType" if name.endswith("-type") else f"Checksum{name.rsplit('-', 1)[1].upper()}": value
        for name, value in headers.items()
    }


def _part_number(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= MAX_PARTS:
        raise invalid_argument(f"Part number must be an integer between 1 and {MAX_PARTS}, inclusive")
    return int(text)
