"""Evaluate policies as IAM does: an explicit denial takes precedence, and anything not allowed is denied.

https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html. These functions are pure:
they depend on policies, a principal and a context only.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from localcloud.iam.patterns import Context
from localcloud.iam.policies import Policy, Statement
from localcloud.iam.principals import Principal

IDENTITY: Final = "identity-based policy"
BOUNDARY: Final = "permissions boundary"
SESSION: Final = "session policy"
RESOURCE: Final = "resource-based policy"
NONE: Final = Policy(())


@dataclass(frozen=True)
class Permissions:
    """The policies of a principal, and its permissions boundary (None: no boundary)."""

    identity: Policy = NONE
    boundary: Policy | None = None
    #: Session policies, each of which has to allow an action. STS combines those of one AssumeRole into one.
    sessions: tuple[Policy, ...] = ()


@dataclass(frozen=True)
class Question:
    """An action on a resource. `resource_policy` is the resource's own policy, if it has one.

    `needs_resource_policy`: access requires the resource's policy, as with a role's trust policy.
    Identity policies can only add to it.
    `across_accounts`: the principal belongs to another account than the resource, so both sides must allow the action.
    """

    action: str
    resource: str
    context: Context = field(default_factory=dict)
    resource_policy: Policy | None = None
    needs_resource_policy: bool = False
    across_accounts: bool = False


@dataclass(frozen=True)
class Decision:
    """The result, the statements that allow or deny the action, and AWS's reason for a denial."""

    allowed: bool
    statements: tuple[Statement, ...] = ()
    reason: str = ""


def decide(question: Question, who: Principal, permissions: Permissions) -> Decision:
    """Decide whether a principal with these permissions may perform the action."""
    kinds = [
        (IDENTITY, permissions.identity),
        (BOUNDARY, permissions.boundary),
        *((SESSION, session) for session in permissions.sessions),
    ]
    matching = [(kind, _applying(policy, question)) for kind, policy in kinds if policy is not None]
    granted = _by_resource(question, who)
    for kind, statements in (*matching, (RESOURCE, granted.statements)):
        if denials := tuple(statement for statement in statements if statement.is_denial):
            article = "an" if kind == IDENTITY else "a"
            return Decision(False, denials, f"with an explicit deny in {article} {kind}")
    return _allowed(question, matching, granted)


def _allowed(
    question: Question, matching: Sequence[tuple[str, tuple[Statement, ...]]], granted: "_Granted"
) -> Decision:
    """Decide whether the action is allowed, given that no statement denies it.

    `matching` has each of the principal's policies as its kind and its applicable statements, beginning with the
    identity policy. `granted` has those of the resource's policy.
    """
    if question.across_accounts:
        sides = (*matching, (RESOURCE, granted.statements))
        lacking = next((kind for kind, statements in sides if not statements), None)
        if lacking is not None:
            return not_allowed_by(lacking, question.action)
        return Decision(True, tuple(statement for _, statements in sides for statement in statements))
    # Within one account, a resource's policy that names the caller itself is enough, whatever its other policies lack.
    if granted.directly:
        return Decision(True, granted.directly)
    if question.needs_resource_policy and not granted.statements:
        return not_allowed_by(RESOURCE, question.action)
    # The boundary and the session policies grant nothing themselves, but each of them has to allow the action, too.
    (_, identity_statements), *bounds = matching
    allowing = identity_statements + granted.to_role
    if not allowing:
        return not_allowed_by(IDENTITY, question.action)
    for kind, statements in bounds:
        if not statements:
            return not_allowed_by(kind, question.action)
    # The decision lists all statements that were needed. That includes a required resource's policy which names only
    # the account.
    opened = granted.statements if question.needs_resource_policy and not granted.to_role else ()
    return Decision(True, (*allowing, *opened, *(statement for _, bound in bounds for statement in bound)))


def not_allowed_by(kind: str, action: str) -> Decision:
    """Return the denial of an action that no policy of this kind allows."""
    return Decision(False, (), f"because no {kind} allows the {action} action")


def _applying(policy: Policy, question: Question) -> tuple[Statement, ...]:
    return tuple(
        statement
        for statement in policy.of_action(question.action)
        if statement.applies(question.resource, question.context)
    )


@dataclass(frozen=True)
class _Granted:
    """The statements of the resource's policy that apply to the principal.

    A role named there remains limited by its boundary; a session or a user does not.
    Naming the account delegates the decision to its identity policies.

    `statements` has all of them, including denials. `directly` has those that allow the principal itself, and `to_role`
    those that allow its role.
    """

    statements: tuple[Statement, ...]
    directly: tuple[Statement, ...]
    to_role: tuple[Statement, ...]


def _by_resource(question: Question, who: Principal) -> _Granted:
    if question.resource_policy is None:
        return _Granted((), (), ())
    # `reach` says how a statement names the principal: "direct", "role", "account", or "" if it does not.
    reached = [
        (statement, statement.principal.reach(who))
        for statement in _applying(question.resource_policy, question)
        if statement.principal is not None
    ]
    allowing = [(statement, reach) for statement, reach in reached if not statement.is_denial]
    return _Granted(
        tuple(statement for statement, reach in reached if reach),
        tuple(statement for statement, reach in allowing if reach == "direct"),
        tuple(statement for statement, reach in allowing if reach == "role"),
    )
