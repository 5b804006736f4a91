"""Check and record an upgrade, around the deployment of a new release.

Before deploying, `plan_upgrade` refuses a downgrade. The earlier release is recorded then, because the templates that
show it are about to be replaced. Afterwards, `finish_upgrade` records that the upgrade has ended.
"""

from dataclasses import dataclass

from edgetrain import __version__
from edgetrain.common.row_keys import DYNAMO_PRIVACY, DYNAMO_UPGRADE
from edgetrain.contracts import PrivacyBudget
from edgetrain.contracts.upgrades import Upgrade
from edgetrain.deployment.naming import RELEASE_OUTPUT
from edgetrain.errors import UsageError
from edgetrain.sdk.cloud.connection import Connection
from edgetrain.sdk.cloud.outputs import read_outputs
from edgetrain.sdk.doctor.release import describe_release, describe_steps
from edgetrain.sdk.releases.evidence import is_newer
from edgetrain.sdk.releases.reading import read_release
from edgetrain.server.state.fleet.device_names import DeviceNames
from edgetrain.server.state.fleet.private_rounds import PrivateRounds
from edgetrain.storage.rows import TableRows


@dataclass(frozen=True)
class PlannedUpgrade:
    """An upgrade that has not begun. Its `description` names both releases and the steps."""

    rows: TableRows
    upgrade: Upgrade
    description: str

    def record(self) -> None:
        """Store the upgrade in the state table, so that the doctor can name its steps afterwards."""
        self.rows.put(*DYNAMO_UPGRADE, self.upgrade)


def plan_upgrade(connection: Connection) -> PlannedUpgrade | None:
    """Return the upgrade that deploying would be, or None if no earlier release is deployed.

    Raise `UsageError` for a later one.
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
    return PlannedUpgrade(
        TableRows(connection.client("dynamodb"), outputs["LedgerTable"]),
        Upgrade(before=release.oldest, after=__version__),
        f"from {describe_release(release)} to {__version__}; {describe_steps(release)}",
    )


def finish_upgrade(connection: Connection) -> None:
    """Record that all stacks and versions have been upgraded, if an upgrade to the installed release had begun.

    The indexes of devices are completed first, so that no later request has to read all devices.
    """
    outputs = read_outputs(connection)
    if outputs.get(RELEASE_OUTPUT) != __version__:
        return
    rows = TableRows(connection.client("dynamodb"), outputs["LedgerTable"])
    DeviceNames(rows).complete()
    for budget in rows.all(DYNAMO_PRIVACY, PrivacyBudget):
        PrivateRounds(rows).complete(budget)
    upgrade = rows.get(*DYNAMO_UPGRADE, Upgrade)
    if upgrade is not None and not upgrade.is_finished:
        rows.put(*DYNAMO_UPGRADE, upgrade.model_copy(update={"is_finished": True}))
