"""Write the tables of tests/infrastructure/grants.md from the snapshots of the templates."""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from tests.helpers.templates.reading import (
    SITE,
    SITE_WITH_JOBS,
    SNAPSHOTS,
    STACKS,
    follow_look_ups,
    listed,
    short,
    statements,
    text,
)
from tools import pages

PAGE: Final = Path(__file__).parents[1] / "tests" / "infrastructure" / "grants.md"
#: A reference to a resource or to a pseudo parameter such as `AWS::Region`.
REFERENCE: Final = re.compile(r"\$\{(?:AWS::)?([A-Za-z]+)(?:\.Arn)?\}")
#: The marker of each table -> its stacks.
TABLES: Final = {"grants": STACKS, "site": (SITE,), "site-with-jobs": (SITE_WITH_JOBS,)}
HEAD: Final = ("| role | actions | on | where |", "| --- | --- | --- | --- |")


def write() -> None:
    """Write the tables into the page."""
    for name, stacks in TABLES.items():
        pages.put(PAGE, table(stacks), name)


def table(stacks: Sequence[str]) -> str:
    """Return one row for each statement of each role, in the order of the templates."""
    rows = [row for stack in stacks for row in _rows(_resources(stack))]
    return "\n".join([*HEAD, *rows])


def _read_snapshot(stack: str) -> Any:
    return json.loads((SNAPSHOTS / f"{stack}.json").read_text())


def _resources(stack: str) -> dict[str, dict[str, Any]]:
    found: dict[str, dict[str, Any]] = follow_look_ups(_read_snapshot(stack), _read_snapshot)["Resources"]
    return {short(name): resource for name, resource in found.items()}


def _rows(resources: dict[str, dict[str, Any]]) -> Iterator[str]:
    """Yield the rows of each role: its own statements, then those of its attached policies."""
    for name, role in resources.items():
        if role["Type"] != "AWS::IAM::Role":
            continue
        attached = [
            policy
            for policy in resources.values()
            if policy["Type"] == "AWS::IAM::Policy" and f"${{{name}}}" in map(text, policy["Properties"]["Roles"])
        ]
        for holder in (role, *attached):
            for statement in statements(holder):
                yield f"| {' | '.join((name.removesuffix('Role'), *_cells(statement)))} |"


def _name_operator(operator: str) -> str:
    if operator == "Null":
        return "is set"
    return "is" if "Equals" in operator else "like"


def _cells(statement: dict[str, Any]) -> tuple[str, str, str]:
    narrowed = [
        f"{key} {_name_operator(operator)} {_all(value)}".removesuffix(" `false`")
        for operator, tests in statement.get("Condition", {}).items()
        for key, value in tests.items()
    ]
    return _all(statement["Action"]), _all(statement["Resource"]), "; ".join(narrowed)


def _all(values: Any) -> str:
    return ", ".join(f"`{_brief(text(value))}`" for value in listed(values))


def _brief(spelled: str) -> str:
    """Shorten `${RunsBucket.Arn}/x` to `RunsBucket/x`;
    policy variables (`${aws:PrincipalTag/run}`) keep their braces.
    """
    return REFERENCE.sub(r"\1", spelled)
