"""Typed access to moto's records of pools, clients and users."""

import hmac
import json
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC
from typing import Any, Final

from localcloud.place import ACCOUNT, REGION
from localcloud.wsgi import Reply

#: Unit of a token's validity -> seconds.
UNITS: Final = {"seconds": 1, "minutes": 60, "hours": 3_600, "days": 86_400}
#: Token -> (property for its validity, Cognito's default, unit of the default).
LIVES: Final = {
    "AccessToken": ("AccessTokenValidity", 1, "hours"),
    "IdToken": ("IdTokenValidity", 1, "hours"),
    "RefreshToken": ("RefreshTokenValidity", 30, "days"),
}
#: Authentication flows of a client that lists none.
DEFAULT_FLOWS: Final = ("ALLOW_REFRESH_TOKEN_AUTH", "ALLOW_USER_SRP_AUTH", "ALLOW_CUSTOM_AUTH")


def backend() -> Any:
    """Return moto's back end of user pools."""
    # This import loads moto's Cognito, which can take a second, so it waits until it is needed.
    from localcloud.moto_internals import cognitoidp_backends

    return cognitoidp_backends[ACCOUNT][REGION]


def find_pool(pool_id: str) -> Any:
    """Return moto's record of a pool, or None."""
    return backend().user_pools.get(pool_id)


def reply_with(answer: Mapping[str, Any]) -> Reply:
    """Return a response with parts of moto's records, whose times are in UTC even if they do not say so."""
    # Times are the only values in the records that JSON lacks. Cognito sends them as seconds since 1970.
    text = json.dumps(answer, default=lambda moment: moment.replace(tzinfo=UTC).timestamp())
    return Reply.of(200, text.encode(), "application/x-amz-json-1.1")


def count_people() -> int:
    """Return the number of users in all pools."""
    return sum(len(pool.users) for pool in backend().user_pools.values())


@dataclass(frozen=True)
class Client:
    """An app client: moto's records of the client and of its pool."""

    pool: Any
    record: Any

    @property
    def id(self) -> str:
        return str(self.record.id)

    @property
    def secret(self) -> str | None:
        """Return the client secret; None for a public client."""
        return str(self.record.secret) if self.record.generate_secret else None

    @property
    def grants(self) -> frozenset[str]:
        """Return the supported OAuth grants (`code`, `client_credentials`); none if the client may not use OAuth."""
        allowed = self.record.extended_config.get("AllowedOAuthFlowsUserPoolClient", False)
        return frozenset(self._listed("AllowedOAuthFlows")) if allowed else frozenset()

    @property
    def scopes(self) -> tuple[str, ...]:
        return self._listed("AllowedOAuthScopes")

    @property
    def callbacks(self) -> tuple[str, ...]:
        return self._listed("CallbackURLs")

    @property
    def logouts(self) -> tuple[str, ...]:
        return self._listed("LogoutURLs")

    @property
    def flows(self) -> tuple[str, ...]:
        """Return the authentication flows allowed at the API, such as `ALLOW_REFRESH_TOKEN_AUTH`."""
        return self._listed("ExplicitAuthFlows") or DEFAULT_FLOWS

    @property
    def hides_people(self) -> bool:
        """Return True if errors hide which users exist."""
        return bool(self.record.extended_config.get("PreventUserExistenceErrors") == "ENABLED")

    @property
    def revokes(self) -> bool:
        return bool(self.record.extended_config.get("EnableTokenRevocation", True))

    def life_of(self, token: str) -> int:
        """Return the validity of a token (`AccessToken`, `IdToken`, `RefreshToken`) in seconds."""
        settings = self.record.extended_config
        name, value, unit = LIVES[token]
        if settings.get(name):
            value = int(settings[name])
            unit = settings.get("TokenValidityUnits", {}).get(token, unit)
        return value * UNITS[unit]

    def authenticates(self, secret: str | None) -> bool:
        """Return whether the secret is correct. A public client must send none."""
        if self.secret is None or secret is None:
            return self.secret is None and secret is None
        return hmac.compare_digest(self.secret.encode(), secret.encode())

    def _listed(self, name: str) -> tuple[str, ...]:
        return tuple(self.record.extended_config.get(name) or ())


def find_client(client_id: str) -> Client | None:
    """Return the client with this id, in any pool."""
    for pool in list(backend().user_pools.values()):
        if client_id in pool.clients:
            return Client(pool, pool.clients[client_id])
    return None
