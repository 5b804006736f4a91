"""The identity behind a call to a service: that of an incoming request, or one that the cloud itself acts for.

A service sometimes calls another one on behalf of a role, for example when CloudFormation creates a bucket. It wraps
the call in `acting_as`. `Loopback` attaches that identity to its requests, so IAM checks them as on AWS. Without an
identity, the cloud acts as the administrator.

`Loopback` (`localcloud/loopback.py`) makes the boto3 clients with which the cloud calls its own services, in the same
thread. The *guard* (`authoriser.py`) checks each request before a service gets it, and stores an `Authorised` in the
request's WSGI environment. A *principal* is an IAM identity, and a `Need` is one action on one resource.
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

#: The key of `Authorised` in a request's WSGI environment.
AUTHORISED: Final = "localcloud.authorised"
#: The key under which `Loopback` puts the `Caller` into the WSGI environment of the cloud's internal requests.
CALLER: Final = "localcloud.caller"


@dataclass(frozen=True)
class Caller:
    """A principal and its permissions. `via` is the AWS service that calls on its behalf, if any."""

    principal: Principal
    permissions: Permissions
    via: str = ""


class Authorised(Protocol):
    """What the guard knows of a request that it has admitted.

    A service calls `denial` for a permission that turns out to be needed only while it handles the request.
    """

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
    """Make this thread's calls to services during the block as `caller`, or as the cloud itself for None."""
    token = _CALLER.set(caller)
    try:
        yield
    finally:
        _CALLER.reset(token)
