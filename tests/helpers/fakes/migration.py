"""Run a deployment's migration on fakes."""

from typing import Any
from uuid import uuid4

from edgetrain.aws.row_keys import DYNAMO_MIGRATION
from edgetrain.contracts.migration import DeploymentPart, MigrationRow
from edgetrain.migrations.deployment import running
from edgetrain.migrations.deployment.catalogue import STEPS
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.stores import MemoryStore


def make_stores(table: Any, models: Any = None, publisher: Any = None, name: str = "table") -> Stores:
    """Return the stores around a DynamoDB client with a table of this name."""
    models = MemoryStore() if models is None else models
    return Stores(TableRows(table, name), MemoryStore(), MemoryStore(), models, publisher, lambda _: None)


def migrate(
    table: Any, models: Any = None, publisher: Any = None, *, part: DeploymentPart = "api", name: str = "table"
) -> tuple[str, ...]:
    """Run all steps, as the first deployment of a stack does. Return the warnings."""
    stores = make_stores(table, models, publisher, name)
    request = uuid4().hex
    running.begin(stores.rows, part, STEPS, request, is_afresh=True)
    assert running.advance(stores, part, STEPS, request)
    row = stores.rows.get(DYNAMO_MIGRATION, part, MigrationRow)
    assert row is not None
    return row.warnings
