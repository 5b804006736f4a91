"""Read the credentials and the time of a request from its signature, in the header or in a presigned URL.

A *claim* is what a request says about its sender. This module checks it against the known sessions, and does not verify
the signature itself.
"""

import time
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from localcloud.iam import refusals
from localcloud.iam.refusals import Refusal
from localcloud.iam.sessions import TEMPORARY, Session, Sessions
from localcloud.identity import access_key_of
from localcloud.place import LOOPBACK
from localcloud.wsgi import Request

#: `X-Amz-Date`
AMZ_DATE: Final = "%Y%m%dT%H%M%SZ"
#: Names of the session token: a header, or a parameter of a presigned URL in the current or the older form.
TOKEN: Final = "x-amz-security-token"  # noqa: S105 - a name
PRESIGNED_TOKENS: Final = ("X-Amz-Security-Token", TOKEN)


@dataclass(frozen=True)
class Claim:
    """An access key and its session token; empty for an unsigned request.

    `until` is when a presigned URL expires, in seconds since the epoch; None for other requests.
    """

    access_key: str
    token: str = ""
    until: float | None = None


class Rejected(Exception):
    """The credentials are unknown or expired, or the signature is wrong."""

    def __init__(self, refusal: Refusal) -> None:
        super().__init__(refusal.message)
        self.refusal = refusal


def claim_of(request: Request) -> Claim:
    """Return the credentials that a request presents."""
    key = access_key_of(request)
    if not key:
        return Claim("")
    token = request.header(TOKEN)
    if request.header("authorization"):
        return Claim(key, token)
    query = request.query
    token = token or next((query[name] for name in PRESIGNED_TOKENS if name in query), "")
    return Claim(key, token, _end_of(query))


def session_of(claim: Claim, sessions: Sessions) -> Session | None:
    """Return the session of temporary credentials, or None for permanent ones.

    Raises:
        Rejected: the URL or the session has expired, or the session never existed.
    """
    if claim.until is not None and sessions.clock() > claim.until:
        raise Rejected(refusals.access_denied("Request has expired"))
    if not claim.access_key.startswith(TEMPORARY):
        return None
    session = sessions.find(claim.access_key)
    if session is None:
        raise Rejected(refusals.unknown_key())
    if session.token != claim.token:
        raise Rejected(refusals.wrong_token())
    if sessions.has_expired(session):
        raise Rejected(refusals.expired())
    return session


def _end_of(query: dict[str, str]) -> float | None:
    """Return when a presigned URL expires. Without an expiry, it has already expired."""
    try:
        if "X-Amz-Credential" in query:
            signed = datetime.strptime(query["X-Amz-Date"], AMZ_DATE).replace(tzinfo=UTC)
            return signed.timestamp() + float(query["X-Amz-Expires"])
        # The older form of a URL has the time of its expiry, and the current one its lifetime.
        return float(query["Expires"])
    except KeyError, ValueError:
        return 0.0


def about(request: Request | None) -> dict[str, str]:
    """Return the keys that the conditions of IAM policies can test about the request, in lower case, with values."""
    now = time.time()
    context = {
        "aws:currenttime": datetime.fromtimestamp(now, UTC).isoformat(timespec="seconds"),
        "aws:epochtime": str(int(now)),
        "aws:sourceip": LOOPBACK,
    }
    if request is not None:
        context["aws:sourceip"] = str(request.environ.get("REMOTE_ADDR") or LOOPBACK)
        if agent := request.header("user-agent"):
            context["aws:useragent"] = agent
    return context
