"""Temporary credentials with their owners, expiry times, tags and policies."""

import base64
import secrets
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from localcloud.iam.policies import Policy
from localcloud.iam.principals import Principal

#: Prefix of temporary access keys. No other keys begin with it.
TEMPORARY: Final = "ASIA"
KEY_CHARACTERS: Final = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
TOKEN_BYTES: Final = 192
#: Expired credentials are remembered for at least this long, so that they are refused as expired, and not as unknown.
REMEMBERED_SECONDS: Final = 3600.0


@dataclass(frozen=True, kw_only=True)
class Session:
    """Temporary credentials and their owner. Times are in seconds since the epoch.

    `principal` has the tags of role and session, `tags` only the session's. `transitive` tags are passed on to the next
    session in a chain of assumed roles. `policies` are session policies, which only restrict what the principal may do.
    A user's session has no role.
    """

    access_key: str
    secret_key: str
    token: str
    issued: float
    expires: float
    principal: Principal
    tags: dict[str, str] = field(default_factory=dict)
    transitive: frozenset[str] = frozenset()
    policies: tuple[Policy, ...] = ()


class Sessions:
    """All temporary credentials of the cloud. They are lost when its process ends."""

    def __init__(self, clock: Callable[[], float] = time.time) -> None:
        self.clock = clock
        self._by_key: dict[str, Session] = {}
        self._lock = threading.Lock()

    def create(
        self,
        principal: Principal,
        seconds: float,
        *,
        tags: dict[str, str] | None = None,
        transitive: frozenset[str] = frozenset(),
        policies: tuple[Policy, ...] = (),
    ) -> Session:
        """Create credentials that are valid for the given time."""
        now = self.clock()
        # The lengths are those of AWS: 20 characters for the access key, and 40 for the secret.
        session = Session(
            access_key=TEMPORARY + "".join(secrets.choice(KEY_CHARACTERS) for _ in range(16)),
            secret_key=base64.b64encode(secrets.token_bytes(30)).decode(),
            token=base64.b64encode(secrets.token_bytes(TOKEN_BYTES)).decode(),
            issued=now,
            expires=now + seconds,
            principal=principal,
            tags=tags or {},
            transitive=transitive,
            policies=policies,
        )
        with self._lock:
            gone = [key for key, value in self._by_key.items() if value.expires + REMEMBERED_SECONDS < now]
            for key in gone:
                del self._by_key[key]
            self._by_key[session.access_key] = session
        return session

    def find(self, access_key: str) -> Session | None:
        """Return the session of an access key, expired or not."""
        return self._by_key.get(access_key)

    def has_expired(self, session: Session) -> bool:
        return self.clock() >= session.expires
