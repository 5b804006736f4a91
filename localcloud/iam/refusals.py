"""Format denials as AWS's services do, in the protocol of each service.

Each of the small functions returns one reason for a denial, and `reply` turns it into a response. The codes and
messages imitate those of AWS, because SDKs and callers act on the codes.
"""

from dataclasses import dataclass
from typing import Final
from xml.sax.saxutils import escape

from localcloud.json_api import JSON, JSON_1_0, Refused
from localcloud.s3 import cors
from localcloud.s3.addressing import address_of, use_path_style
from localcloud.s3.errors import S3Error, body_hash_mismatch
from localcloud.wsgi import Reply, Request, request_id

XML: Final = "text/xml"
MISMATCH: Final = "The request signature we calculated does not match the signature you provided."
#: Services with a REST API in JSON. They answer 403, whereas those that name the operation in the header X-Amz-Target
#: answer 400.
REST_JSON: Final = frozenset({"lambda", "apigateway", "xray", "execute-api"})


@dataclass(frozen=True)
class Refusal:
    """The reason for a denial: its code in S3, in the query protocol and in JSON, and its message.

    The query protocol is that of services such as STS and IAM, which answer in XML. A refusal that only S3 gives has no
    other codes. Only S3's status depends on the reason.
    """

    s3: str
    query: str
    json: str
    message: str
    s3_status: int = 403


def access_denied(message: str) -> Refusal:
    """Return the refusal of a caller who is known, but whom the policies do not allow the action."""
    return Refusal("AccessDenied", "AccessDenied", "AccessDeniedException", message)


def unknown_key() -> Refusal:
    """Return the refusal of an access key that does not exist."""
    message = "The security token included in the request is invalid."
    return Refusal("InvalidAccessKeyId", "InvalidClientTokenId", "UnrecognizedClientException", message)


def wrong_token() -> Refusal:
    """Return the refusal of an invalid session token."""
    message = "The security token included in the request is invalid."
    return Refusal("InvalidToken", "InvalidClientTokenId", "UnrecognizedClientException", message, 400)


def wrong_signature(canonical: str, signed: str) -> Refusal:
    """Return the refusal of a signature. As on AWS, it quotes the canonical request, and so the session's token."""
    message = (
        f"{MISMATCH} Check your AWS Secret Access Key and signing method. "
        "Consult the service documentation for details.\n\n"
        f"The Canonical String for this request should have been\n'{canonical}'\n\n"
        f"The String-to-Sign should have been\n'{signed}'\n"
    )
    return Refusal("SignatureDoesNotMatch", "SignatureDoesNotMatch", "InvalidSignatureException", message)


def malformed_signature(reason: str, *, is_presigned: bool) -> Refusal:
    """Return the refusal of a signature that cannot be parsed, in a presigned URL or in the header Authorization."""
    of_s3 = "AuthorizationQueryParametersError" if is_presigned else "AuthorizationHeaderMalformed"
    return Refusal(of_s3, "IncompleteSignature", "IncompleteSignatureException", reason, 400)


def skewed_time(time: str, *, is_old: bool) -> Refusal:
    """Return the refusal of a request whose signed `time` is too far in the past or in the future."""
    message = f"Signature {'expired' if is_old else 'not yet current'}: {time}"
    return Refusal("RequestTimeTooSkewed", "SignatureDoesNotMatch", "InvalidSignatureException", message)


def missing_header(name: str) -> Refusal:
    """Return S3's refusal of a request without a required header."""
    return Refusal("InvalidRequest", "", "", f"Missing required header for this request: {name}", 400)


def wrong_body_hash() -> Refusal:
    """Return S3's refusal of a body that differs from its signed hash."""
    error = body_hash_mismatch()
    return Refusal(error.code, "", "", error.message, error.status)


def expired() -> Refusal:
    """Return the refusal of temporary credentials that have expired."""
    message = "The security token included in the request is expired"
    return Refusal("ExpiredToken", "ExpiredToken", "ExpiredTokenException", message, 400)


def unsigned() -> Refusal:
    """Return the refusal of a request without a signature."""
    message = "Request is missing Authentication Token"
    return Refusal("AccessDenied", "MissingAuthenticationToken", "MissingAuthenticationTokenException", message)


#: For these codes, S3 has its own message in place of the refusal's.
S3_MESSAGES: Final = {
    "InvalidAccessKeyId": "The AWS Access Key Id you provided does not exist in our records.",
    "InvalidToken": "The provided token is malformed or otherwise invalid.",
    "ExpiredToken": "The provided token has expired.",
    "SignatureDoesNotMatch": f"{MISMATCH} Check your key and signing method.",
    "RequestTimeTooSkewed": "The difference between the request time and the current time is too large.",
}


def reply(service: str, request: Request, refusal: Refusal) -> Reply:
    """Build the error response of a service (by its name in signatures)."""
    if service == "s3":
        return _s3(request, refusal)
    # `/endpoints/` is SageMaker's runtime, which uses JSON without a target. The remaining services get XML.
    if request.header("x-amz-target") or service in REST_JSON or request.path.startswith("/endpoints/"):
        return _json(request, refusal)
    identity = request_id()
    error = (
        f"<Error><Type>Sender</Type><Code>{refusal.query}</Code><Message>{escape(refusal.message)}</Message></Error>"
    )
    body = f"<ErrorResponse>{error}<RequestId>{identity}</RequestId></ErrorResponse>"
    return Reply.of(403, body.encode(), XML, {"x-amzn-RequestId": identity})


def _s3(request: Request, refusal: Refusal) -> Reply:
    """Return S3's error, with the bucket's CORS headers so that a browser can read it."""
    # This moves a bucket's name from the host into the path, where `address_of` expects it.
    by_path = use_path_style(request)
    error = S3Error(refusal.s3_status, refusal.s3, S3_MESSAGES.get(refusal.s3, refusal.message))
    return cors.with_cors(by_path, address_of(by_path), error.reply(by_path))


def _json(request: Request, refusal: Refusal) -> Reply:
    is_target = bool(request.header("x-amz-target"))
    kind = (request.header("content-type") or JSON_1_0) if is_target else JSON
    return Refused(refusal.json, refusal.message, 400 if is_target else 403).reply(kind)
