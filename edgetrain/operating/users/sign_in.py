"""Access to the deployed Cognito user pool, and to the API's authoriser, which accepts or rejects tokens.

A machine user is an app client of the pool. The authoriser accepts the tokens of the clients in its *audience*, so
adding or removing a machine user also changes that list.

The other modules of `sdk/users/` manage accounts through the `SignIn` that `connect_sign_in` returns. A *machine user*
is a script's account. An *app client* is Cognito's record of an application that may get tokens; the web app has one
too. A *scope* is a permission in a token. Cognito writes it after the name of the API's *resource server*, as in
`edgetrain/detect`.
"""

import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from edgetrain import limits
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs, require
from edgetrain.contracts.scopes import RESOURCE_SERVER
from edgetrain.errors import SignInFailed, UsageError

if TYPE_CHECKING:
    from mypy_boto3_apigatewayv2 import ApiGatewayV2Client
    from mypy_boto3_cognito_idp import CognitoIdentityProviderClient
    from mypy_boto3_cognito_idp.type_defs import UserPoolClientTypeTypeDef

#: OAuth flow of machine users.
MACHINE_FLOW: Final = "client_credentials"
#: Attempts to change the audience. Each change is checked, because concurrent ones overwrite each other.
ATTEMPTS: Final = 5
#: The pause before a repeated attempt is this times the number of attempts so far.
PAUSE_SECONDS: Final = 0.2


@dataclass(frozen=True, kw_only=True)
class Machine:
    """A machine user: an app client with a secret. `scopes` do not include the resource server's name."""

    name: str
    client_id: str
    scopes: tuple[str, ...]
    secret: str = field(repr=False)


@dataclass(frozen=True, kw_only=True)
class SignIn:
    """User pool, API and authoriser of a deployment.

    `url` is where tokens are issued, and `web_url` is the web app's. `idp` is the client for Cognito, and `gateway` the
    one for API Gateway.
    """

    pool_id: str
    url: str
    api_id: str
    authorizer_id: str
    web_url: str
    idp: "CognitoIdentityProviderClient"
    gateway: "ApiGatewayV2Client"
    pause: Callable[[float], None] = time.sleep

    def machines(self) -> Iterator[Machine]:
        """Yield all machine users, sorted by name."""
        return self._describe_machines(self._list_app_clients())

    def find_machine(self, name: str) -> Machine | None:
        """Return the machine user of this name, or None."""
        return next(self._describe_machines(named for named in self._list_app_clients() if named[0] == name), None)

    def _list_app_clients(self) -> list[tuple[str, str]]:
        """Return the name and id of each app client, sorted by name. Not all of them are machine users."""
        pages = self.idp.get_paginator("list_user_pool_clients").paginate(UserPoolId=self.pool_id)
        return sorted(
            (client["ClientName"], client["ClientId"]) for page in pages for client in page["UserPoolClients"]
        )

    def _describe_machines(self, named: Iterable[tuple[str, str]]) -> Iterator[Machine]:
        """Return the machine users among these app clients, with one request for each."""
        for _, client_id in named:
            client = self.idp.describe_user_pool_client(UserPoolId=self.pool_id, ClientId=client_id)["UserPoolClient"]
            if MACHINE_FLOW in client.get("AllowedOAuthFlows", []):
                yield _machine(client)

    def scopes(self) -> tuple[str, ...]:
        """Return the available scopes, such as `detect`."""
        server = self.idp.describe_resource_server(UserPoolId=self.pool_id, Identifier=RESOURCE_SERVER)
        return tuple(scope["ScopeName"] for scope in server["ResourceServer"].get("Scopes", []))

    def audience(self) -> tuple[str, ...]:
        """Return the ids of the app clients whose tokens the API accepts."""
        return tuple(self._jwt()[1])

    def admit(self, *client_ids: str) -> None:
        """Let the API accept these clients' tokens.

        Raises:
            UsageError: the authoriser's limit of clients is reached.
            SignInFailed: another process changed the audience at the same time.
        """
        self._change(
            lambda audience: [*audience, *(client_id for client_id in client_ids if client_id not in audience)]
        )

    def dismiss(self, client_id: str) -> None:
        """Let the API reject this client's tokens.

        Raises:
            SignInFailed: another process changed the audience at the same time.
        """
        self._change(lambda audience: [admitted for admitted in audience if admitted != client_id])

    def _change(self, wanted: Callable[[list[str]], list[str]]) -> None:
        """Replace the audience by `wanted(audience)`, and repeat that until the change persists.

        API Gateway can only replace the whole list, so another process may overwrite the change. `wanted` must return
        an audience unchanged if that has the change already. The authoriser's other settings are kept.
        """
        for attempt in range(ATTEMPTS):
            # Each pass reads the audience anew, and so checks the write of the pass before it.
            issuer, before = self._jwt()
            after = wanted(before)
            if after == before:
                return
            if len(after) > limits.HTTP_API_AUDIENCES:
                raise UsageError(
                    f"the API accepts tokens of at most {limits.HTTP_API_AUDIENCES} clients, which are the web app and "
                    "the machine users: remove one first (`edgetrain users remove NAME`)"
                )
            if attempt:
                self.pause(PAUSE_SECONDS * attempt)
            self.gateway.update_authorizer(
                ApiId=self.api_id,
                AuthorizerId=self.authorizer_id,
                JwtConfiguration={"Issuer": issuer, "Audience": after},
            )
        # This checks the last attempt's write.
        _, now = self._jwt()
        if wanted(now) != now:
            raise SignInFailed("another process is changing the API's authoriser: try again")

    def _jwt(self) -> tuple[str, list[str]]:
        """Return the authoriser's issuer and its audience."""
        authorizer = self.gateway.get_authorizer(ApiId=self.api_id, AuthorizerId=self.authorizer_id)
        settings = authorizer["JwtConfiguration"]
        return settings["Issuer"], list(settings.get("Audience", []))


def connect_sign_in(connection: Connection) -> SignIn:
    """Connect to the sign-in of a deployment.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the identity or the edge stack is not deployed.
    """
    # `flat` has the outputs of all stacks in one mapping. The texts are parts of the error if one is missing.
    flat = read_outputs(connection)
    require(
        flat,
        ("UserPoolId", "SignInUrl", "ApiId", "AuthorizerId", "WebUrl"),
        "the API and its sign-in are",
        connection,
        pronoun="them",
    )
    return SignIn(
        pool_id=flat["UserPoolId"],
        url=flat["SignInUrl"],
        api_id=flat["ApiId"],
        authorizer_id=flat["AuthorizerId"],
        web_url=flat["WebUrl"],
        idp=connection.client("cognito-idp"),
        gateway=connection.client("apigatewayv2"),
    )


def _machine(client: "UserPoolClientTypeTypeDef") -> Machine:
    """Convert Cognito's description of an app client into a machine user."""
    prefix = f"{RESOURCE_SERVER}/"
    return Machine(
        name=client["ClientName"],
        client_id=client["ClientId"],
        scopes=tuple(scope.removeprefix(prefix) for scope in client.get("AllowedOAuthScopes", [])),
        secret=client.get("ClientSecret", ""),
    )
