"""Parse IAM policies. Anything that cannot be evaluated is rejected, so that no part of a policy is ignored.

The embedded cloud's services parse their identity and resource policies with `Policy.parse`. `evaluator.py` then
decides a request: it takes the statements for its action (`Policy.of_action`), and asks each whether it `applies`.

A `Context` has a request's condition keys, in lower case, with their values. A *variable* such as `${aws:username}` in
a resource or a condition is replaced by the value of that key.
"""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from localcloud.iam.conditions import Condition, UnknownOperator, read_conditions, texts
from localcloud.iam.keys import is_known_key
from localcloud.iam.patterns import Context, filled, has_variable, matches, matches_arn
from localcloud.iam.principals import PrincipalPattern, read_principal

#: The version with support for variables. A policy without a version uses the older one.
CURRENT: Final = "2012-10-17"
VERSIONS: Final = frozenset({CURRENT, "2008-10-17"})
#: The members that a policy and a statement may have.
POLICY: Final = frozenset({"Version", "Id", "Statement"})
STATEMENT: Final = frozenset(
    {
        *("Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction"),
        *("Resource", "NotResource", "Condition"),
    }
)


class PolicyMalformed(ValueError):
    """A document is not a valid policy, or uses something unsupported; the message says what."""


@dataclass(frozen=True)
class Patterns:
    """The patterns, with wildcards, of a statement's actions or resources.

    With `is_negated`, they come from `NotAction` or `NotResource`, and cover everything that none of them matches.
    """

    patterns: tuple[str, ...]
    is_negated: bool
    has_variables: bool = False

    def mean_action(self, action: str) -> bool:
        """Return whether the patterns cover an action. Letter case is ignored."""
        return any(matches(pattern, action, any_case=True) for pattern in self.patterns) != self.is_negated

    def mean_resource(self, resource: str, context: Context) -> bool:
        """Return whether the patterns cover an ARN. A pattern with a variable that the context lacks never matches."""
        patterns: Iterable[str] = self.patterns
        if self.has_variables:
            patterns = [text for pattern in self.patterns if (text := filled(pattern, context)) is not None]
        return any(matches_arn(pattern, resource) for pattern in patterns) != self.is_negated


@dataclass(frozen=True, eq=False)
class Statement:
    """A parsed statement. `policy` is the name of its policy, and `index` its position there, from 0.

    Without `resources`, it applies to all resources. `principal` is None if it names none, as in an identity policy.
    `written` is its JSON, and `with_variables` says whether the policy's version supports variables.
    """

    policy: str
    index: int
    sid: str
    is_denial: bool
    principal: PrincipalPattern | None
    actions: Patterns
    resources: Patterns | None
    conditions: tuple[Condition, ...]
    written: Mapping[str, Any]
    with_variables: bool

    def applies(self, resource: str, context: Context) -> bool:
        """Return whether its resources and conditions match. The caller checks the action and the principal."""
        return (self.resources is None or self.resources.mean_resource(resource, context)) and all(
            condition.holds(context) for condition in self.conditions
        )

    @property
    def name(self) -> str:
        """Return a readable name such as `Grants[2]`."""
        return f"{self.policy}[{self.index}]"


class Policy:
    """A policy's statements, which can be looked up by action."""

    def __init__(self, statements: Iterable[Statement]) -> None:
        self.statements = tuple(statements)
        # A cache of `of_action`. Patterns have wildcards, so it cannot be filled in advance.
        self._of_action: dict[str, tuple[Statement, ...]] = {}

    def of_action(self, action: str) -> tuple[Statement, ...]:
        """Return the statements that apply to an action."""
        statements = self._of_action.get(action)
        if statements is None:
            statements = tuple(statement for statement in self.statements if statement.actions.mean_action(action))
            self._of_action[action] = statements
        return statements

    @classmethod
    def parse(cls, document: str | Mapping[str, Any], name: str = "", *, strictly: bool = True) -> "Policy":
        """Parse a policy called `name`.

        `strictly` rejects condition keys that no request has here. Otherwise, such a key counts as absent;
        AWS's managed policies have many of them.

        Raises:
            PolicyMalformed: the document is invalid, or the embedded cloud cannot evaluate it.
        """
        try:
            parsed: Any = json.loads(document) if isinstance(document, str) else document
            if not isinstance(parsed, Mapping) or "Statement" not in parsed:
                raise ValueError("a policy is an object with a Statement")
            _only(parsed, POLICY, "a policy")
            version = parsed.get("Version", "2008-10-17")
            if version not in VERSIONS:
                raise ValueError(f"Version must be one of {', '.join(sorted(VERSIONS))}, not {version!r}")
            listed = parsed["Statement"] if isinstance(parsed["Statement"], list) else [parsed["Statement"]]
            read = [read_statement(written, name, index, version == CURRENT) for index, written in enumerate(listed)]
        except (KeyError, TypeError, AttributeError) as error:
            raise PolicyMalformed(f"a statement lacks or misuses {error}") from error
        except UnknownOperator as error:
            raise PolicyMalformed(f"IAM has no condition operator {error}") from error
        except ValueError as error:
            raise PolicyMalformed(str(error)) from error
        unknown = {
            condition.key for statement in read for condition in statement.conditions if not is_known_key(condition.key)
        }
        if strictly and unknown:
            raise PolicyMalformed(f"the embedded cloud does not know the condition key {', '.join(sorted(unknown))}")
        return cls(read)


def merged(policies: Iterable[Policy]) -> Policy:
    """Combine the statements of several policies."""
    return Policy(statement for policy in policies for statement in policy.statements)


def _only(element: Mapping[str, Any], known: frozenset[str], what: str) -> None:
    """Raise `ValueError` if an object has a member that is not `known`. `what` names the object in the message."""
    if unknown := set(element) - known:
        raise ValueError(f"{what} has no {', '.join(sorted(map(str, unknown)))}")


def read_statement(written: Mapping[str, Any], policy: str, index: int, with_variables: bool) -> Statement:
    """Parse the statement at position `index` of the policy named `policy`.

    An invalid one raises errors such as `KeyError` or `ValueError`, which `Policy.parse` converts to `PolicyMalformed`.
    """
    _only(written, STATEMENT, "a statement")
    if written["Effect"] not in {"Allow", "Deny"}:
        raise ValueError(f"Effect must be Allow or Deny, not {written['Effect']!r}")
    actions = _patterns(written, "Action", "NotAction", with_variables=False)
    if actions is None:
        raise ValueError("a statement has Action or NotAction")
    named = _either(written, "Principal", "NotPrincipal")
    return Statement(
        policy=policy,
        index=index,
        sid=str(written.get("Sid", "")),
        is_denial=written["Effect"] == "Deny",
        principal=read_principal(written[named], is_negated=named == "NotPrincipal") if named else None,
        actions=actions,
        resources=_patterns(written, "Resource", "NotResource", with_variables=with_variables),
        conditions=tuple(read_conditions(written.get("Condition") or {}, with_variables=with_variables)),
        written=written,
        with_variables=with_variables,
    )


def _either(written: Mapping[str, Any], name: str, negated: str) -> str:
    """Return the name of the member that a statement has, `name` or `negated`; "" if it has neither."""
    if name in written and negated in written:
        raise ValueError(f"a statement has {name} or {negated}, not both")
    return next((key for key in (name, negated) if key in written), "")


def _patterns(written: Mapping[str, Any], name: str, negated: str, *, with_variables: bool) -> Patterns | None:
    """Parse the member `name` or its `negated` form, such as `Action` or `NotAction`; None if both are missing."""
    member = _either(written, name, negated)
    if not member:
        return None
    patterns = tuple(texts(written[member]))
    return Patterns(patterns, member == negated, with_variables and any(map(has_variable, patterns)))
