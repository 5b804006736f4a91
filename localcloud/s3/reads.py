"""GetObject and HeadObject: headers from moto's record, and the body streamed from its file.

A `version` is the record of one version of an object: an `objects.StoredObject`, which extends moto's untyped class.
Other modules of the cloud look objects up with `find_version` and `find_keys`.
"""

from collections.abc import Mapping
from typing import Any, Final

from localcloud.moto_internals import FakeDeleteMarker
from localcloud.s3 import encryption, objects
from localcloud.s3.addressing import Address
from localcloud.s3.conditions import is_not_modified
from localcloud.s3.errors import S3Error, invalid_argument, no_such_key, no_such_version
from localcloud.wsgi import Reply, Request

#: Parameters of a (presigned) GET that replace headers of the response.
OVERRIDES: Final = {
    "response-content-type": "Content-Type",
    "response-content-language": "Content-Language",
    "response-expires": "Expires",
    "response-cache-control": "Cache-Control",
    "response-content-disposition": "Content-Disposition",
    "response-content-encoding": "Content-Encoding",
}
#: Headers that a 304 response keeps.
UNCHANGED: Final = ("ETag", "Last-Modified", "x-amz-version-id", "Cache-Control", "Expires")
#: Storage classes whose objects have to be restored before their body can be read.
ARCHIVED: Final = ("GLACIER", "DEEP_ARCHIVE")


def read_object(request: Request, address: Address) -> Reply:
    """Answer GET or HEAD. The body's file is open when this returns.

    Raises:
        S3Error: the object does not exist, a condition is not met, or the range is beyond the end.
    """
    version = find_version(address, request.query.get("versionId"))
    if request.method == "GET" and version.storage_class in ARCHIVED and not _is_restored(version):
        raise S3Error(403, "InvalidObjectState", "The operation is not valid for the object's storage class")
    wants_checksum = request.header("x-amz-checksum-mode").upper() == "ENABLED"
    # As on AWS, HEAD without a checksum needs no permission for the KMS key that encrypts the object.
    if request.method == "GET" or wants_checksum:
        encryption.require_key(request, encryption.of_version(version), encryption.READS, address.bucket, address.key)
    headers = objects.headers_of(version, with_checksum=wants_checksum)
    if is_not_modified(request, version):
        return Reply(304, {name: headers[name] for name in UNCHANGED if name in headers})
    headers = _overridden(headers, request.query)
    selected = _selected(request, version, headers)
    status = 200 if selected is None else 206
    start, length = (0, version.size) if selected is None else selected
    if selected is not None:
        headers["Content-Range"] = f"bytes {start}-{start + length - 1}/{version.size}"
        # The stored checksum covers the whole object, so a client would find it wrong for a range.
        if length != version.size:
            headers = {name: value for name, value in headers.items() if not name.startswith("x-amz-checksum-")}
    headers["Content-Length"] = str(length)
    if request.method == "HEAD" or not length:
        return Reply(status, headers)
    return Reply(status, headers, version.buffer.blob.read(start, length))


def find_keys(bucket: str, prefix: str) -> list[str]:
    """Return the keys of current objects that begin with `prefix`, sorted.

    Raises:
        S3Error: the bucket does not exist.
    """
    record = objects.bucket_named(bucket)
    # The keys are copied, because other threads may write meanwhile. A key whose latest version is a delete marker has
    # no current object.
    named = (key for key in list(record.keys) if key.startswith(prefix))
    return sorted(key for key in named if objects.current_object(record, key) is not None)


def find_version(address: Address, version_id: str | None) -> Any:
    """Return the requested version, by default the current one.

    Raises:
        S3Error: NoSuchKey, NoSuchVersion, or MethodNotAllowed for a delete marker.
    """
    bucket = objects.bucket_named(address.bucket)
    if version_id is None:
        selected = objects.latest_of(bucket, address.key)
        if selected is None:
            raise no_such_key()
        if isinstance(selected, FakeDeleteMarker):
            raise no_such_key({"x-amz-delete-marker": "true", "x-amz-version-id": selected.version_id})
        return selected
    versions = objects.versions_of(bucket, address.key)
    selected = next((version for version in versions if version.version_id == version_id), None)
    if selected is None:
        raise no_such_version()
    if isinstance(selected, FakeDeleteMarker):
        error_headers = {"x-amz-delete-marker": "true", "x-amz-version-id": selected.version_id, "Allow": "DELETE"}
        raise S3Error(
            405, "MethodNotAllowed", "The specified method is not allowed against this resource.", error_headers
        )
    return selected


def _is_restored(version: Any) -> bool:
    """Return whether an archived object's restore has finished, which the header `x-amz-restore` shows."""
    return 'ongoing-request="false"' in version.response_dict.get("x-amz-restore", "")


def _overridden(headers: dict[str, str], query: Mapping[str, str]) -> dict[str, str]:
    """Return the headers with the query's `OVERRIDES`, each in place of the stored header in any letter case."""
    for parameter, name in OVERRIDES.items():
        if parameter in query:
            headers = {key: value for key, value in headers.items() if key.lower() != name.lower()}
            headers[name] = query[parameter]
    return headers


def _selected(request: Request, version: Any, headers: dict[str, str]) -> tuple[int, int] | None:
    """Return start and length of the requested range, or None for the whole body.

    With `partNumber`, the range is that part of a multipart object, and the number of parts is added to `headers`.
    """
    if number := request.query.get("partNumber"):
        return _part(number, version, headers)
    size: int = version.size
    byte_range = request.byte_range(size)
    if byte_range is None:
        return None
    start, end = byte_range
    if start >= size:
        error_headers = {"Content-Range": f"bytes */{size}"}
        raise S3Error(416, "InvalidRange", "The requested range is not satisfiable", error_headers)
    return start, end - start + 1


def _part(number: str, version: Any, headers: dict[str, str]) -> tuple[int, int]:
    """Return start and length of the part with this number, which counts from 1."""
    # An object that was written in one piece counts as one part.
    sizes: tuple[int, ...] = version.part_sizes or (version.size,)
    if not number.isdecimal() or not int(number):
        raise invalid_argument("Part number must be an integer between 1 and 10000, inclusive")
    if int(number) > len(sizes):
        raise S3Error(416, "InvalidPartNumber", "The requested partnumber is not satisfiable")
    # Only an object from a multipart upload has an upload id.
    if version.upload_id:
        headers["x-amz-mp-parts-count"] = str(len(sizes))
    return sum(sizes[: int(number) - 1]), sizes[int(number) - 1]
