"""What `edgetrain deploy`, `up` and `setup` do around a deployment, which migrates the stored data by itself."""

from collections.abc import Callable
from uuid import uuid4

from edgetrain import __version__
from edgetrain.aws.row_keys import DYNAMO_MIGRATION
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import list_parts, read_outputs, read_stacks
from edgetrain.cloud.releases.finding import PAGE, describe_release
from edgetrain.cloud.releases.reading import is_newer, read_release
from edgetrain.contracts.migration import MigrationRow
from edgetrain.deployment.backups import find_data_dir
from edgetrain.deployment.failures import translated_errors
from edgetrain.deployment.naming import FORMAT_OUTPUTS, RELEASE_OUTPUT
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment import running
from edgetrain.migrations.deployment.catalogue import FORMAT, STEPS
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.migrations.folders.data_dir import require_backup
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore


def plan_upgrade(connection: Connection) -> str | None:
    """Describe the upgrade that deploying would be. Return None if nothing or the installed release is deployed.

    Raises:
        UsageError: the deployed release is later than the installed one, or runs in an embedded cloud without a backup.
    """
    outputs = read_outputs(connection)
    if outputs.get(RELEASE_OUTPUT) == __version__:
        return None
    release = read_release(connection, outputs)
    if release is None or release.oldest is None:
        return None
    if is_newer(release):
        raise UsageError(
            f"release {release.oldest} wrote this deployment, and the installed {__version__} may not read its data: "
            f"install {release.oldest} or later"
        )
    if (data_dir := find_data_dir(connection.endpoint)) is not None:
        with translated_errors():
            require_backup(data_dir)
    return f"from {describe_release(release)} to {__version__}; see {PAGE}"


def finish_upgrade(connection: Connection, say: Callable[[str], None]) -> None:
    """Do from this machine what a deployment's own migration has left, and `say` what still remains.

    The steps are run if the table has lost its progress, as in a restore, of which CloudFormation knows nothing. They
    are repeated if they have left warnings, because the caller may sign, or may have repaired something.
    """
    stacks, outputs = read_stacks(connection)
    parts = [part for part in list_parts(outputs) if outputs.get(FORMAT_OUTPUTS[part]) == str(FORMAT)]
    if not parts or any(status.endswith("_IN_PROGRESS") for status in stacks.values()):
        return
    rows = TableRows(connection.client("dynamodb"), outputs["LedgerTable"])
    s3 = connection.client("s3")
    data, runs, models = (S3ObjectStore(s3, outputs[f"{name}Bucket"]) for name in ("Data", "Runs", "Models"))
    key = outputs.get("PublisherKeyId")
    stores = Stores(rows, data, runs, models, Publisher(connection.client("kms"), key) if key else None, say)
    for part in parts:
        row = rows.get(DYNAMO_MIGRATION, part, MigrationRow)
        if row is None or not row.is_finished or row.step != FORMAT:
            request = uuid4().hex
            running.begin(rows, part, STEPS, request, is_afresh=False)
            running.advance(stores, part, STEPS, request)
    if any(row.warnings for row in rows.all(DYNAMO_MIGRATION, MigrationRow)):
        for warning in running.retry_warnings(stores, parts, STEPS):
            say(warning)
