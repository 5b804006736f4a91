"""Let a function act for one client at a time, without access to the other clients' data.

It assumes a role with session tags that name the client, and the role's policy limits access by these tags. Creating a
boto3 client for each session would take milliseconds, and a function trains many clients. So there is only one boto3
client, and each of its calls is signed with the keys of the session that makes it (`acting`).
"""

import time
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from botocore.credentials import CredentialProvider, CredentialResolver, Credentials, ReadOnlyCredentials
from botocore.session import Session

from edgetrain import limits
from edgetrain.storage.failures import translated

if TYPE_CHECKING:
    from mypy_boto3_sts import STSClient

#: A session is replaced if it might expire during a function's longest invocation.
SPARE_SECONDS: Final = limits.LAMBDA_TIMEOUT_SECONDS + 60
#: Number of cached sessions. When it is reached, all are dropped: a long-lived sandbox meets many clients.
MAX_SESSIONS: Final = 1_000

_ACTING: ContextVar[ReadOnlyCredentials] = ContextVar("acting")


@dataclass(frozen=True)
class RoleSession:
    """The keys of one session; `expires` is a time in seconds since 1970."""

    keys: ReadOnlyCredentials
    expires: float


class RoleSessions:
    """Sessions of one role, cached while they are valid for long enough."""

    def __init__(self, sts: "STSClient", role_arn: str, *, clock: Callable[[], float] = time.time) -> None:
        self._sts = sts
        self._role_arn = role_arn
        self._clock = clock
        self._sessions: dict[tuple[tuple[str, str], ...], RoleSession] = {}

    def keys(self, name: str, tags: Mapping[str, str]) -> ReadOnlyCredentials:
        """Return the keys of a session with these tags; `name` appears in audit logs, shortened if necessary.

        Raises:
            TransientError: STS is busy or unreachable.
        """
        # Only the tags decide what a session may do, so a cached one is reused whatever its name.
        wanted = tuple(sorted(tags.items()))
        session = self._sessions.get(wanted)
        if session is None or session.expires - self._clock() < SPARE_SECONDS:
            session = self._assume(name, tags)
            if len(self._sessions) >= MAX_SESSIONS:
                self._sessions.clear()
            self._sessions[wanted] = session
        return session.keys

    def _assume(self, name: str, tags: Mapping[str, str]) -> RoleSession:
        # `translated` turns throttling and broken connections into `TransientError`.
        with translated(f"session {name}"):
            reply = self._sts.assume_role(
                RoleArn=self._role_arn,
                RoleSessionName=name[: limits.SESSION_NAME_CHARACTERS],
                # This is the longest session that AWS gives to a caller that is itself a role.
                DurationSeconds=limits.CHAINED_SESSION_SECONDS,
                Tags=[{"Key": key, "Value": value} for key, value in tags.items()],
            )["Credentials"]
        keys = ReadOnlyCredentials(reply["AccessKeyId"], reply["SecretAccessKey"], reply["SessionToken"])
        return RoleSession(keys, reply["Expiration"].timestamp())


def acting(client: Any, keys: ReadOnlyCredentials) -> Any:
    """Return a wrapper of `client` (created by `shared_session`) that signs its calls with `keys`."""
    return _Acting(client, keys)


def shared_session(own: Session) -> Session:
    """Return a botocore session for clients that can sign only within `acting`; any other call raises LookupError.

    It reuses the service descriptions that `own` has read, and parses responses as `own` does.
    """
    session = Session()
    for name in ("data_loader", "response_parser_factory"):
        session.register_component(name, own.get_component(name))
    session.register_component("credential_provider", CredentialResolver([_ActingProvider()]))
    return session


class _Acting:
    """A boto3 client whose calls use one session's keys.
    It has no paginators, because those sign later than they are created.
    """

    def __init__(self, client: Any, keys: ReadOnlyCredentials) -> None:
        self._client = client
        self._keys = keys

    def __getattr__(self, name: str) -> Any:
        if name == "get_paginator":
            raise AttributeError("pages are asked for after the call that makes the paginator: not in a session's name")
        method = getattr(self._client, name)

        def call(**request: Any) -> Any:
            mark = _ACTING.set(self._keys)
            try:
                return method(**request)
            finally:
                _ACTING.reset(mark)

        return call


class _ActingCredentials(Credentials):
    """Credentials that botocore reads again for every signature."""

    def get_frozen_credentials(self) -> ReadOnlyCredentials:
        """Return the keys of the session that makes this call."""
        return _ACTING.get()


class _ActingProvider(CredentialProvider):
    # botocore's name for the source of the credentials.
    METHOD = "acting"

    def load(self) -> Credentials:
        """Return credentials without keys of their own."""
        return _ActingCredentials("", "", method=self.METHOD)
