"""Refuse work on the state table until `edgetrain.migrations.deployment` has brought it to today's format."""

from typing import Final

from edgetrain.aws import row_keys
from edgetrain.contracts.migration import DeploymentPart, MigrationRow
from edgetrain.errors import TransientError
from edgetrain.storage.rows import TableRows

UNFINISHED: Final = (
    "the stored data are being migrated: try again in a minute. If this lasts, `edgetrain doctor` shows what is left"
)


def require_migrated(rows: TableRows, part: DeploymentPart) -> MigrationRow:
    """Return a part's progress, or raise `TransientError` if its migration has not finished."""
    row = rows.get(row_keys.DYNAMO_MIGRATION, part, MigrationRow)
    if row is None or not row.is_finished:
        raise TransientError(UNFINISHED)
    return row
