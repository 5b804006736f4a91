"""The error responses in the API's description: those of the application, and those of API Gateway."""

from typing import Any, Final

from edgetrain.contracts import Contract
from edgetrain.server.api.messages import ErrorReply, GatewayReply
from edgetrain.server.api.refusals import CODES, status_of

Json = dict[str, Any]

JSON: Final = "application/json"
#: Errors that API Gateway returns itself: status -> the description, and the `message` in its body.
GATEWAY: Final = {
    401: ("The token is missing, expired, altered, or belongs to another issuer or client.", "Unauthorized"),
    403: (
        "The token lacks the scopes that the route requires, or belongs to an unknown or revoked device.",
        "Forbidden",
    ),
    404: ("The route does not exist.", "Not Found"),
    413: ("The body exceeds 10 MB, or the limit of a Lambda function.", "Request Entity Too Large"),
    429: ("All callers together exceed the route's rate limit.", "Too Many Requests"),
    500: ("An internal error of the service.", "Internal Server Error"),
    503: ("The service did not respond within 30 seconds.", "Service Unavailable"),
}


def ref(model: type[Contract]) -> Json:
    """Return a reference to a contract's schema."""
    return {"$ref": f"#/components/schemas/{model.__name__}"}


def header(about: str) -> Json:
    """Return a response header."""
    return {"description": about, "schema": {"type": "string"}}


def refusals(*codes: str, public: bool = False) -> Json:
    """Return a route's error responses by status: those with its error `codes`, and those of API Gateway.

    A `public` route needs no token, so API Gateway never answers it with 401 or 403.
    """
    gateway = set(GATEWAY) - ({401, 403} if public else set())
    by_status: dict[int, list[str]] = {}
    for code in codes:
        by_status.setdefault(status_of(code), []).append(code)
    responses: Json = {}
    for status in sorted({*by_status, *gateway}):
        if status in by_status:
            responses[str(status)] = refusal(status, by_status[status], status in gateway)
        else:
            # `openapi.py` defines these shared responses, by calling `refusal` without codes.
            responses[str(status)] = {"$ref": f"#/components/responses/Gateway{status}"}
    return responses


def refusal(status: int, codes: list[str], gateway: bool) -> Json:
    """Return the error response for one status, with the application's `codes`.

    A code, such as `name_taken`, names the kind of an error in the response's body; `CODES` describes each.
    With `gateway`, API Gateway can send this status too, with a body of its own.
    """
    about = [f"`{code}`: {CODES[code].about}" for code in codes]
    examples: Json = {code: {"value": {"error": {"code": code, "message": CODES[code].about}}} for code in codes}
    schemas = [ref(ErrorReply)] if codes else []
    if gateway:
        sentence, message = GATEWAY[status]
        about.append(f"API Gateway: {sentence}")
        examples["gateway"] = {"value": {"message": message}}
        schemas.append(ref(GatewayReply))
    schema = schemas[0] if len(schemas) == 1 else {"oneOf": schemas}
    described: Json = {"description": "\n\n".join(about), "content": {JSON: {"schema": schema, "examples": examples}}}
    if status == 503:
        described["headers"] = {"Retry-After": header("Seconds to wait; only for errors of the application")}
    if status == 401:
        described["headers"] = {"WWW-Authenticate": header("Bearer")}
    return described
