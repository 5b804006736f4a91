"""Verify the signature of a request, in its Authorization header or in a presigned URL.

This is Signature Version 4, and version 2 for S3's URLs, which is boto3's default there. It does not use botocore's
signers, so that a client and the cloud cannot agree on a mistake. S3 differs from all other services in two ways:
its paths are encoded once instead of twice, and the client states the body's hash, or that the body is unsigned.
"""

import base64
import hashlib
import hmac
import posixpath
import re
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from urllib.parse import parse_qsl, quote, unquote_to_bytes

from localcloud.iam import refusals
from localcloud.iam.credentials import Rejected
from localcloud.place import REGION
from localcloud.s3.addressing import address_of, operation_of, use_path_style
from localcloud.wsgi import Request

ALGORITHM: Final = "AWS4-HMAC-SHA256"
SIGNATURE: Final = "X-Amz-Signature"
BODY_HASH: Final = "x-amz-content-sha256"
HEADER: Final = re.compile(rf"{ALGORITHM} Credential=([^,\s]+), *SignedHeaders=([^,\s]+), *Signature=(\S+)")
CREDENTIAL: Final = re.compile(r"[^/]+/(\d{8})/([\w-]+)/([\w-]+)/aws4_request", re.ASCII)
TIME: Final = re.compile(r"\d{8}T\d{6}Z", re.ASCII)
MAX_SKEW_SECONDS: Final = 15 * 60
MAX_URL_SECONDS: Final = 7 * 24 * 3600
#: `localcloud.s3.body` compares these operations' bodies with the stated hash while it stores them.
STREAMED: Final = frozenset({"PutObject", "UploadPart"})
#: The query parameters that a version 2 signature covers as a part of the resource.
SIGNED_IN_VERSION_2: Final = re.compile(
    r"response-.*|acl|cors|delete|lifecycle|location|partNumber|policy|restore|tagging|uploadId|uploads|version(Id|ing|s)"
)


@dataclass(frozen=True)
class Signature:
    """A version 4 signature as a request states it. `time` is `X-Amz-Date`, and `seconds` the same since the epoch."""

    time: str
    seconds: float
    region: str
    service: str
    headers: tuple[str, ...]
    value: str
    is_presigned: bool


def verify_signature(request: Request, secret: str, now: float) -> None:
    """Check that the owner of a secret key signed exactly this request. `now` is in seconds since the epoch.

    Raises:
        Rejected: with the error that AWS returns.
    """
    if not request.header("authorization") and {SIGNATURE, "X-Amz-Credential"}.isdisjoint(request.query):
        _verify_version_2(request, secret)
        return
    signature = _read_signature(request)
    age = now - signature.seconds
    # A presigned URL may be older: `credentials.session_of` checks its own expiry.
    if age < -MAX_SKEW_SECONDS or (age > MAX_SKEW_SECONDS and not signature.is_presigned):
        raise Rejected(refusals.skewed_time(signature.time, is_old=age > 0))
    if signature.service == "s3":
        _check_rules_of_s3(request, signature)
    canonical = _build_canonical_request(request, signature)
    scope = (signature.time[:8], signature.region, signature.service, "aws4_request")
    digest = hashlib.sha256(canonical.encode("latin-1", "replace")).hexdigest()
    text = "\n".join((ALGORITHM, signature.time, "/".join(scope), digest))
    key = f"AWS4{secret}".encode()
    # The chain of HMACs over the scope derives the signing key, and the last one, over the text, is the signature.
    for part in (*scope, text):
        key = hmac.digest(key, part.encode(), "sha256")
    if not hmac.compare_digest(key.hex().encode(), signature.value.encode()):
        raise Rejected(refusals.wrong_signature(canonical, text))


def _read_signature(request: Request) -> Signature:
    """Parse the Authorization header, or else the query. Raises `Rejected` if a part is missing or malformed."""
    if header := request.header("authorization"):
        parts = HEADER.fullmatch(header)
        credential, names, value = parts.groups() if parts else ("", "", "")
        time = request.header("x-amz-date")
    else:
        fields = ("Credential", "SignedHeaders", "Signature", "Date")
        credential, names, value, time = (request.query.get(f"X-Amz-{name}", "") for name in fields)
    scope = CREDENTIAL.fullmatch(credential)
    headers = tuple(names.split(";"))
    expected = "expected Credential, SignedHeaders with host, Signature, and X-Amz-Date on the credential's day"
    malformed = Rejected(refusals.malformed_signature(expected, is_presigned=not header))
    if not (scope and value and "host" in headers and TIME.fullmatch(time) and time.startswith(scope[1])):
        raise malformed
    try:
        seconds = datetime.fromisoformat(time).timestamp()
    except ValueError as error:
        raise malformed from error
    return Signature(time, seconds, scope[2], scope[3], headers, value, is_presigned=not header)


def _check_rules_of_s3(request: Request, signature: Signature) -> None:
    """Raise `Rejected` for unsigned `x-amz-` headers, a URL's wrong region or lifetime, or a wrong body hash."""
    # The body's hash need not be among the signed headers, because the canonical request ends with it anyway.
    if request.headers("x-amz-").keys() - {*signature.headers, BODY_HASH}:
        raise Rejected(refusals.access_denied("There were headers present in the request which were not signed"))
    if signature.is_presigned:
        if signature.region != REGION:
            reason = f"the region '{signature.region}' is wrong; expecting '{REGION}'"
            raise Rejected(refusals.malformed_signature(reason, is_presigned=True))
        lifetime = request.query.get("X-Amz-Expires", "")
        if not lifetime.isdecimal() or float(lifetime) > MAX_URL_SECONDS:
            reason = "X-Amz-Expires must be less than a week (in seconds)"
            raise Rejected(refusals.malformed_signature(reason, is_presigned=True))
        return
    stated = request.header(BODY_HASH)
    if not stated:
        raise Rejected(refusals.missing_header(BODY_HASH))
    # A SHA-256 has 64 digits. Other values are words such as UNSIGNED-PAYLOAD, which state no hash.
    if len(stated) == 64 and request.method in {"PUT", "POST"}:
        operation = operation_of(request, address_of(use_path_style(request)))
        if operation not in STREAMED and stated != hashlib.sha256(request.body()).hexdigest():
            raise Rejected(refusals.wrong_body_hash())


def _build_canonical_request(request: Request, signature: Signature) -> str:
    """Return the text whose hash is signed. As in WSGI, each character represents one byte."""
    pairs = parse_qsl(request.environ.get("QUERY_STRING", ""), keep_blank_values=True)
    encoded = sorted((quote(name, safe=""), quote(value, safe="")) for name, value in pairs if name != SIGNATURE)
    query = "&".join(f"{name}={value}" for name, value in encoded)
    values = (re.sub(r"[ \t]+", " ", request.header(name)).strip(" ") for name in signature.headers)
    headers = "".join(f"{name}:{value}\n" for name, value in zip(signature.headers, values, strict=True))
    if signature.service == "s3":
        path = quote(unquote_to_bytes(request.encoded_path))
        body = "UNSIGNED-PAYLOAD" if signature.is_presigned else request.header(BODY_HASH)
    else:
        path = quote(_normalise_path(request.encoded_path))
        body = hashlib.sha256(request.body()).hexdigest()
    return "\n".join((request.method, path, query, headers, ";".join(signature.headers), body))


def _normalise_path(path: str) -> str:
    """Remove `.`, `..` and repeated slashes, but keep a final slash."""
    normal = posixpath.normpath("/" + path.lstrip("/"))
    return f"{normal}/" if path.endswith("/") and normal != "/" else normal


def _verify_version_2(request: Request, secret: str) -> None:
    """Check a presigned URL of S3 in the older form. Raises `Rejected` if its signature differs."""
    query = request.query
    # A presigned URL carries `x-amz-` headers, such as the session's token, in its query.
    headers = {name: value for name, value in query.items() if name.startswith("x-amz-")} | request.headers("x-amz-")
    signed = sorted(filter(SIGNED_IN_VERSION_2.fullmatch, query))
    selected = "&".join(f"{name}={query[name]}" if query[name] else name for name in signed)
    # The signed path begins with the bucket, also if the URL has it in its host. `RAW_URI` is still percent-encoded.
    path = use_path_style(request).environ["RAW_URI"]
    text = "\n".join(
        (
            request.method,
            request.header("content-md5"),
            request.header("content-type"),
            query.get("Expires", ""),
            *(f"{name}:{value}" for name, value in sorted(headers.items())),
            f"{path}?{selected}" if selected else path,
        )
    )
    expected = base64.b64encode(hmac.digest(secret.encode(), text.encode(), "sha1"))
    if not hmac.compare_digest(expected, query.get("Signature", "").encode()):
        # The refusal quotes a canonical request and the signed text. Version 2 has only the latter.
        raise Rejected(refusals.wrong_signature(text, text))
