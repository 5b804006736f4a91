"""Validate JSON Web Tokens for JWT authorizers: signature, issuer, audience, times and scopes.

This imitates API Gateway's HTTP APIs. `gateway.py` calls `authorise` for a route that has such an authorizer, and
passes the claims on to the route's function. An `Authorizer` has the expected issuer, the accepted audiences, and the
*identity source*, which says where a request has its token. `lambda_authorizers.py` raises the same `Refused`.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from joserfc import jwt
from joserfc.errors import JoseError
from joserfc.jwk import KeySet

from localcloud.http_api.definition import Authorizer

#: Returns an issuer's public keys, or None for an unknown issuer.
FindKeys = Callable[[str], KeySet | None]
ALGORITHMS: Final = ["RS256"]
BEARER: Final = re.compile(r"bearer\s+", re.IGNORECASE)
#: An identity source, such as `$request.header.Authorization`.
SOURCE: Final = re.compile(r"\$request\.(?P<where>header|querystring)\.(?P<name>.+)")


@dataclass(frozen=True)
class Authorised:
    """A valid token: its claims, and the route's scopes that it has."""

    claims: Mapping[str, Any]
    scopes: tuple[str, ...]

    def texts(self) -> dict[str, str]:
        """Return the claims as functions receive them: all values are strings, and a list is `[a b]`."""
        return {name: _text(value) for name, value in self.claims.items()}

    def in_event(self) -> dict[str, Any]:
        """Return the `requestContext.authorizer` of the function's event."""
        return {"jwt": {"claims": self.texts(), "scopes": list(self.scopes) if self.scopes else None}}

    def in_log(self) -> dict[str, Any]:
        """Return the values of `$context.authorizer.claims.NAME` for the access log."""
        return {f"claims.{name}": value for name, value in self.texts().items()}


class Refused(Exception):
    """The request is rejected. `status` is 401 or 403, or 500 if the decision failed.

    `challenge` is the value of www-authenticate.
    `reason` explains the refusal. `known` has what is known about the caller for the access log, in the form that
    `Authorised.in_log` returns.
    """

    def __init__(self, status: int, challenge: str, reason: str, known: Mapping[str, Any] | None = None) -> None:
        super().__init__(reason)
        self.status = status
        self.challenge = challenge
        self.reason = reason
        self.known = known or {}


def authorise(
    authorizer: Authorizer,
    scopes: tuple[str, ...],
    *,
    headers: Mapping[str, str],
    query: Mapping[str, str],
    find_keys: FindKeys,
    now: float,
) -> Authorised:
    """Validate the token of a request. `scopes` are the route's, and `now` is in seconds since the epoch.

    The token needs only one of the scopes, and a route without scopes accepts every valid token. The names of the
    `headers` are in lower case.

    Raises:
        Refused: 401 without a valid token, 403 if it has none of the scopes.
    """
    token = _token(authorizer.identity_source, headers, query)
    if not token:
        raise Refused(401, "Bearer", "no token")
    try:
        claims = _verified(token, authorizer.issuer, find_keys)
        _check_claims(claims, authorizer, now)
    except ValueError as error:
        challenge = f'Bearer scope="{" ".join(scopes)}" error="invalid_token" error_description="{error}"'
        raise Refused(401, challenge, str(error)) from error
    granted = _scopes(claims)
    matching = tuple(scope for scope in scopes if scope in granted)
    if scopes and not matching:
        reason = "the token has none of the scopes of the route"
        challenge = f'Bearer scope="{" ".join(scopes)}" error="insufficient_scope" error_description="{reason}"'
        raise Refused(403, challenge, reason)
    return Authorised(claims, matching)


def _token(source: str, headers: Mapping[str, str], query: Mapping[str, str]) -> str:
    """Return the token at the identity source, without the prefix `Bearer`; empty if it is missing."""
    match = SOURCE.fullmatch(source)
    if match is None:
        return ""
    name = match["name"]
    value = headers.get(name.lower(), "") if match["where"] == "header" else query.get(name, "")
    return BEARER.sub("", value.strip(), count=1) if BEARER.match(value.strip()) else value.strip()


def _verified(token: str, issuer: str, find_keys: FindKeys) -> dict[str, Any]:
    """Return the claims of a token that the issuer has signed.

    Raises:
        ValueError: the token is invalid.
    """
    keys = find_keys(issuer)
    if keys is None:
        raise ValueError("the keys of the issuer cannot be found")
    try:
        # Select the key by its id. Otherwise a token without an id would be checked with every key.
        decoded = jwt.decode(token, lambda signed: _key(keys, signed.headers()), algorithms=ALGORITHMS)
    except (JoseError, ValueError, TypeError, UnicodeError) as error:
        reason = str(error) if isinstance(error, _KeyNotFound) else "signature is invalid"
        raise ValueError(reason) from error
    claims = decoded.claims
    if not isinstance(claims, dict):
        raise ValueError("the token's claims are not an object")  # noqa: TRY004 (not our type error)
    return claims


class _KeyNotFound(ValueError):
    """The issuer has no key with the token's `kid`."""


def _key(keys: KeySet, header: Mapping[str, Any]) -> Any:
    """Return the issuer's key that the token's header names by its key id, `kid`."""
    signing_key = next((key for key in keys.keys if key.kid == header.get("kid")), None)
    if signing_key is None:
        raise _KeyNotFound("the token's kid is not one of the issuer's keys")
    return signing_key


def _check_claims(claims: Mapping[str, Any], authorizer: Authorizer, now: float) -> None:
    """Raise `ValueError` unless the issuer and an audience are the authorizer's, and the token is valid `now`."""
    if claims.get("iss") != authorizer.issuer:
        raise ValueError("the token does not have a valid issuer")
    # As in API Gateway, `client_id` counts only without `aud`. Cognito's access tokens have no `aud`.
    audience = _texts(claims["aud"]) if "aud" in claims else _texts(claims.get("client_id"))
    if authorizer.audience.isdisjoint(audience):
        raise ValueError("the token does not have a valid audience")
    expires = _number(claims, "exp")
    if expires is None or expires <= now:
        raise ValueError("the token has expired")
    # "Not before" and "issued at" are optional, unlike the time of expiry.
    for name in ("nbf", "iat"):
        since = _number(claims, name)
        if since is not None and since > now:
            raise ValueError(f"the token is used before its {name}")


def _number(claims: Mapping[str, Any], name: str) -> float | None:
    """Return a numeric claim, or None if it is missing. Raise `ValueError` if it has another type."""
    value = claims.get(name)
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise ValueError(f"the token's {name} is not a number")  # noqa: TRY004 (not our type error)
    return float(value)


def _scopes(claims: Mapping[str, Any]) -> set[str]:
    """Return the token's scopes, from `scope` and `scp`. Each may be a list, or a string with spaces between scopes."""
    return {scope for name in ("scope", "scp") for text in _texts(claims.get(name)) for scope in text.split()}


def _texts(value: Any) -> list[str]:
    """Return the strings in a claim, which may be one value or a list."""
    values = value if isinstance(value, list) else [value]
    return [value for value in values if isinstance(value, str)]


def _text(value: Any) -> str:
    """Return a claim's value as API Gateway passes it on: `true`, `[a b]`, `map[k:v]` or `<nil>`."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, Mapping):
        return f"map[{' '.join(f'{name}:{_text(member)}' for name, member in sorted(value.items()))}]"
    if isinstance(value, Iterable) and not isinstance(value, str):
        return f"[{' '.join(map(_text, value))}]"
    return "<nil>" if value is None else str(value)
