"""Validate authorizers as API Gateway does.

The rules are those of a Lambda authorizer (`REQUEST`) of an HTTP API. Unlike API Gateway, they refuse payload format
1.0, and accept any settings of a JWT authorizer.
"""

from collections.abc import Mapping
from typing import Any, Final

from localcloud import limits
from localcloud.http_api.catalogue import INVOCATIONS
from localcloud.http_api.lambda_authorizers import SOURCE

#: The only format of a Lambda authorizer's event and response that the embedded cloud implements.
PAYLOAD: Final = "2.0"


def authorizer_problem(settings: Mapping[str, Any]) -> str | None:
    """Return why an authorizer's settings are rejected, or None. They have the names of API Gateway's JSON requests."""
    kind = settings.get("authorizerType")
    if kind == "JWT":
        return None
    if kind != "REQUEST":
        return f"authorizerType is {kind}: expected JWT or REQUEST"
    version = settings.get("authorizerPayloadFormatVersion")
    uri = settings.get("authorizerUri") or ""
    if version != PAYLOAD:
        return f"authorizerPayloadFormatVersion is {version}: the embedded cloud only supports {PAYLOAD}"
    if not INVOCATIONS.fullmatch(uri):
        return (
            f"authorizerUri is {uri!r}: "
            "expected arn:aws:apigateway:REGION:lambda:path/2015-03-31/functions/ARN/invocations"
        )
    return _sources_problem(settings.get("identitySource") or [], settings.get("authorizerResultTtlInSeconds") or 0)


def _sources_problem(sources: list[str], seconds: int) -> str | None:
    """Return what is wrong with the identity sources, or with the `seconds` for which answers are cached, or None.

    The sources are the parts of a request that identify its caller. They are the key of that cache.
    """
    for source in sources:
        if not SOURCE.fullmatch(source):
            return (
                f"identitySource has {source!r}: expected $request.header.NAME, $request.querystring.NAME, "
                "$context.NAME or $stageVariables.NAME"
            )
    most = limits.HTTP_API_AUTHORIZER_TTL_SECONDS
    if not 0 <= seconds <= most:
        return f"authorizerResultTtlInSeconds is {seconds}: expected 0 to {most}"
    if seconds and not sources:
        return (
            f"authorizerResultTtlInSeconds is {seconds}: "
            "an authoriser without an identitySource cannot remember answers"
        )
    return None
