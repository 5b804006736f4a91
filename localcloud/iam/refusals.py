"""Format denials as AWS's services do, in the protocol of each service."""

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
#: Services with a REST API in JSON. They answer 403 instead of 400.
REST_JSON: Final = frozenset({"lambda", "apigateway", "xray", "execute-api"})


@dataclass(frozen=True)
class Refusal:
    """The reason for a denial: its code in S3, in the query protocol and in JSON, and its message."""

    s3: str
    query: str
    json: str
    message: str
    s3_status: int = 403


def access_denied(message: str) -> Refusal:
    return Refusal("AccessDenied", "AccessDenied", "AccessDeniedException", message)


def unknown_key() -> Refusal:
    message = "The security token included in the request is invalid."
    return Refusal("InvalidAccessKeyId", "InvalidClientTokenId", "UnrecognizedClientException", message)


def wrong_token() -> Refusal:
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
    of_s3 = "AuthorizationQueryParametersError" if is_presigned else "AuthorizationHeaderMalformed"
    return Refusal(of_s3, "IncompleteSignature", "IncompleteSignatureException", reason, 400)


def skewed_time(time: str, *, is_old: bool) -> Refusal:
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
    message = "The security token included in the request is expired"
    return Refusal("ExpiredToken", "ExpiredToken", "ExpiredTokenException", message, 400)


def unsigned() -> Refusal:
    message = "Request is missing Authentication Token"
    return Refusal("AccessDenied", "MissingAuthenticationToken", "MissingAuthenticationTokenException", message)


#: Messages of S3, which differ.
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
    by_path = use_path_style(request)
    error = S3Error(refusal.s3_status, refusal.s3, S3_MESSAGES.get(refusal.s3, refusal.message))
    return cors.with_cors(by_path, address_of(by_path), error.reply(by_path))


def _json(request: Request, refusal: Refusal) -> Reply:
    is_target = bool(request.header("x-amz-target"))
    kind = (request.header("content-type") or JSON_1_0) if is_target else JSON
    return Refused(refusal.json, refusal.message, 400 if is_target else 403).reply(kind)
