"""Read the release of a deployment from a cloud, or from the data directory of a stopped one.

A deployment's *release* is the version of Edgetrain that has deployed it, which may differ from the installed one.
Later releases record their number in a stack's output (`identify_by_record`). Earlier ones are recognised by texts in
their CloudFormation templates (`identify_by_templates`).

An `Upgrade` is the state table's row about the last upgrade: from which release, and whether it has finished.
`DYNAMO_UPGRADE` is that row's key.
"""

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
    """Return the release of the deployment with these outputs, or None if nothing is deployed.

    `outputs` are those of its CloudFormation stacks, by name.
    """

    def find_upgrade(table: str) -> Upgrade | None:
        return TableRows(connection.client("dynamodb"), table).get(*DYNAMO_UPGRADE, Upgrade)

    return _identify(outputs, partial(_fetch_templates, connection), find_upgrade)


def read_stopped_release(data_dir: Path) -> DeployedRelease | None:
    """Return the release of the deployment in a data directory, or None if it has none. Raises `StoreUnreadable`.

    The directory is that of an embedded cloud, whose saved stacks and rows are read without starting it.
    """

    def find_upgrade(table: str) -> Upgrade | None:
        item = find_saved_item(data_dir, table, *DYNAMO_UPGRADE)
        # The item has DynamoDB's format, with the row's JSON as the string attribute `BODY`.
        return None if item is None else Upgrade.model_validate_json(item[BODY]["S"])

    # This turns an error of `localcloud` into Edgetrain's error of the same name.
    with translated_errors():
        stacks = [stack for name, stack in read_saved_stacks(data_dir).items() if name in _list_required_stacks()]
        outputs = {name: value for stack in stacks for name, value in stack.outputs.items()}
        return _identify(outputs, lambda: "".join(stack.template for stack in stacks), find_upgrade)


def _identify(
    outputs: Mapping[str, str], read_templates: Callable[[], str], find_upgrade: Callable[[str], Upgrade | None]
) -> DeployedRelease | None:
    """Return the release that the stacks' outputs show. The two functions are called only if they are needed.

    `read_templates` returns the templates as one text, and `find_upgrade` takes the name of the state table.
    """
    # `LedgerTable` is an output of the stack for storage, and `StateMachineArn` one of the stack for rounds. With only
    # the first, something is deployed, but its release is unknown.
    if "LedgerTable" not in outputs:
        return None
    if "StateMachineArn" not in outputs:
        return DeployedRelease(installed=__version__)
    recorded = outputs.get(RELEASE_OUTPUT)
    if recorded is None:
        return identify_by_templates(read_templates())
    # A newer release may write its `Upgrade` in a format that this one cannot parse, so that row is not read.
    if parse_release(recorded) > parse_release(__version__):
        return identify_by_record(recorded, None)
    return identify_by_record(recorded, find_upgrade(outputs["LedgerTable"]))


def _list_required_stacks() -> list[str]:
    """Return the names of `REQUIRED_STACKS` with the prefix for stacks that the environment sets, if any."""
    return [prefix_of() + name for name in REQUIRED_STACKS]


def _fetch_templates(connection: "Connection") -> str:
    """Return the templates for storage and rounds as one text, which is empty if the credentials may not read them."""
    client = connection.client("cloudformation")
    # `connection.stack` is a user's own stack, which is deployed in place of the application.
    names = _list_required_stacks() if connection.stack is None else [connection.stack]
    try:
        return json.dumps([client.get_template(StackName=name)["TemplateBody"] for name in names])
    except ClientError as error:
        if not code_of(error).startswith("AccessDenied"):
            raise
        return ""
