"""Tokens with Cognito's claims (developer guide: "Understanding the access token", "Understanding the ID token").

`login.py` makes a `Grant` when a person signs in, and `exchange.py`, which has the OAuth endpoints, calls the functions
here. The tokens are JSON Web Tokens, signed with their pool's key. An *access token* authorises calls of an API, and an
*ID token* describes the user.

A `Client` is an app client of a user pool. `user` and `pool` are the records of moto, the library that stores them.
`now` is in seconds since 1970, and `client.life_of` gives a token's validity in seconds.
"""

import hashlib
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from joserfc import jwt
from joserfc.errors import JoseError

from localcloud.cognito.keys import ALGORITHM, issuer_of, key_set, signing_key
from localcloud.cognito.pools import Client, backend

#: The scope with which a client also gets an ID token.
OPENID: Final = "openid"
#: The scope with which people manage their own account through the pool's API.
OWN_ACCOUNT: Final = "aws.cognito.signin.user.admin"
#: Boolean attributes. moto often stores them as strings.
BOOLEANS: Final = frozenset({"email_verified", "phone_number_verified"})
#: Version of the tokens from the sign-in page's endpoints.
VERSION: Final = 2


@dataclass(frozen=True, kw_only=True)
class Grant:
    """A user's permission for a client to act for them."""

    pool_id: str
    client_id: str
    #: The user's identity (`sub`).
    sub: str
    scopes: tuple[str, ...]
    #: Time of the sign-in, in seconds since 1970.
    auth_time: int
    #: The client's value from its request to sign in, which the ID token repeats.
    nonce: str | None = None
    #: The claim `origin_jti`. All tokens of one sign-in share it, and it is used to revoke them.
    origin: str


def new_origin() -> str:
    """Return a new `origin_jti`."""
    return str(uuid.uuid4())


def person_tokens(client: Client, user: Any, grant: Grant, now: float) -> dict[str, Any]:
    """Return the token endpoint's response: an access token and, with scope `openid`, an ID token."""
    # Both tokens of one response have the same `event_id`.
    event = str(uuid.uuid4())
    access = _signed(client, access_claims(client, user, grant, event, int(now)))
    answer = {"access_token": access, "expires_in": client.life_of("AccessToken"), "token_type": "Bearer"}
    if OPENID in grant.scopes:
        answer["id_token"] = _signed(client, id_claims(client, user, grant, event, int(now), access))
    return answer


def access_claims(client: Client, user: Any, grant: Grant, event: str, now: int) -> dict[str, Any]:
    """Return the claims of an access token. It has no `aud`: API Gateway checks `client_id` instead."""
    return {
        "sub": grant.sub,
        **_groups(user),
        "iss": issuer_of(client.pool),
        "version": VERSION,
        "client_id": client.id,
        "origin_jti": grant.origin,
        "event_id": event,
        "token_use": "access",
        "scope": " ".join(grant.scopes),
        "auth_time": grant.auth_time,
        "exp": now + client.life_of("AccessToken"),
        "iat": now,
        "jti": str(uuid.uuid4()),
        "username": str(user.username),
    }


def id_claims(client: Client, user: Any, grant: Grant, event: str, now: int, access: str) -> dict[str, Any]:
    """Return the claims of an ID token, with the user's attributes that the client may read.

    `access` is the signed access token that is issued with it.
    """
    # OpenID Connect defines `at_hash` as the left half of the access token's hash.
    half = hashlib.sha256(access.encode()).digest()[:16]
    return {
        **attributes_of(client, user),
        "at_hash": urlsafe_b64encode(half).rstrip(b"=").decode(),
        "sub": grant.sub,
        **_groups(user),
        "iss": issuer_of(client.pool),
        "cognito:username": str(user.username),
        **({"nonce": grant.nonce} if grant.nonce is not None else {}),
        "origin_jti": grant.origin,
        "aud": client.id,
        "event_id": event,
        "token_use": "id",
        "auth_time": grant.auth_time,
        "exp": now + client.life_of("IdToken"),
        "iat": now,
        "jti": str(uuid.uuid4()),
    }


def machine_tokens(client: Client, scopes: tuple[str, ...], now: float) -> dict[str, Any]:
    """Return the token endpoint's response to a client that acts for itself (the grant `client_credentials`)."""
    issued_at = int(now)
    claims = {
        "sub": client.id,
        "token_use": "access",
        "scope": " ".join(scopes),
        "auth_time": issued_at,
        "iss": issuer_of(client.pool),
        "exp": issued_at + client.life_of("AccessToken"),
        "iat": issued_at,
        "version": VERSION,
        "jti": str(uuid.uuid4()),
        "client_id": client.id,
    }
    return {
        "access_token": _signed(client, claims),
        "expires_in": client.life_of("AccessToken"),
        "token_type": "Bearer",
    }


def read_access_token(token: str, pool: Any, now: float) -> Mapping[str, Any] | None:
    """Return the claims of a valid access token of `pool`, or None.

    This does not check whether the sign-in was revoked.
    """
    try:
        claims = jwt.decode(token, key_set(pool), algorithms=[ALGORITHM]).claims
    except JoseError, ValueError:
        return None
    is_unexpired = isinstance(claims.get("exp"), int) and claims["exp"] > now
    is_pools_access_token = claims.get("iss") == issuer_of(pool) and claims.get("token_use") == "access"
    return claims if is_unexpired and is_pools_access_token else None


def find_access_token(token: str, now: float) -> tuple[Any, Mapping[str, Any]] | None:
    """Return the pool and the claims of a valid access token, or None. Only the issuing pool's key fits."""
    for pool in list(backend().user_pools.values()):
        if (claims := read_access_token(token, pool, now)) is not None:
            return pool, claims
    return None


def attributes_of(client: Client, user: Any) -> dict[str, Any]:
    """Return the user's attributes that the client may read, without `sub`.

    A client without a list of readable attributes may read all.
    """
    readable = client.record.get_readable_fields()
    return {
        name: str(value).lower() == "true" if name in BOOLEANS else value
        for name, value in user.attribute_lookup.items()
        if name != "sub" and (not readable or name in readable)
    }


def _groups(user: Any) -> dict[str, list[str]]:
    """Return the claim `cognito:groups`, or no claim for a user who is in no group."""
    groups = sorted(group.group_name for group in user.groups)
    return {"cognito:groups": groups} if groups else {}


def _signed(client: Client, claims: dict[str, Any]) -> str:
    key = signing_key(client.pool)
    return jwt.encode({"kid": key.kid, "alg": ALGORITHM}, claims, key)
