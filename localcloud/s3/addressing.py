"""Determine the bucket, the key and the operation of a request to S3.

S3's requests do not name their operation: it follows from the method, the path, the query and some headers. The bucket
is either in the host (*virtual-hosted*, `bucket.localhost/key`) or in the path (*path style*, `localhost/bucket/key`).
Callers first convert a request with `use_path_style`, and then call `address_of` and `operation_of`.

`S3Api` (`api.py`) chooses its handler by the result, and the package `iam` the permissions that a request needs. moto
is the library to which `S3Api` passes the operations that it does not handle itself.
"""

from dataclasses import dataclass
from typing import Final
from urllib.parse import unquote

from localcloud.wsgi import Request

#: Hosts of virtual-hosted requests to a local endpoint: `bucket.localhost` and `bucket.s3.localhost...`.
LOCAL_HOSTS: Final = ("s3.localhost", "localhost", "s3.localhost.localstack.cloud", "s3.amazonaws.com")
#: Query parameters that select something other than an object's body.
SUBRESOURCES: Final = (
    *("acl", "tagging", "attributes", "legal-hold", "retention", "torrent", "restore", "select", "encryption"),
)


@dataclass(frozen=True)
class Address:
    """A bucket and a key. Either may be empty."""

    bucket: str
    key: str

    @property
    def arn(self) -> str:
        return f"arn:aws:s3:::{self.bucket}/{self.key}" if self.key else f"arn:aws:s3:::{self.bucket}"


def use_path_style(request: Request) -> Request:
    """Return a copy of a request in path style, with the undecoded path in `RAW_URI`, where `address_of` reads it."""
    host = request.header("host").rsplit(":", 1)[0].lower()
    # The bucket is what precedes the first of these domains that the host ends with. It is empty for other hosts.
    bucket = next((host[: -len(name) - 1] for name in LOCAL_HOSTS if host.endswith("." + name)), "")
    raw = str(request.environ.get("REQUEST_URI") or "").split("?", 1)[0]
    environ = dict(request.environ)
    # `bucket` is "s3" for a host such as `s3.localhost`, which names the service and no bucket.
    if bucket and bucket != "s3":
        environ["PATH_INFO"] = f"/{bucket}{environ.get('PATH_INFO') or '/'}"
        environ["HTTP_HOST"] = "localhost"
        raw = f"/{bucket}{raw}"
    # moto reads keys from here, because PATH_INFO does not distinguish encoded slashes.
    environ["RAW_URI"] = raw or environ.get("PATH_INFO", "/")
    return Request(environ)


def address_of(request: Request) -> Address:
    """Return the bucket and key of a path-style request."""
    raw = str(request.environ.get("RAW_URI") or request.path)
    bucket, _, key = raw.removeprefix("/").partition("/")
    return Address(unquote(bucket), unquote(key))


def copy_source(header: str) -> tuple[Address, str | None]:
    """Parse the header `x-amz-copy-source`, `/bucket/key?versionId=...`. Return the object, and its version or None."""
    path, _, query = header.partition("?")
    bucket, _, key = unquote(path).lstrip("/").partition("/")
    version = query.removeprefix("versionId=") if query.startswith("versionId=") else None
    return Address(bucket, key), version


def operation_of(request: Request, address: Address) -> str:
    """Return S3's name of the operation, if `S3Api` has to distinguish it, or else `Other`."""
    method = request.method
    query = request.query
    if not address.bucket:
        return "Other"
    if not address.key:
        return _bucket_operation(method, query)
    if "uploadId" in query:
        return _upload_operation(request, method)
    if method == "POST" and "uploads" in query:
        return "CreateMultipartUpload"
    if any(name in query for name in SUBRESOURCES):
        return "Other"
    if method == "PUT":
        return "CopyObject" if request.header("x-amz-copy-source") else "PutObject"
    # `PostKey` is not one of S3's operations. It names a plain POST to a key, which `S3Api` refuses.
    return {"GET": "GetObject", "HEAD": "HeadObject", "DELETE": "DeleteObject", "POST": "PostKey"}.get(method, "Other")


def _bucket_operation(method: str, query: dict[str, str]) -> str:
    """Return the operation of a request without a key. `PostObject` is an upload from an HTML form."""
    if method == "POST":
        return "DeleteObjects" if "delete" in query else "PostObject"
    if "policy" in query:
        return {"GET": "GetBucketPolicy", "PUT": "PutBucketPolicy", "DELETE": "DeleteBucketPolicy"}.get(method, "Other")
    return "DeleteBucket" if method == "DELETE" and not query else "Other"


def _upload_operation(request: Request, method: str) -> str:
    """Return the operation on a multipart upload that has begun, which the query names in `uploadId`."""
    if method == "PUT":
        return "UploadPartCopy" if request.header("x-amz-copy-source") else "UploadPart"
    operations = {"POST": "CompleteMultipartUpload", "DELETE": "AbortMultipartUpload", "GET": "ListParts"}
    return operations.get(method, "Other")
