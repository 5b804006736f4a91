"""EventBridge and CloudFormation without sockets. Targets record their events, and tests set the clock."""

import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from localcloud.tests.helpers.events import Cloud


@pytest.fixture
def cloud(tmp_path: Path) -> Iterator[Cloud]:
    """Return a cloud, and delete its rules after the test, because moto's rules are global to the process."""
    made = Cloud(tmp_path, datetime(2026, 1, 1, 10, 0, 30, tzinfo=UTC))
    yield made
    for rule in made.client.list_rules()["Rules"]:
        targets = made.client.list_targets_by_rule(Rule=rule["Name"])["Targets"]
        if targets:
            made.client.remove_targets(Rule=rule["Name"], Ids=[target["Id"] for target in targets])
        made.client.delete_rule(Name=rule["Name"])
    made.events.close()


@pytest.fixture
def name() -> str:
    return f"Stack{uuid.uuid4().hex[:8]}"
