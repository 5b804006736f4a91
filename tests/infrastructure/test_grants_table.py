"""tests/infrastructure/grants.md lists the deployed grants."""

import re

import pytest

from tests.helpers.templates.reading import STACKS, Assembly, listed, statements
from tools.grants import PAGE, TABLES, table
from tools.pages import standing

pytestmark = pytest.mark.essential


@pytest.mark.parametrize("name", TABLES)
def test_the_page_has_the_table_of_the_templates(name: str) -> None:
    """The table is made from the snapshots, which equal the templates (test_snapshots.py)."""
    assert standing(PAGE, name) == table(TABLES[name]), "run: make generate"


def test_every_statement_of_every_role_has_its_row(aws: Assembly) -> None:
    roles = [
        statement
        for stack in STACKS
        for kind in ("AWS::IAM::Role", "AWS::IAM::Policy")
        for resource in aws.resources(stack, kind).values()
        for _ in resource["Properties"].get("Roles", [resource])  # a policy may be attached to several
        for statement in statements(resource)
    ]
    rows = table(STACKS).splitlines()[2:]
    assert len(rows) == len(roles) > 80
    result = sorted(re.findall(r"`([a-z0-9]+:[A-Za-z]+)`", " ".join(row.split("|")[2] for row in rows)))
    assert result == sorted(action for statement in roles for action in listed(statement["Action"]))
