"""Read the deployed roles' statements, and remove one temporarily."""

import json
import random
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Final

import pytest

from edgetrain.cloud.connection import Connection
from localcloud.iam.authoriser import Observed
from tests.helpers.templates.reading import listed

#: Actions of AWS services under the role, not of this project's code (tests/infrastructure/grants.md).
BY_SERVICES: Final = (
    *("xray:", "logs:", "events:", "states:DescribeExecution", "states:StopExecution"),
    *("ecr:", "cloudwatch:PutMetricData"),
)
#: Within one account, the role's trust policy is sufficient if it names the function's role.
#: The function's own statement is redundant, but documents what the function does.
SAID_TWICE: Final = {"sts:AssumeRole", "sts:TagSession"}
#: Actions that a step only needs for missing or existing objects: see tests/infrastructure/test_steps_and_grants.py.
WHEN_IT_GOES_WRONG: Final = {"s3:ListBucket", "s3:AbortMultipartUpload"}
KNOWN: Final = WHEN_IT_GOES_WRONG | SAID_TWICE


@dataclass(frozen=True)
class Statement:
    """A statement of a role's deployed inline policy. `name` is its name in IAM's decisions: `Grants[2]`."""

    role: str
    policy: str
    index: int
    actions: tuple[str, ...]
    #: The statement as JSON.
    text: str

    @property
    def name(self) -> str:
        return f"{self.policy}[{self.index}]"

    @property
    def label(self) -> str:
        """A readable name without generated parts."""
        return f"{short(self.role)}: {', '.join(self.actions)}"


def short(role: str) -> str:
    """Shorten `Edgetrain...-TrainClientFunctionRole-1a2b` to `TrainClientFunctionRole`."""
    return next((part for part in role.split("-") if "Role" in part), role).partition("Role")[0] + "Role"


class Roles:
    """The roles of the application."""

    def __init__(self, connection: Connection) -> None:
        self._iam: Any = connection.client("iam")

    def statements(self) -> list[Statement]:
        """Return the statements of all roles."""
        return [
            Statement(role, policy, index, tuple(listed(statement["Action"])), json.dumps(statement))
            for role in self._roles()
            for policy in self._iam.list_role_policies(RoleName=role)["PolicyNames"]
            for index, statement in enumerate(self._document(role, policy)["Statement"])
        ]

    @contextmanager
    def without(self, statement: Statement) -> Iterator[None]:
        """Remove this statement from its role during the block."""
        whole = self._document(statement.role, statement.policy)
        rest = [entry for index, entry in enumerate(whole["Statement"]) if index != statement.index]
        # A policy needs at least one statement. This one has no effect.
        nothing = {"Effect": "Deny", "Action": "s3:DeleteBucket", "Resource": "*"}
        self._put(statement, {**whole, "Statement": rest or [nothing]})
        try:
            yield
        finally:
            self._put(statement, whole)

    def _roles(self) -> list[str]:
        pages = self._iam.get_paginator("list_roles").paginate()
        return sorted(role["RoleName"] for page in pages for role in page["Roles"] if "Edgetrain" in role["RoleName"])

    def _document(self, role: str, policy: str) -> dict[str, Any]:
        found = self._iam.get_role_policy(RoleName=role, PolicyName=policy)["PolicyDocument"]
        document: dict[str, Any] = json.loads(found) if isinstance(found, str) else found
        return document

    def _put(self, statement: Statement, document: dict[str, Any]) -> None:
        self._iam.put_role_policy(
            RoleName=statement.role, PolicyName=statement.policy, PolicyDocument=json.dumps(document)
        )


def needed(statements: list[Statement], observed: Sequence[Observed]) -> list[Statement]:
    """Return the statements that were the only one to allow some action.

    Assuming a role requires a statement of the caller and one of the role's trust policy, so both are needed.
    So it is with a key.
    """
    found = {
        (call.role_arn.rpartition("/")[2], name)
        for call in observed
        if call.allowed and (len(call.statements) == 1 or call.action.startswith(("sts:", "kms:")))
        for name in call.statements
    }
    return [statement for statement in statements if (statement.role, statement.name) in found]


def is_by_a_service(statement: Statement) -> bool:
    return all(action.startswith(BY_SERVICES) for action in statement.actions)


def chosen[Taken](needed_ones: Sequence[Taken], most: int, config: pytest.Config) -> Sequence[Taken]:
    """Return the statements to remove: all with `--all-grants`, else `most` random ones, selected by `--grant-seed`."""
    if config.getoption("all_grants"):
        return needed_ones
    return random.Random(config.getoption("grant_seed")).sample(needed_ones, most)
