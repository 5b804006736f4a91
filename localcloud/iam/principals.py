"""The sender of a request (`Principal`), and the element of a policy that names senders (`PrincipalPattern`).

A principal is a session of a role, a user, an AWS service, or anonymous. Only a resource's policy, such as a bucket's
policy or a role's trust policy, has the element `Principal`. `policies.py` parses it with `read_principal`, and
`evaluator.py` asks `reach` whether and how a statement applies to a sender.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from localcloud.iam.conditions import texts
from localcloud.iam.patterns import matches

ANYONE: Final = "*"


@dataclass(frozen=True)
class Principal:
    """The sender of a request.

    `arn` is that of the session or user, and `role_arn` that of the session's role. `service` is set if an AWS service
    (`states.amazonaws.com`) acts for itself. `tags` are those of role and session; the session's take precedence.
    `user_id` is the value of the condition key `aws:userid`. A sender with neither `arn` nor `service` is anonymous.
    """

    arn: str = ""
    account: str = ""
    role_arn: str = ""
    service: str = ""
    tags: Mapping[str, str] = field(default_factory=dict)
    user_id: str = ""

    @property
    def is_anonymous(self) -> bool:
        return not self.arn and not self.service

    @property
    def lasting_arn(self) -> str:
        """Return the value of `aws:PrincipalArn`: the role's ARN instead of the session's."""
        return self.role_arn or self.arn


@dataclass(frozen=True)
class PrincipalPattern:
    """The `Principal` of a statement, or with `is_negated` its `NotPrincipal`.

    `aws` has the ARNs and account ids under the key `AWS`, and `services` the names under `Service`; `*` matches
    anyone. `Federated` and `CanonicalUser` are accepted in a policy, but the embedded cloud has no such senders.
    """

    aws: tuple[str, ...]
    services: tuple[str, ...]
    is_negated: bool

    def reach(self, who: Principal) -> str:
        """Return how the statement names a principal: "direct", "role", "account", or "" if it does not.

        "direct" means by its own ARN, as a service, or by `*`. Within one account, such an Allow is enough. One that
        names the session's "role" is still limited by the role's permissions boundary and the session's policies. One
        that names only the "account" leaves the decision to the principal's own policies.
        """
        reached = self._reach(who)
        if self.is_negated:
            return "" if reached else "direct"
        return reached

    def _reach(self, who: Principal) -> str:
        """Return the result of `reach` as if the element were not negated."""
        if who.service and any(matches(service, who.service) for service in self.services):
            return "direct"
        # `"Principal": "*"` includes services, and is stored in both lists. `{"AWS": "*"}` does not include them here.
        if ANYONE in self.aws and (ANYONE in self.services or not who.service):
            return "direct"
        if not who.arn:
            return ""
        if who.arn in self.aws:
            return "direct"
        if who.role_arn and who.role_arn in self.aws:
            return "role"
        return "account" if any(_is_account(principal, who.account) for principal in self.aws) else ""


def _is_account(named: str, account: str) -> bool:
    """Return whether a policy's entry names the whole account, by its id or by the ARN of its root."""
    return named == account or (named.startswith("arn:") and named.endswith(f":iam::{account}:root"))


def read_principal(written: Any, *, is_negated: bool) -> PrincipalPattern:
    """Parse the Principal element of a policy.

    Raises:
        ValueError: the value is invalid.
    """
    if written == ANYONE:
        return PrincipalPattern((ANYONE,), (ANYONE,), is_negated)
    if not isinstance(written, Mapping) or not written:
        raise ValueError(f"Principal must be {ANYONE!r} or an object, not {written!r}")
    unknown = set(written) - {"AWS", "Service", "Federated", "CanonicalUser"}
    if unknown:
        raise ValueError(f"Principal has no {', '.join(sorted(unknown))}")
    names = {kind: tuple(texts(named)) for kind, named in written.items()}
    return PrincipalPattern(names.get("AWS", ()), names.get("Service", ()), is_negated)
