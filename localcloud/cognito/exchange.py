"""The OAuth endpoints for programs: `/oauth2/token`, `/oauth2/revoke` and `/oauth2/userInfo`.

`sign_in.py` routes the requests of the embedded cloud's Cognito here, and `login.py` has the pages for people. A
*client* is an app client of a user pool. It gets tokens in one of three ways, by `grant_type`:

- `authorization_code`: it exchanges the code that it got when a person signed in.
- `refresh_token`: it renews that person's tokens.
- `client_credentials`: a machine gets an access token for the client's own secret, without a user.

A `Grant` records that a user has signed in for a client, with which scopes. `SignInState` keeps the codes and the
refresh tokens under random names: `keep` stores a value and returns its name, `look` reads it, and `take` reads and
removes it. In contrast, `client.grants` are the OAuth flows that the client may use.
"""

import hashlib
import hmac
from base64 import b64decode, urlsafe_b64encode
from collections.abc import Mapping
from typing import Any, Final

from joserfc import jws
from joserfc.errors import JoseError

from localcloud.cognito.messages import ANY_ORIGIN, NO_STORE, error_reply, form_of, json_reply
from localcloud.cognito.names import user_by_sub
from localcloud.cognito.pools import Client, find_client
from localcloud.cognito.state import SignInState
from localcloud.cognito.tokens import (
    OPENID,
    Grant,
    attributes_of,
    find_access_token,
    machine_tokens,
    person_tokens,
)
from localcloud.wsgi import Reply, Request

#: A client may use refresh tokens only if its `ExplicitAuthFlows` have this one.
REFRESH_ALLOWED: Final = frozenset({"ALLOW_REFRESH_TOKEN_AUTH"})


class OAuthError(Exception):
    """A request is rejected with an OAuth error code."""

    def __init__(self, code: str, status: int = 400) -> None:
        super().__init__(code)
        self.code = code
        self.status = status


class Exchange:
    """Issues and revokes tokens."""

    def __init__(self, state: SignInState) -> None:
        self._state = state

    def token(self, request: Request) -> Reply:
        """Answer `POST /oauth2/token`."""
        form = form_of(request)
        grants = {
            "authorization_code": self._by_code,
            "refresh_token": self._by_refresh_token,
            "client_credentials": self._by_secret,
        }
        try:
            kind = form.get("grant_type")
            if not kind:
                raise OAuthError("invalid_request")
            if kind not in grants:
                raise OAuthError("unsupported_grant_type")
            return json_reply(200, grants[kind](authenticated(request, form), form))
        except OAuthError as refused:
            return error_reply(refused.code, refused.status)

    def _by_code(self, client: Client, form: Mapping[str, str]) -> dict[str, Any]:
        """Exchange an authorization code for a person's tokens, including a refresh token."""
        if "code" not in client.grants:
            raise OAuthError("unauthorized_client")
        if not form.get("code") or not form.get("redirect_uri"):
            raise OAuthError("invalid_request")
        # The code is removed before it is checked, so a failed attempt uses it up, too.
        code = self._state.codes.take(form["code"])
        if code is None or code.grant.client_id != client.id or code.redirect_uri != form["redirect_uri"]:
            raise OAuthError("invalid_grant")
        if not proves(form.get("code_verifier"), code.challenge):
            raise OAuthError("invalid_grant")
        answer = self._tokens(client, code.grant)
        refresh = self._state.refreshes.keep(code.grant, client.life_of("RefreshToken"))
        return {**answer, "refresh_token": refresh}

    def _by_refresh_token(self, client: Client, form: Mapping[str, str]) -> dict[str, Any]:
        """Return new tokens for a person. The refresh token stays valid, and no new one is issued."""
        if REFRESH_ALLOWED.isdisjoint(client.flows) or "code" not in client.grants:
            raise OAuthError("unauthorized_client")
        if not form.get("refresh_token"):
            raise OAuthError("invalid_request")
        grant = self._state.refreshes.look(form["refresh_token"])
        if grant is None or grant.client_id != client.id:
            raise OAuthError("invalid_grant")
        return self._tokens(client, grant)

    def _by_secret(self, client: Client, form: Mapping[str, str]) -> dict[str, Any]:
        """Return a machine's access token. `authenticated` has already checked the client's secret."""
        if "client_credentials" not in client.grants or client.secret is None:
            raise OAuthError("unauthorized_client")
        # Repeated scopes count once. A request without any gets all scopes of the client.
        wanted = tuple(dict.fromkeys(form.get("scope", "").split())) or client.scopes
        if not wanted or set(wanted) - set(client.scopes):
            raise OAuthError("invalid_scope")
        return machine_tokens(client, wanted, self._state.clock())

    def _tokens(self, client: Client, grant: Grant) -> dict[str, Any]:
        """Return the tokens for a grant, or raise `invalid_grant` if its user (`sub`) no longer exists."""
        user = user_by_sub(client.pool, grant.sub)
        if user is None:
            raise OAuthError("invalid_grant")
        return person_tokens(client, user, grant, self._state.clock())

    def revoke(self, request: Request) -> Reply:
        """Answer `POST /oauth2/revoke`: revoke a refresh token and all tokens made from it.

        An invalid token is ignored.
        """
        form = form_of(request)
        try:
            if not form.get("token"):
                raise OAuthError("invalid_request")
            client = authenticated(request, form, status=401)
            # This is the client's setting `EnableTokenRevocation`.
            if not client.revokes:
                raise OAuthError("invalid_request")
            # Access and ID tokens are JWTs, and cannot be revoked one by one. A refresh token is a random name.
            if _is_jwt(form["token"]):
                raise OAuthError("unsupported_token_type")
        except OAuthError as refused:
            return error_reply(refused.code, refused.status)
        grant = self._state.refreshes.look(form["token"])
        if grant is not None and grant.client_id == client.id:
            # All access tokens of this sign-in have the origin as their claim `origin_jti`, which `user_info` checks.
            self._state.revoked.add(grant.origin)
            self._state.refreshes.take(form["token"])
        return Reply(200, {"Content-Length": "0", **NO_STORE, **ANY_ORIGIN})

    def user_info(self, request: Request) -> Reply:
        """Answer `GET /oauth2/userInfo`: return the user of an access token with scope `openid`."""
        scheme, _, token = request.header("authorization").partition(" ")
        if scheme.lower() != "bearer" or not token:
            return _bearer_error("invalid_request", 400)
        found = find_access_token(token.strip(), self._state.clock())
        if found is None:
            return _bearer_error("invalid_token", 401)
        pool, claims = found
        client = find_client(str(claims["client_id"]))
        user = user_by_sub(pool, str(claims["sub"]))
        if client is None or user is None or claims.get("origin_jti") in self._state.revoked:
            return _bearer_error("invalid_token", 401)
        if OPENID not in str(claims.get("scope", "")).split():
            return _bearer_error("insufficient_scope", 403)
        shown = {
            name: str(value).lower() if isinstance(value, bool) else value
            for name, value in attributes_of(client, user).items()
        }
        return json_reply(200, {"sub": claims["sub"], **shown, "username": str(user.username)})


def authenticated(request: Request, form: Mapping[str, str], status: int = 400) -> Client:
    """Authenticate the client by `Authorization: Basic` or by the form.

    Raises:
        OAuthError: `invalid_client`, with `status`.
    """
    client_id = form.get("client_id")
    secret = form.get("client_secret")
    header = request.header("authorization")
    if header:
        named, secret = _basic(header, status)
        if client_id not in {None, named}:
            raise OAuthError("invalid_client", status)
        client_id = named
    client = find_client(client_id) if client_id else None
    # A pool without a domain has no OAuth endpoints.
    if client is None or client.pool.domain is None or not client.authenticates(secret):
        raise OAuthError("invalid_client", status)
    return client


def _basic(header: str, status: int) -> tuple[str, str]:
    """Return the client's id and secret from a header `Basic base64(id:secret)`, or raise `invalid_client`."""
    scheme, _, encoded = header.partition(" ")
    try:
        client_id, colon, secret = b64decode(encoded.strip(), validate=True).decode().partition(":")
    except ValueError as error:
        raise OAuthError("invalid_client", status) from error
    if scheme.lower() != "basic" or not colon:
        raise OAuthError("invalid_client", status)
    return client_id, secret


def proves(verifier: str | None, challenge: str | None) -> bool:
    """Return whether a PKCE verifier fits its challenge, by the method S256 (RFC 7636, section 4.6).

    The client sends the challenge, a hash of its random verifier, when the sign-in begins. The verifier then proves
    that the same client asks for the tokens. It is required if, and only if, the client sent a challenge.
    """
    if verifier is None or challenge is None:
        return verifier is None and challenge is None
    # These are the lengths that RFC 7636 allows for a verifier.
    if not 43 <= len(verifier) <= 128 or not verifier.isascii():
        return False
    digest = urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).rstrip(b"=").decode()
    return hmac.compare_digest(digest, challenge)


def _is_jwt(token: str) -> bool:
    """Return whether a token has the form of a JWT. Its signature is not checked."""
    try:
        jws.extract_compact(token.encode())
    except JoseError, ValueError:
        return False
    return True


def _bearer_error(code: str, status: int) -> Reply:
    return json_reply(status, {"error": code}, {"WWW-Authenticate": f'Bearer error="{code}"'})
