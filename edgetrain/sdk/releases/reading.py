"""Read the release of a deployment from a cloud, or from the data directory of a stopped one."""

import json
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from botocore.exceptions import ClientError

from edgetrain import __version__
from edgetrain.common.row_keys import DYNAMO_UPGRADE
from edgetrain.contracts.upgrades import Upgrade
from edgetrain.deployment.failures import translated_errors
from edgetrain.deployment.naming import RELEASE_OUTPUT, prefix_of
from edgetrain.sdk.documents import DeployedRelease
from edgetrain.sdk.releases.evidence import identify_by_record, identify_by_templates
from edgetrain.sdk.releases.steps import parse_release
from edgetrain.storage.failures import code_of
from edgetrain.storage.rows import BODY, TableRows
from localcloud.durable.stopped import find_saved_item, read_saved_stacks

if TYPE_CHECKING:
    from edgetrain.sdk.cloud.connection import Connection

#: The stacks that every deployment of the application has.
REQUIRED_STACKS: Final = ("EdgetrainStorage", "EdgetrainFederated")


def read_release(connection: "Connection", outputs: Mapping[str, str]) -> DeployedRelease | None:
    """Return the release of the deployment with these outputs, or None if nothing is deployed."""

    def find_upgrade(table: str) -> Upgrade | None:
        return TableRows(connection.client("dynamodb"), table).get(*DYNAMO_UPGRADE, Upgrade)

    return _identify(outputs, partial(_fetch_templates, connection), find_upgrade)


def read_stopped_release(data_dir: Path) -> DeployedRelease | None:
    """Return the release of the deployment in a data directory, or None if it has none. Raises `StoreUnreadable`."""

    def find_upgrade(table: str) -> Upgrade | None:
        item = find_saved_item(data_dir, table, *DYNAMO_UPGRADE)
        return None if item is None else Upgrade.model_validate_json(item[BODY]["S"])

    with translated_errors():
        stacks = [stack for name, stack in read_saved_stacks(data_dir).items() if name in _list_required_stacks()]
        outputs = {name: value for stack in stacks for name, value in stack.outputs.items()}
        return _identify(outputs, lambda: "".join(stack.template for stack in stacks), find_upgrade)


def _identify(
    outputs: Mapping[str, str], read_templates: Callable[[], str], find_upgrade: Callable[[str], Upgrade | None]
) -> DeployedRelease | None:
    # The first output shows the stack for storage, and the second that for rounds. With only the first, something is
    # deployed, but its release is unknown.
    if "LedgerTable" not in outputs:
        return None
    if "StateMachineArn" not in outputs:
        return DeployedRelease(installed=__version__)
    recorded = outputs.get(RELEASE_OUTPUT)
    if recorded is None:
        return identify_by_templates(read_templates())
    if parse_release(recorded) > parse_release(__version__):  # its row may have another format
        return identify_by_record(recorded, None)
    return identify_by_record(recorded, find_upgrade(outputs["LedgerTable"]))


def _list_required_stacks() -> list[str]:
    return [prefix_of() + name for name in REQUIRED_STACKS]


def _fetch_templates(connection: "Connection") -> str:
    """Return the templates for storage and rounds as one text, which is empty if the credentials may not read them."""
    client = connection.client("cloudformation")
    names = _list_required_stacks() if connection.stack is None else [connection.stack]
    try:
        return json.dumps([client.get_template(StackName=name)["TemplateBody"] for name in names])
    except ClientError as error:
        if not code_of(error).startswith("AccessDenied"):
            raise
        return ""
