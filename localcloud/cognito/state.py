"""The state of the sign-in endpoints, in memory: sessions, codes and unfinished sign-ins."""

import time
from dataclasses import dataclass, field
from typing import Final

from localcloud.cognito.tokens import Grant
from localcloud.cognito.vault import Clock, Vault

#: Cognito's limits: a code is valid for five minutes, the cookie of the sign-in page for an hour,
#: a sign-in step for three minutes.
CODE_SECONDS: Final = 300
SESSION_SECONDS: Final = 3_600
STEP_SECONDS: Final = 180
#: The client determines the validity of a refresh token; this is Cognito's maximum.
REFRESH_SECONDS: Final = 3_650 * 86_400


@dataclass(frozen=True, kw_only=True)
class Session:
    """A user who is signed in at a pool's sign-in page."""

    pool_id: str
    sub: str
    auth_time: int


@dataclass(frozen=True, kw_only=True)
class Code:
    """The data behind an authorization code."""

    grant: Grant
    redirect_uri: str
    #: PKCE challenge (S256); None if the client sent none.
    challenge: str | None


@dataclass(frozen=True, kw_only=True)
class Step:
    """A user with a correct password, and the missing step: `password` (a new one) or `code` (TOTP)."""

    sub: str
    wanted: str


@dataclass
class SignInState:
    """All sessions, codes and steps. `clock` determines their expiry."""

    clock: Clock = time.time
    codes: Vault[Code] = field(init=False)
    sessions: Vault[Session] = field(init=False)
    steps: Vault[Step] = field(init=False)
    refreshes: Vault[Grant] = field(init=False)
    #: `origin_jti` of revoked sign-ins.
    revoked: set[str] = field(default_factory=set)

    def __post_init__(self) -> None:
        self.codes = Vault(self.clock, CODE_SECONDS)
        self.sessions = Vault(self.clock, SESSION_SECONDS)
        self.steps = Vault(self.clock, STEP_SECONDS)
        self.refreshes = Vault(self.clock, REFRESH_SECONDS)

    def sign_out(self, pool_id: str, sub: str) -> None:
        """End all sessions of a user, and revoke the refresh tokens."""
        self.sessions.drop(lambda session: (session.pool_id, session.sub) == (pool_id, sub))
        self.codes.drop(lambda code: (code.grant.pool_id, code.grant.sub) == (pool_id, sub))
        self.refreshes.drop(lambda grant: (grant.pool_id, grant.sub) == (pool_id, sub))
