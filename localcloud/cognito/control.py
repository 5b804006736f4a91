"""The API of user pools: moto's, with checks that Cognito makes and moto does not.

moto is the library that imitates AWS's services, and it stores the pools, their app clients and their users.
`UserPools` gets the requests for the service `cognito-idp` before moto does. The sign-in page and the OAuth endpoints
are in other modules.

Here a `pool` or a `user` is moto's own record, which this module changes directly. A `Client` is an *app client*: an
application that may sign users in. `body` is a request's JSON, and raising `Refused` gives an error in Cognito's
format. Most checks pass if the pool or client does not exist, and leave that error to moto.
"""

import json
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from localcloud.cognito.invitations import create_user
from localcloud.cognito.keys import signing_key
from localcloud.cognito.names import find_user, note_new_attributes
from localcloud.cognito.people import require_policy
from localcloud.cognito.pools import Client, backend, find_client, find_pool, reply_with
from localcloud.cognito.searching import list_by_email
from localcloud.cognito.self_service import SelfService, is_left_to_moto
from localcloud.cognito.state import SignInState
from localcloud.cognito.tokens import OWN_ACCOUNT
from localcloud.json_api import Refused
from localcloud.wsgi import Application, Reply, Request, call

#: The OAuth scopes that every pool has. Others have to be declared by one of its resource servers.
SYSTEM_SCOPES: Final = frozenset({"openid", "email", "phone", "profile", OWN_ACCOUNT})
#: Pool settings that an update cannot change. moto's update resets them.
UNCHANGEABLE: Final = ("UsernameAttributes", "AliasAttributes", "UsernameConfiguration")
#: The former name of a password policy's `TemporaryPasswordValidityDays`.
OLD_VALIDITY: Final = "UnusedAccountValidityDays"
#: An authentication flow of the API -> the settings of a client, of which any one allows it.
AUTH_FLOWS: Final = {
    "USER_PASSWORD_AUTH": {"ALLOW_USER_PASSWORD_AUTH", "USER_PASSWORD_AUTH"},
    "ADMIN_USER_PASSWORD_AUTH": {"ALLOW_ADMIN_USER_PASSWORD_AUTH", "ADMIN_NO_SRP_AUTH"},
    "ADMIN_NO_SRP_AUTH": {"ALLOW_ADMIN_USER_PASSWORD_AUTH", "ADMIN_NO_SRP_AUTH"},
    "USER_SRP_AUTH": {"ALLOW_USER_SRP_AUTH"},
    "CUSTOM_AUTH": {"ALLOW_CUSTOM_AUTH", "CUSTOM_AUTH_FLOW_ONLY"},
    "REFRESH_TOKEN_AUTH": {"ALLOW_REFRESH_TOKEN_AUTH"},
    "REFRESH_TOKEN": {"ALLOW_REFRESH_TOKEN_AUTH"},
}
#: Operations in which moto signs tokens. The pool needs its own signing key before them.
SIGNS: Final = frozenset({"InitiateAuth", "AdminInitiateAuth", "RespondToAuthChallenge", "AdminRespondToAuthChallenge"})
#: Operations that revoke all of a user's tokens.
SIGNS_OUT: Final = frozenset({"AdminUserGlobalSignOut", "AdminDeleteUser", "AdminDisableUser"})
#: The fields of a user about second factors.
FACTORS: Final = ("MFAOptions", "UserMFASettingList", "PreferredMfaSetting")


class UserPools:
    """Answers for service `cognito-idp`."""

    def __init__(self, moto: Application, state: SignInState, mail: Path | None = None) -> None:
        """Store the collaborators.

        Args:
            moto: The WSGI application that answers the requests after the checks.
            state: The sessions and refresh tokens of the sign-in page.
            mail: The folder for e-mails. Without one, they are dropped.
        """
        self._mail = mail
        self._moto = moto
        self._state = state
        self._self_service = SelfService(state, mail).operations
        # Operation -> the check that runs before moto, and raises `Refused` for an invalid request.
        self._before: dict[str, Callable[[dict[str, Any]], None]] = {
            "DeleteUserPool": _check_deletion,
            "CreateUserPool": _check_validity,
            "UpdateUserPool": _check_validity,
            "CreateUserPoolDomain": _check_domain,
            "CreateUserPoolClient": _check_new_client,
            "UpdateUserPoolClient": _check_client_update,
            "AdminSetUserPassword": _check_password,
            "InitiateAuth": _check_flow,
            "AdminInitiateAuth": _check_flow,
        }

    def answer(self, request: Request) -> Reply:
        """Validate a request, call moto, and correct moto's result."""
        # The header has the form `SERVICE.OPERATION`.
        operation = request.header("x-amz-target").rpartition(".")[2]
        try:
            body = json.loads(request.body() or b"{}")
        except ValueError:
            body = {}
        if not isinstance(body, dict) or not operation:
            return call(self._moto, request.environ)
        try:
            if operation in self._self_service and not is_left_to_moto(operation, body):
                return reply_with(self._self_service[operation](body))
            if operation in SIGNS and (client := find_client(str(body.get("ClientId", "")))) is not None:
                signing_key(client.pool)
            # A new user keeps the spelling of the request, so AdminCreateUser is left out.
            if operation.startswith("Admin") and operation != "AdminCreateUser":
                _name_as_stored(body)
                request.replace_body(json.dumps(body).encode())
            self._before.get(operation, _nothing)(body)
            # The user is looked up before the call, because AdminDeleteUser removes the record.
            signed_out = self._find_signed_out_user(operation, body)
            return self._ask(request, operation, body, signed_out)
        except Refused as refused:
            return refused.reply()

    def _ask(self, request: Request, operation: str, body: dict[str, Any], signed_out: tuple[str, str] | None) -> Reply:
        """Answer a validated request, and correct what moto does differently from Cognito.

        `signed_out` is the pool's id and the `sub` of a user whose sessions end if the request succeeds.
        """
        pool = find_pool(str(body.get("UserPoolId", "")))
        if pool is not None and operation == "AdminCreateUser":
            return create_user(pool, body, lambda: call(self._moto, request.environ), self._mail)
        if pool is not None and operation == "ListUsers" and (listed := list_by_email(pool, body)) is not None:
            return listed
        # These are saved before the call, so that they can be put back after an UpdateUserPool.
        unchangeable_settings = (
            {name: pool.extended_config[name] for name in UNCHANGEABLE if name in pool.extended_config} if pool else {}
        )
        reply = call(self._moto, request.environ)
        if operation.endswith("UserAttributes"):
            # An attribute such as the e-mail address can be a sign-in name, so the index of names has to follow.
            note_new_attributes(pool, str(body.get("Username", "")))
        if not reply.succeeded:
            return _hide_unknown_user(operation, body, reply)
        if operation in ("AdminGetUser", "GetUser"):
            return _without_unset_factors(reply)
        if operation == "DescribeUserPool":
            return _with_old_validity(reply)
        if operation == "CreateUserPool":
            # Create the signing key now, so that it is saved with the pool.
            # A key created by the first token would not be.
            signing_key(find_pool(json.loads(b"".join(reply.body))["UserPool"]["Id"]))
        elif operation == "UpdateUserPool":
            pool.extended_config = {**pool.extended_config, **unchangeable_settings}
            pool.mfa_config = body.get("MfaConfiguration", pool.mfa_config)
        elif operation == "AdminSetUserPassword":
            # A temporary password expires relative to this date, which moto does not update.
            find_user(pool, str(body["Username"])).last_modified_date = datetime.now(UTC)
        elif signed_out is not None and operation == "AdminUserGlobalSignOut":
            self._state.revoke_tokens(*signed_out)
        elif signed_out is not None:
            self._state.sign_out(*signed_out)
        return reply

    def _find_signed_out_user(self, operation: str, body: Mapping[str, Any]) -> tuple[str, str] | None:
        """Return the pool and identity of a user whom this operation signs out everywhere."""
        if operation not in SIGNS_OUT:
            return None
        pool = find_pool(str(body.get("UserPoolId", "")))
        user = None if pool is None else find_user(pool, str(body.get("Username", "")))
        return None if user is None else (pool.id, user.id)


def _nothing(_body: dict[str, Any]) -> None:
    """Check nothing, for operations that moto validates well enough."""


def _check_deletion(body: dict[str, Any]) -> None:
    """Refuse to delete a pool that is protected, or that still has a domain."""
    pool = find_pool(str(body.get("UserPoolId", "")))
    if pool is None:
        return
    if pool.extended_config.get("DeletionProtection") == "ACTIVE":
        raise Refused(
            "InvalidParameterException",
            "The user pool cannot be deleted because deletion protection is activated. Deletion protection must be "
            "inactivated first.",
        )
    if pool.domain is not None:
        raise Refused(
            "InvalidParameterException",
            "User pool cannot be deleted. It has a domain configured that should be deleted first.",
        )


def _check_validity(body: dict[str, Any]) -> None:
    """Refuse both ways to say how long a temporary password is valid in one request."""
    policy = body.get("Policies", {}).get("PasswordPolicy", {})
    if "TemporaryPasswordValidityDays" in policy and body.get("AdminCreateUserConfig", {}).get(OLD_VALIDITY):
        raise Refused(
            "InvalidParameterException",
            f"Please use TemporaryPasswordValidityDays in PasswordPolicy instead of {OLD_VALIDITY}",
        )


def _with_old_validity(reply: Reply) -> Reply:
    """Describe a pool's validity of temporary passwords under its former name, too, as Cognito does."""
    described = json.loads(b"".join(reply.body))
    pool = described["UserPool"]
    days = pool.get("Policies", {}).get("PasswordPolicy", {}).get("TemporaryPasswordValidityDays", 7)
    pool.setdefault("AdminCreateUserConfig", {}).setdefault(OLD_VALIDITY, days)
    return reply_with(described)


def _check_domain(body: dict[str, Any]) -> None:
    """Refuse a domain that is taken, and a second domain for a pool."""
    if body.get("Domain") in backend().user_pool_domains:
        raise Refused("InvalidParameterException", "Domain already associated with another user pool.")
    pool = find_pool(str(body.get("UserPoolId", "")))
    if pool is not None and pool.domain is not None:
        raise Refused("InvalidParameterException", "User pool already has a domain configured.")


def _check_new_client(body: dict[str, Any]) -> None:
    _check_oauth(body, has_secret=bool(body.get("GenerateSecret", False)))


def _check_client_update(body: dict[str, Any]) -> None:
    client = find_client(str(body.get("ClientId", "")))
    _check_oauth(body, has_secret=client is not None and client.secret is not None)


def _check_oauth(body: Mapping[str, Any], *, has_secret: bool) -> None:
    """Check that a client's OAuth flows are compatible, that its scopes exist, and that its URLs are valid."""
    flows = set(body.get("AllowedOAuthFlows") or ())
    if "implicit" in flows:
        raise Refused("InvalidOAuthFlowException", "the embedded cloud does not support the implicit flow")
    if "client_credentials" in flows and flows - {"client_credentials"}:
        raise Refused(
            "InvalidOAuthFlowException",
            "client_credentials flow can not be selected along with code flow or implicit flow.",
        )
    if "client_credentials" in flows and not has_secret:
        raise Refused(
            "InvalidOAuthFlowException",
            "client_credentials flow can not be selected if client does not have a client secret.",
        )
    pool = find_pool(str(body.get("UserPoolId", "")))
    servers = {} if pool is None else pool.resource_servers
    known = {f"{name}/{scope['ScopeName']}" for name, server in servers.items() for scope in server.scopes or ()}
    for scope in body.get("AllowedOAuthScopes") or ():
        if pool is not None and scope not in known | SYSTEM_SCOPES:
            raise Refused("ScopeDoesNotExistException", f"Invalid scope requested: {scope}")
    for url in [*(body.get("CallbackURLs") or ()), *(body.get("LogoutURLs") or ())]:
        if not str(url).isprintable() or "#" in str(url) or ":" not in str(url):
            raise Refused("InvalidParameterException", f"{url!r} is not an absolute URL without a fragment.")


def _check_password(body: dict[str, Any]) -> None:
    """Refuse a password that violates the pool's policy."""
    pool = find_pool(str(body.get("UserPoolId", "")))
    if pool is not None:
        require_policy(pool, str(body.get("Password", "")))


def _check_flow(body: dict[str, Any]) -> None:
    """Refuse a sign-in by an authentication flow that the client does not allow."""
    client = find_client(str(body.get("ClientId", "")))
    flow = str(body.get("AuthFlow", ""))
    if client is None or flow not in AUTH_FLOWS:
        return
    if AUTH_FLOWS[flow].isdisjoint(client.flows):
        raise Refused("InvalidParameterException", f"{flow} flow not enabled for this client")


def _name_as_stored(body: dict[str, Any]) -> None:
    """Replace the body's `Username` by its stored spelling, because moto compares names case-sensitively."""
    pool = find_pool(str(body.get("UserPoolId", "")))
    user = find_user(pool, str(body["Username"])) if pool is not None and "Username" in body else None
    if user is not None:
        body["Username"] = user.username


def _without_unset_factors(reply: Reply) -> Reply:
    """Leave out the fields about a user's second factors if they are empty, as Cognito does."""
    user = json.loads(b"".join(reply.body))
    kept = {name: value for name, value in user.items() if value or name not in FACTORS}
    return Reply.of(reply.status, json.dumps(kept).encode(), "application/x-amz-json-1.1")


def _hide_unknown_user(operation: str, body: Mapping[str, Any], reply: Reply) -> Reply:
    """Answer a sign-in of an unknown user as one with a wrong password, if the client is configured to.

    That is the client's setting `PreventUserExistenceErrors`. Any other reply is returned unchanged.
    """
    if not operation.endswith("InitiateAuth") or b"UserNotFoundException" not in b"".join(reply.body):
        return reply
    client: Client | None = find_client(str(body.get("ClientId", "")))
    if client is None or not client.hides_people:
        return reply
    return Refused("NotAuthorizedException", "Incorrect username or password.").reply()
