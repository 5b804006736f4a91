"""Imitate the delay before a new or changed role takes effect, for the functions of custom resources.

IAM is eventually consistent, so on AWS a function may be refused just after its role was created. There the delay
passes while the deployment continues. Here it begins with the function's first request, so that every deployment meets
it, however slow the machine is.

The authoriser calls `note_changes` with what a request to IAM needs (a `Need` is an action on a resource), and refuses
a request if `holds_back` says so. CloudFormation invokes a custom resource's function within `applied_to`.
"""

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from localcloud.iam.needs import Need
from localcloud.iam.principals import Principal

DELAY_SECONDS: Final = 1.0
#: A change that is older than this when the function is invoked has had its effect.
RECENT_SECONDS: Final = 300.0
#: STS's limit. A function's session has the function's name, cut to this length.
MAX_SESSION_NAME_LENGTH: Final = 64
#: Actions that give permissions to a role.
GRANTING: Final = frozenset({"iam:CreateRole", "iam:PutRolePolicy", "iam:AttachRolePolicy"})


class RoleDelays:
    """The recent changes of roles, and the functions that have to wait for them."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        #: Role's ARN -> time of the last change that no function has met yet.
        self._changed: dict[str, float] = {}
        #: (Role's ARN, session's name) -> time of the function's first request, in a list that is empty before it.
        self._delayed: dict[tuple[str, str], list[float]] = {}

    def note_changes(self, needs: Iterable[Need]) -> None:
        """Record the roles to which a request to IAM gives permissions."""
        self._changed |= {need.resource: self._clock() for need in needs if need.action in GRANTING}

    def forget(self) -> None:
        """Treat all earlier changes as effective, as after a restart of the cloud, which creates its roles again."""
        self._changed = {}

    @contextmanager
    def applied_to(self, role_arn: str, function: str) -> Iterator[None]:
        """Delay the permissions of a function within this block, if its role has just changed."""
        key = (role_arn, function[:MAX_SESSION_NAME_LENGTH])
        changed = self._changed.get(role_arn)
        if changed is not None and self._clock() - changed < RECENT_SECONDS:
            self._delayed[key] = []
        try:
            yield
        finally:
            # The list is not empty if the function has made a request. It has then met the delay, which is not
            # repeated.
            if self._delayed.pop(key, None):
                self._changed.pop(role_arn, None)

    def holds_back(self, principal: Principal) -> bool:
        """Return whether a request comes before its sender's role has an effect."""
        # A session's ARN ends with its name, which for a function's session is the function's name.
        first = self._delayed.get((principal.role_arn, principal.arn.rpartition("/")[2]))
        if first is None:
            return False
        if not first:
            first.append(self._clock())
        return self._clock() - first[0] < DELAY_SECONDS
