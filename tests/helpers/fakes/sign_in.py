"""A deployed sign-in without sockets: user pools behind the front,
and an API Gateway whose updates can be observed and disturbed.
"""

import io
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from edgetrain.aws.accounts import TEMPORARY_PASSWORD_DAYS
from edgetrain.aws.invitation_mail import SUBJECT, TEMPLATE
from edgetrain.common.http import Reply
from edgetrain.contracts.scopes import SCOPES
from edgetrain.operating.users.sign_in import SignIn
from localcloud.cognito import cognito_apis
from localcloud.front import Front
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.wsgi import Environ, call

URL = "http://127.0.0.1:4566"
WEB = "http://127.0.0.1:4567"
WEB_CLIENT = "web-client"
ISSUER = "https://cognito-idp.us-east-1.amazonaws.com/pool"
#: Those that an update resets unless it repeats them.
POOL_SETTINGS: dict[str, Any] = {
    "Policies": {"PasswordPolicy": {"MinimumLength": 12, "TemporaryPasswordValidityDays": TEMPORARY_PASSWORD_DAYS}},
    "AdminCreateUserConfig": {
        "AllowAdminCreateUserOnly": True,
        "InviteMessageTemplate": {"EmailSubject": SUBJECT, "EmailMessage": TEMPLATE},
    },
}


@dataclass
class FakeGateway:
    """An API Gateway with one authorizer."""

    audience: list[str] = field(default_factory=lambda: [WEB_CLIENT])
    #: Functions that are called after an update, one for each.
    meanwhile: list[Callable[["FakeGateway"], None]] = field(default_factory=list)
    #: Parameters of the updates.
    updates: list[dict[str, Any]] = field(default_factory=list)
    failure: Exception | None = None

    def get_authorizer(self, **asked: str) -> dict[str, Any]:
        assert asked == {"ApiId": "api", "AuthorizerId": "authorizer"}
        return {"Name": "SignIn", "JwtConfiguration": {"Issuer": ISSUER, "Audience": list(self.audience)}}

    def update_authorizer(self, **asked: Any) -> dict[str, Any]:
        if self.failure is not None:
            raise self.failure
        self.updates.append(asked)
        self.audience = list(asked["JwtConfiguration"]["Audience"])
        if self.meanwhile:
            self.meanwhile.pop(0)(self)
        return {}


class UserPoolCloud:
    """moto behind the front, with one shared pool, because moto takes a quarter of a second to create one."""

    def __init__(self, mail: Path | None = None) -> None:
        self.mail = mail
        moto = MotoApplication()
        self.front = Front(moto, b"{}")
        clients = Loopback(self.front)
        api, public = cognito_apis(moto, clients, mail)
        self.front.serve("cognito-idp", api)
        for path, content in public.items():
            self.front.serve_public(path, content)
        self.idp = clients.client("cognito-idp")

    @cached_property
    def pool(self) -> str:
        """A pool with the settings of stacks/identity.py."""
        pool: str = self.idp.create_user_pool(
            PoolName="people",
            AliasAttributes=["email"],
            UsernameConfiguration={"CaseSensitive": False},
            **POOL_SETTINGS,
        )["UserPool"]["Id"]
        scopes = [{"ScopeName": scope, "ScopeDescription": scope} for scope in SCOPES]
        self.idp.create_resource_server(UserPoolId=pool, Identifier="edgetrain", Name="edgetrain", Scopes=scopes)
        for group in ("reviewers", "admins", "operators"):
            self.idp.create_group(UserPoolId=pool, GroupName=group)
        self.idp.create_user_pool_domain(UserPoolId=pool, Domain=f"edgetrain-{pool[-12:]}")
        return pool

    def _empty(self) -> None:
        while users := self.idp.list_users(UserPoolId=self.pool)["Users"]:
            for user in users:
                self.idp.admin_delete_user(UserPoolId=self.pool, Username=user["Username"])
        for client in self.idp.list_user_pool_clients(UserPoolId=self.pool)["UserPoolClients"]:
            self.idp.delete_user_pool_client(UserPoolId=self.pool, ClientId=client["ClientId"])

    def sign_in(self, gateway: FakeGateway) -> SignIn:
        """Return a deployed sign-in without users, and with the web client only."""
        self._empty()
        pool = self.pool
        self.idp.create_user_pool_client(
            UserPoolId=pool,
            ClientName="web",
            AllowedOAuthFlows=["code"],
            AllowedOAuthFlowsUserPoolClient=True,
            AllowedOAuthScopes=["openid", "edgetrain/detect"],
            CallbackURLs=[f"{WEB}/"],
        )
        return SignIn(
            pool_id=pool,
            url=URL,
            api_id="api",
            authorizer_id="authorizer",
            web_url=WEB,
            idp=self.idp,
            gateway=gateway,  # type: ignore[arg-type]
            pause=lambda _seconds: None,
        )

    def request(self, method: str, url: str, headers: Mapping[str, str], body: bytes) -> Reply:
        """Replace `edgetrain.common.http.Connections.request` by a call of the front."""
        parts = urlsplit(url)
        named = {f"HTTP_{name.upper().replace('-', '_')}": value for name, value in headers.items()}
        environ: Environ = {
            "REQUEST_METHOD": method,
            "PATH_INFO": parts.path,
            "QUERY_STRING": parts.query,
            "CONTENT_LENGTH": str(len(body)),
            "CONTENT_TYPE": named.pop("HTTP_CONTENT_TYPE"),
            "wsgi.input": io.BytesIO(body),
            **named,
        }
        reply = call(self.front, environ)
        return Reply(reply.status, {}, b"".join(reply.body))
