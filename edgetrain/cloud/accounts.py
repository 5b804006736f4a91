"""Start, deploy to and connect to the additional accounts of an embedded cloud.

On AWS, a site or the mask keeper lives in another account than the operator. The embedded cloud imitates that with one
more process for each account. `data_dir` is always the data directory of the first account, the operator's.

The commands `edgetrain up` and `edgetrain env` call this for `--account`. So do `keeper_account.py` and
`edgetrain/owners/site/in_account.py`, which deploy a mask keeper and a site. `edgetrain.deployment.process` manages the
processes. `account` is an id of 12 digits, and `FIRST` has the id of the first account. A `Connection` has the URL,
region and credentials from which an account's AWS clients are made.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from edgetrain.cloud.clouds import no_cloud
from edgetrain.cloud.connection import Connection
from edgetrain.common.application.places import application_dir
from edgetrain.errors import CloudNotRunning
from localcloud.place import FIRST

if TYPE_CHECKING:
    from edgetrain.deployment.process import RunningCloud

#: Number of cached assemblies (the CDK's synthesised applications) of additional accounts. Each site has its own.
KEPT_ASSEMBLIES: Final = 12


def start_account(data_dir: Path, account: str, *, region: str | None = None) -> Connection:
    """Start an additional account in the background unless it runs, and connect as its administrator.

    A new account is created in `region`, by default in the first account's. It stops and starts with the first account.

    Raises:
        UsageError: the id or the region is invalid, the id is the first account's,
            or the account exists in another region.
        CloudDidNotStart: the account's process ended immediately; its log has the reason.
    """
    from edgetrain.deployment import process

    return _connection(process.start_account(data_dir, account, region=region))


def connect_account(data_dir: Path, account: str) -> Connection:
    """Connect to a running account as its administrator.

    Raises:
        UsageError: the id is invalid.
        CloudNotRunning: the cloud has no such account, or the account is stopped.
    """
    from edgetrain.deployment import process

    folder = process.account_folder(data_dir, account)
    running = process.status(folder)
    if running is not None:
        return _connection(running)
    # The account is not running. The advice depends on whether it is the first, a stopped one, or unknown.
    if account == FIRST.account:
        raise CloudNotRunning(no_cloud(folder))
    known = list(process.additional_accounts(data_dir))
    if account in known:
        raise CloudNotRunning(
            f"account {account} of the embedded cloud on {data_dir} is not running: "
            "start it with `edgetrain up --detach`, after `edgetrain down` if the cloud runs"
        )
    raise CloudNotRunning(
        f"the embedded cloud on {data_dir} has no account {account}, only {', '.join((FIRST.account, *known))}: "
        f"create it with `edgetrain up --detach --account {account}`"
    )


def deploy_to_account(
    data_dir: Path, account: str, context: Mapping[str, str], stacks: Sequence[str], say: Callable[[str], None]
) -> Connection:
    """Deploy these stacks of the application, and their dependencies, to an additional account, and connect to it.

    The account is started unless it runs. The application is synthesised with the CDK settings in `context`, unless the
    cached assembly is current. `say` receives lines of progress. Several threads may call this at once.

    Raises:
        UsageError: the id or a value of the context is invalid.
        DeploymentFailed: the application has no such stack, or a stack did not deploy.
    """
    from edgetrain.deployment import embedded, process

    running = process.start_account(data_dir, account)
    application = application_dir()
    cache = application / process.ACCOUNT_ASSEMBLIES
    assembly = embedded.assembly(cache, say, application, context=context, kept=KEPT_ASSEMBLIES)
    embedded.deploy(running.endpoint, assembly, say, stacks, place=running.place)
    return _connection(running)


def _connection(running: "RunningCloud") -> Connection:
    """Return a connection to a running account.

    The embedded cloud would accept any access key. Each additional account gets its own, because the CDK remembers one
    account for each key.
    """
    connection = Connection.embedded(running.endpoint, running.region)
    return connection if running.account == FIRST.account else replace(connection, access_key=running.account)
