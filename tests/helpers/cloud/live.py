"""Give a task a fresh start in a cloud that tests share."""

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.storage.rows import TableRows
from tests.helpers.cloud.session import Cloud


def forget_live_version(cloud: Cloud, task: str) -> None:
    """Remove a task's promotion and roll-out, so that its next version is not held to those of other tests."""
    models = cloud.federation.models
    models.delete(list(models.versions(keys.served_pointer(task))))
    rows = TableRows(cloud.connection.client("dynamodb"), cloud.federation.outputs.ledger_table)
    rows.delete(row_keys.DYNAMO_ROLLOUTS, task)
