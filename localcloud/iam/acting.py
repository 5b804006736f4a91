"""The identity behind a call to a service: that of an incoming request, or one that the cloud itself acts for.

A service sometimes calls another one on behalf of a role, for example when CloudFormation creates a bucket. It wraps
the call in `acting_as`. `Loopback` attaches that identity to its requests, so IAM checks them as on AWS. Without an
identity, the cloud acts as the administrator.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final, Protocol

from localcloud.iam.evaluator import Permissions
from localcloud.iam.needs import Need
from localcloud.iam.principals import Principal
from localcloud.wsgi import Request

#: Key of `Authorised` in a request's environment.
AUTHORISED: Final = "localcloud.authorised"
#: Key of the caller in the environment of the cloud's internal requests.
CALLER: Final = "localcloud.caller"


@dataclass(frozen=True)
class Caller:
    """A principal and its permissions. `via` is the AWS service that calls on its behalf, if any."""

    principal: Principal
    permissions: Permissions
    via: str = ""


class Authorised(Protocol):
    """A request with a known caller. Permissions that turn out to be needed later are checked here."""

    @property
    def caller(self) -> Caller: ...

    def denial(self, need: Need) -> str | None:
        """Return AWS's error message if the caller lacks a permission, or None."""
        ...


def authorised(request: Request) -> Authorised | None:
    """Return the caller's information that the guard stored with the request, or None without a guard."""
    stored: Authorised | None = request.environ.get(AUTHORISED)
    return stored


_CALLER: ContextVar[Caller | None] = ContextVar("caller", default=None)


def acting() -> Caller | None:
    """Return the identity with which this thread calls services. None means the cloud itself."""
    return _CALLER.get()


@contextmanager
def acting_as(caller: Caller | None) -> Iterator[None]:
    """Call services as somebody else in this thread."""
    token = _CALLER.set(caller)
    try:
        yield
    finally:
        _CALLER.reset(token)
