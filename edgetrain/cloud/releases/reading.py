"""Read the release of a deployment from a cloud, or from the data directory of a stopped one.

A deployment's *release* is the version of Edgetrain that has deployed it, which may differ from the installed one. A
stack's output has its number, and the state table has the progress of the migration for each *part* (`MigrationRow`).
"""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

from edgetrain import __version__
from edgetrain.aws.row_keys import DYNAMO_MIGRATION
from edgetrain.cloud.outputs import list_parts, stack_names
from edgetrain.contracts.migration import MigrationRow
from edgetrain.deployment.failures import translated_errors
from edgetrain.deployment.naming import RELEASE_OUTPUT
from edgetrain.documents.general import DeployedRelease, UpgradeStep
from edgetrain.migrations.deployment.catalogue import FORMAT, STEPS, UNNUMBERED_RELEASES
from edgetrain.migrations.steps import parse_release
from edgetrain.storage.rows import BODY, TableRows
from localcloud.durable.stopped import find_saved_item, read_saved_stacks

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

#: The topics of an `UpgradeStep`: one that the migration has yet to take, and one that it has left to a person.
DUE: Final = "Migration"
LEFT: Final = "Repair"


def is_newer(release: DeployedRelease) -> bool:
    """Return whether a later release than the installed one wrote the deployment."""
    return release.oldest is not None and parse_release(release.oldest) > parse_release(release.installed)


def read_release(connection: "Connection", outputs: Mapping[str, str]) -> DeployedRelease | None:
    """Return the release of the deployment with these outputs of its stacks, or None if nothing is deployed."""

    def find_row(table: str, part: str) -> MigrationRow | None:
        return TableRows(connection.client("dynamodb"), table).get(DYNAMO_MIGRATION, part, MigrationRow)

    return _identify(outputs, find_row)


def read_stopped_release(data_dir: Path) -> DeployedRelease | None:
    """Return the release of the deployment in a data directory, or None if it has none. Raises `StoreUnreadable`.

    The directory is that of an embedded cloud, whose saved stacks and rows are read without starting it.
    """

    def find_row(table: str, part: str) -> MigrationRow | None:
        item = find_saved_item(data_dir, table, DYNAMO_MIGRATION, part)
        # The item has DynamoDB's format, with the row's JSON as the string attribute `BODY`.
        return None if item is None else MigrationRow.model_validate_json(item[BODY]["S"])

    # This turns an error of `localcloud` into Edgetrain's error of the same name.
    with translated_errors():
        stacks = [stack for name, stack in read_saved_stacks(data_dir).items() if name in stack_names()]
        return _identify({name: value for stack in stacks for name, value in stack.outputs.items()}, find_row)


def _identify(
    outputs: Mapping[str, str], find_row: Callable[[str, str], MigrationRow | None]
) -> DeployedRelease | None:
    """Return the release that the stacks' outputs show. `find_row` takes the name of the state table and a part."""
    # `LedgerTable` is an output of the stack for storage, and `StateMachineArn` one of the stack for rounds. With only
    # the first, something is deployed, but its release is unknown.
    if "LedgerTable" not in outputs:
        return None
    if "StateMachineArn" not in outputs:
        return DeployedRelease(installed=__version__)
    recorded = outputs.get(RELEASE_OUTPUT)
    oldest, newest = UNNUMBERED_RELEASES if recorded is None else (recorded, recorded)
    found = [find_row(outputs["LedgerTable"], part) for part in list_parts(outputs)]
    rows = [row or MigrationRow(release=oldest) for row in found]
    reached = min(row.step for row in rows)
    steps = [UpgradeStep(release=oldest, topic=DUE, text=step.summary) for step in STEPS if step.number > reached]
    warnings = dict.fromkeys(warning for row in rows for warning in row.warnings)
    return DeployedRelease(
        installed=__version__,
        oldest=oldest,
        newest=newest,
        is_recorded=recorded is not None,
        upgraded_from=rows[0].upgraded_from,
        is_upgrade_unfinished=recorded == __version__
        and (reached < FORMAT or not all(row.is_finished for row in rows)),
        steps=(*steps, *(UpgradeStep(release=oldest, topic=LEFT, text=warning) for warning in warnings)),
    )
