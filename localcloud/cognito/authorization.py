"""Validate authorization requests (RFC 6749, section 4.1; RFC 7636 for PKCE).

An app sends the user's browser to the imitated Cognito with such a request, to get a code after the sign-in. `login.py`
calls `read_authorization` with the request's parameters. A *client* is the app's registration in a user pool, with its
allowed redirect URIs (`callbacks`), `grants` and `scopes`. `state` goes back to the app with the redirect, and `nonce`
in the ID token. With PKCE, the app sends a *challenge*, and later has to show the secret *verifier* from which it was
made.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from localcloud.cognito.messages import redirect, with_parameters
from localcloud.cognito.pools import Client, find_client
from localcloud.wsgi import Reply

#: A code challenge: the SHA-256 of the verifier, in base64 without padding.
CHALLENGE: Final = re.compile(r"[A-Za-z0-9_-]{43}")
#: Parameters that the endpoint forwards to the sign-in page, and the page to the endpoint.
PARAMETERS: Final = (
    *("response_type", "client_id", "redirect_uri", "state", "scope", "nonce"),
    *("code_challenge", "code_challenge_method"),
)


class NobodyToAnswer(Exception):
    """The client or redirect URI is unknown. Redirecting would be unsafe, so the browser shows an error page."""


class Refused(Exception):
    """The request is rejected with a redirect to the client."""

    def __init__(self, reply: Reply) -> None:
        super().__init__()
        self.reply = reply


@dataclass(frozen=True, kw_only=True)
class Authorization:
    """A valid authorization request."""

    client: Client
    redirect_uri: str
    scopes: tuple[str, ...]
    state: str | None
    nonce: str | None
    challenge: str | None

    def redirect(self, parameters: Mapping[str, str], cookies: tuple[str, ...] = ()) -> Reply:
        """Redirect to the client, with its state."""
        state = {} if self.state is None else {"state": self.state}
        return redirect(with_parameters(self.redirect_uri, {**parameters, **state}), cookies)


def read_authorization(parameters: Mapping[str, str]) -> Authorization:
    """Validate a request.

    Raises:
        NobodyToAnswer: the client does not exist, or the redirect URI is not exactly one of its registered URIs.
        Refused: another parameter is invalid.
    """
    client = known_client(parameters)
    redirect_uri = parameters.get("redirect_uri", "")
    if redirect_uri not in client.callbacks:
        raise NobodyToAnswer("redirect_mismatch: the redirect URI is not registered for the client")
    error = _error_of(client, parameters)
    state = parameters.get("state")
    if error is not None:
        answer = {"error": error} if state is None else {"error": error, "state": state}
        raise Refused(redirect(with_parameters(redirect_uri, answer)))
    return Authorization(
        client=client,
        redirect_uri=redirect_uri,
        # A request without `scope` gets all of the client's scopes.
        scopes=tuple(parameters.get("scope", "").split()) or client.scopes,
        state=state,
        nonce=parameters.get("nonce"),
        challenge=parameters.get("code_challenge"),
    )


def known_client(parameters: Mapping[str, str]) -> Client:
    """Return the client of a request.

    Raises:
        NobodyToAnswer: no client has this id, or its pool has no domain and therefore no sign-in page.
    """
    client = find_client(parameters.get("client_id", ""))
    if client is None:
        raise NobodyToAnswer("invalid_request: there is no client with this id")
    if client.pool.domain is None:
        raise NobodyToAnswer("invalid_request: the client's user pool has no domain, and so no sign-in page")
    return client


def _error_of(client: Client, parameters: Mapping[str, str]) -> str | None:
    """Return the OAuth error code for a request's problem, or None.

    The codes are those of Cognito's developer guide, "Redirect and authorization endpoint".
    """
    kind = parameters.get("response_type")
    if kind not in {"code", "token"}:
        return "invalid_request"
    if kind == "token" or "code" not in client.grants:  # clients with the implicit grant cannot be created
        return "unauthorized_client"
    if parameters.get("identity_provider", "COGNITO") != "COGNITO":
        return "invalid_request"
    challenge = parameters.get("code_challenge")
    method = parameters.get("code_challenge_method")
    # PKCE is optional, but the challenge and its method come together, and S256 is the only method.
    if (challenge is None) != (method is None) or method not in {None, "S256"}:
        return "invalid_request"
    if challenge is not None and not CHALLENGE.fullmatch(challenge):
        return "invalid_request"
    unknown = set(parameters.get("scope", "").split()) - set(client.scopes)
    return "invalid_scope" if unknown else None
