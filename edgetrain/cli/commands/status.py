"""`edgetrain status`: show the cloud that commands use, and its stacks.

That is AWS with `--cloud aws`, or else the endpoint in AWS_ENDPOINT_URL, or else the embedded cloud of the data
directory. The *data directory* (`--data-dir`) is the folder in which an embedded cloud stores its state. An embedded
cloud may have *additional accounts*, each with its own endpoint and data directory (localcloud/docs/accounts.md).

`stack` is the value of `--stack`: the name of a user's stack with the construct `edgetrain.cdk.FederatedTraining`, or
None for the application's stacks. `look` collects the facts in a `StatusDocument`, which is also the output of
`--json`. The commands `setup` and `up` reuse `show_not_deployed` and `additional_accounts`.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.options import CloudName
from edgetrain.cloud.clouds import endpoint_of_environment, find_connection, locate_data_dir, no_cloud

if TYPE_CHECKING:
    from edgetrain.documents.general import AccountDocument, StatusDocument


def status(*, cloud: CloudName, stack: str | None, data_dir: Path | None, as_json: bool) -> None:
    """Show the cloud that commands use, and its stacks."""
    from edgetrain.cloud.outputs import list_later_commands

    document = look(cloud, data_dir, stack)
    # Central training and the alarms have stacks that can be deployed later. This lists those that are missing.
    document = document.model_copy(update={"not_deployed": list_later_commands(document.stacks)})
    if as_json:
        console.emit(document)
        return
    if not document.running:
        console.result_with_advice(f"{no_cloud(locate_data_dir(data_dir))}.")
        _show_accounts(document)
        return
    where = {"embedded": "The embedded cloud runs at", "endpoint": "Commands use", "aws": "Commands use AWS"}
    console.result(" ".join(part for part in (where[document.cloud], document.endpoint) if part))
    if document.web is not None:
        console.result(f"web app: {document.web}/")
    if document.pid is not None:
        console.result(f"process {document.pid}, data in {document.data_dir}")
    if document.stacks:
        console.table(("stack", "status"), list(document.stacks.items()))
        show_not_deployed(document.not_deployed, is_aws=document.cloud == "aws")
    else:
        console.result(f"The application is not deployed in {find_connection(cloud, data_dir, stack).place()}.")
    _show_accounts(document)


def show_not_deployed(commands: Mapping[str, str], *, is_aws: bool) -> None:
    """Print how to add each missing feature. `commands` maps a feature's description to the command that deploys it."""
    for what, command in commands.items():
        console.note(f"To add {what}, run `{command}{'' if is_aws else ' --cloud local'}`.")


def _show_accounts(document: "StatusDocument") -> None:
    """Print a table of the embedded cloud's additional accounts, if it has any."""
    if document.accounts:
        rows = [
            (account.account, account.region or "", account.endpoint or "not running") for account in document.accounts
        ]
        console.table(("additional account", "region", "endpoint"), rows)


def additional_accounts(folder: Path) -> "tuple[AccountDocument, ...]":
    """Describe the additional accounts, running or stopped, of the embedded cloud whose data directory is `folder`."""
    from edgetrain.deployment import process
    from edgetrain.documents.general import AccountDocument

    return tuple(
        AccountDocument(
            account=account,
            running=running is not None,
            region=None if running is None else running.region,
            pid=None if running is None else running.pid,
            endpoint=None if running is None else running.endpoint,
            data_dir=str(process.account_folder(folder, account)),
        )
        for account, running in process.additional_accounts(folder).items()
    )


def look(cloud: CloudName, data_dir: Path | None, stack: str | None) -> "StatusDocument":
    """Return the status of the cloud, and of its stacks if it runs."""
    from edgetrain.deployment import process
    from edgetrain.documents.general import StatusDocument

    if cloud is CloudName.AWS:
        stacks, web = _deployed(cloud, data_dir, stack)
        return StatusDocument(running=True, cloud="aws", stacks=stacks, web=web)
    folder = locate_data_dir(data_dir)
    endpoint = endpoint_of_environment()
    # The embedded cloud's process, or None if none runs on this data directory.
    running = process.status(folder)
    if running is None and endpoint is None:
        return StatusDocument(
            running=False, cloud="embedded", data_dir=str(folder), accounts=additional_accounts(folder)
        )
    stacks, web = _deployed(cloud, data_dir, stack)
    # AWS_ENDPOINT_URL names something other than this data directory's cloud.
    if running is None or endpoint not in {None, running.endpoint}:
        return StatusDocument(running=True, cloud="endpoint", endpoint=endpoint, stacks=stacks, web=web)
    return StatusDocument(
        running=True,
        cloud="embedded",
        pid=running.pid,
        endpoint=running.endpoint,
        web=web,
        data_dir=str(running.data_dir),
        stacks=stacks,
        accounts=additional_accounts(folder),
    )


def _deployed(cloud: CloudName, data_dir: Path | None, stack: str | None) -> tuple[dict[str, str], str | None]:
    """Return the stacks with their status, and the URL of the web app, or None if it is not deployed."""
    from edgetrain.cloud.outputs import read_stacks

    stacks, outputs = read_stacks(find_connection(cloud, data_dir, stack))
    return stacks, outputs.get("WebUrl")
