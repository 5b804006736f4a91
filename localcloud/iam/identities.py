"""Read roles and users with their policies from moto's IAM, once after each change.

moto is the library that stores the embedded cloud's IAM resources. Its records have no public types, hence `Any`.
"""

import logging
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.iam.evaluator import NONE, Permissions
from localcloud.iam.policies import Policy, PolicyMalformed, merged
from localcloud.iam.principals import Principal
from localcloud.place import ACCOUNT, PARTITION

logger = logging.getLogger(__name__)

#: The account's administrator: the owner of this machine.
EVERYTHING: Final = Permissions(
    Policy.parse(
        {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}, "Administrator"
    )
)
#: Used for unreadable policies: denies everything.
NOTHING: Final = Policy.parse(
    {"Version": "2012-10-17", "Statement": {"Effect": "Deny", "Action": "*", "Resource": "*"}}, "Unreadable"
)


@dataclass(frozen=True)
class Role:
    """A role with its current policies.

    `trust` says who may assume it. `permissions` has its policies merged into one, and its permissions boundary.
    """

    arn: str
    name: str
    role_id: str
    trust: Policy
    permissions: Permissions
    tags: Mapping[str, str]
    max_session_seconds: int


@dataclass(frozen=True)
class User:
    """A user with its current policies, and the secret key of each access key."""

    principal: Principal
    permissions: Permissions
    secret_keys: dict[str, str]


class Identities:
    """Looks up roles and users. Call `forget` after any change in IAM."""

    def __init__(self) -> None:
        self._roles: dict[str, Role | None] = {}
        self._users: dict[str, User | None] = {}
        # Parsed managed policies by ARN and text. The text is part of the key, so `forget` need not clear them.
        self._managed: dict[tuple[str, str], Policy] = {}

    def forget(self) -> None:
        """Discard cached roles and users."""
        self._roles = {}
        self._users = {}

    def role(self, arn: str) -> Role | None:
        """Return the role with an ARN, or None."""
        # `forget` replaces the dictionary, so a role that is read during a change goes into the discarded one.
        roles = self._roles
        if arn not in roles:
            record = next((role for role in _backend().get_roles() if role.arn == arn), None)
            roles[arn] = None if record is None else self._read_role(record)
        return roles[arn]

    def user_of_key(self, access_key: str) -> User | None:
        """Return the user with an access key, or None if no user has it. It then counts as the administrator's."""
        users = self._users
        if access_key not in users:
            record = _backend().get_user_from_access_key_id(access_key)
            users[access_key] = None if record is None else self._read_user(record)
        return users[access_key]

    def user_of_arn(self, arn: str) -> User | None:
        """Return the user with an ARN, or None. This lookup is not cached."""
        record = next((user for user in _backend().users.values() if user.arn == arn), None)
        return None if record is None else self._read_user(record)

    def _read_role(self, role: Any) -> Role:
        boundary = role.permissions_boundary_arn
        return Role(
            arn=role.arn,
            name=role.name,
            role_id=role.id,
            trust=_parsed(role.assume_role_policy_document, "Trust"),
            permissions=Permissions(merged(self._attached(role)), None if boundary is None else self.managed(boundary)),
            tags=_tags(role.tags),
            # An hour is IAM's default.
            max_session_seconds=int(role.max_session_duration or 3600),
        )

    def _read_user(self, user: Any) -> User:
        principal = Principal(arn=user.arn, account=ACCOUNT, user_id=user.id)
        groups = [group for group in _backend().groups.values() if user in group.users]
        policies = [policy for owner in (user, *groups) for policy in self._attached(owner)]
        secret_keys = {key.access_key_id: key.secret_access_key for key in user.access_keys}
        return User(principal, Permissions(merged(policies)), secret_keys)

    def _attached(self, holder: Any) -> list[Policy]:
        """Return the inline and managed policies of a role, a user or a group."""
        inline = [_parsed(_text(document), name) for name, document in holder.policies.items()]
        return inline + [self.managed(arn) for arn in holder.managed_policies]

    def managed(self, arn: str) -> Policy:
        """Return the default version of a managed policy. A missing policy allows nothing."""
        record = _backend().managed_policies.get(arn)
        if record is None:
            return NONE
        version = next(version for version in record.versions if version.is_default)
        key = (arn, version.document)
        if key not in self._managed:
            # AWS's managed policies have condition keys that no request has here. In any managed policy, such a key
            # therefore counts as absent, and is not an error.
            self._managed[key] = _parsed(version.document, record.name, strictly=False)
        return self._managed[key]


def _backend() -> Any:
    # This name imports moto's IAM, which can take a second, so it is imported only when it is needed.
    from localcloud.moto_internals import iam_backends

    return iam_backends[ACCOUNT][PARTITION]


def _parsed(document: str, name: str, *, strictly: bool = True) -> Policy:
    """Parse a policy. An unsupported one denies everything; IAM's API rejects such policies when they are created."""
    try:
        return Policy.parse(document, name, strictly=strictly)
    except PolicyMalformed:
        logger.exception("policy %s denies everything, for it cannot be read", name)
        return NOTHING


def _text(document: Any) -> str:
    """Return an inline policy's JSON, which moto stores either as text or within a mapping."""
    return str(document.get("policy_document")) if isinstance(document, Mapping) else str(document)


def _tags(tags: Any) -> dict[str, str]:
    """Convert tags to a mapping. moto stores a role's tags by key, each in the form of IAM's API."""
    listed = tags.values() if isinstance(tags, Mapping) else tags or ()
    return {tag["Key"]: tag["Value"] for tag in listed}


def path_of(kind: str, name: str) -> str:
    """Return the path of a role, a user or a group, or `/` if it does not exist."""
    backend = _backend()
    if kind == "role":
        record = next((role for role in backend.get_roles() if role.name == name), None)
    else:
        record = (backend.users if kind == "user" else backend.groups).get(name)
    return "/" if record is None else str(record.path)
