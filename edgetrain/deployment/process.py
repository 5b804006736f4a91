"""Start, find and stop the embedded cloud, with the settings that Edgetrain's application needs.

This is a thin layer over `localcloud.process`, which knows nothing of Edgetrain. It converts that package's errors into
ours. A cloud is identified by its data directory. An *additional account* is a further AWS account in the same cloud,
for example for a site.
"""

import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from edgetrain.common.application.places import application_dir
from edgetrain.common.installation import OF_THE_CLOUD, check_versions
from edgetrain.deployment.failures import translated_errors
from edgetrain.errors import CloudDidNotStart, UsageError
from edgetrain.migrations.folders.data_dir import back_up_before_start, require_backup
from localcloud import process
from localcloud.accounts import folders
from localcloud.found import running_clouds
from localcloud.process import DEFAULT_PORT, RunningCloud, status
from localcloud.settings import DEFAULTS, PRELOADED, Settings

__all__ = [
    "DEFAULT_PORT",
    "CloudDidNotStart",
    "RunningCloud",
    "account_folder",
    "additional_accounts",
    "running_clouds",
    "settings",
    "start",
    "start_account",
    "status",
    "stop",
]

#: The cache of the assemblies for additional accounts, in the application's folder.
ACCOUNT_ASSEMBLIES: Final = "build/account-assemblies"
#: Folders with cloud assemblies, from the CDK's command line and from Edgetrain. An assembly is the output of a
#: synthesis. The cloud looks there for the sources of the container images that it runs.
ASSEMBLIES: Final = ("cdk.out", "build/assembly/*", f"{ACCOUNT_ASSEMBLIES}/*")
#: The environment variable with the cloud's quota of concurrent Lambda executions.
CONCURRENCY_VARIABLE: Final = "EDGETRAIN_LAMBDA_CONCURRENCY"


def start(
    data_dir: Path,
    *,
    port: int = DEFAULT_PORT,
    decisions: Path | None = None,
    lambda_concurrency: int | None = None,
    replayable: bool = False,
    note: Callable[[str], None] = lambda _: None,
) -> RunningCloud:
    """Start a cloud and its additional accounts in the background, and wait until it responds.

    A data directory of another release is backed up first.

    Args:
        data_dir: The folder in which the cloud keeps its state.
        port: Its port. 0 chooses a free one.
        decisions: A file for recording IAM's decisions (`localcloud.iam.composed.read_observations`).
        lambda_concurrency: The quota of concurrent executions. Default: that of the environment, or else AWS's usual
            one.
        replayable: Whether that file also gets the inputs of each decision, and every request to DynamoDB.
        note: Is told where a backup is, and how to return to it.

    Raises:
        UsageError: the environment's quota is not a number, or the backup cannot be written.
        ExtraMissing: the packages of the embedded cloud are not installed.
        VersionNotSupported: see `settings`.
        CloudAlreadyRunning: a cloud uses this data directory.
        PortInUse: another program uses the port.
        StoreUnreadable: the data directory cannot be read.
        CloudDidNotStart: the cloud ended immediately; its log has the reason.
    """
    with translated_errors():
        chosen = settings(decisions, lambda_concurrency or _concurrency_of_environment())
        process.check_packages()  # before anything is written
        with back_up_before_start(data_dir.absolute(), note):
            return process.start(data_dir, port=port, settings=replace(chosen, replayable=replayable))


def _concurrency_of_environment() -> int:
    quota = os.environ.get(CONCURRENCY_VARIABLE) or str(DEFAULTS.lambda_concurrency)
    if not quota.isdecimal() or int(quota) < 1:
        raise UsageError(f"{CONCURRENCY_VARIABLE} is {quota!r}: expected a whole number from 1")
    return int(quota)


def start_account(data_dir: Path, account: str, *, region: str | None = None) -> RunningCloud:
    """Start an additional account of a cloud, or return it if it runs. See `localcloud.process.start_account`."""
    with translated_errors():
        require_backup(data_dir)
        return process.start_account(data_dir, account, region=region, settings=settings())


def account_folder(data_dir: Path, account: str) -> Path:
    """Return the data directory of one of a cloud's accounts.

    Raises:
        UsageError: `account` is not an account's id.
    """
    with translated_errors():
        return folders.folder_of(data_dir, account)


def additional_accounts(data_dir: Path) -> dict[str, RunningCloud | None]:
    """Return a cloud's additional accounts by id; None for those that are stopped."""
    return {folder.name: status(folder) for folder in folders.additional_folders(data_dir)}


def settings(decisions: Path | None = None, lambda_concurrency: int = DEFAULTS.lambda_concurrency) -> Settings:
    """Return the settings of a cloud for the application.

    The arguments are as in `start`.

    Raises:
        VersionNotSupported: the cloud cannot run with the installed moto or psutil.
    """
    check_versions(OF_THE_CLOUD)
    application = application_dir()
    return Settings(
        assemblies=tuple(str(application / pattern) for pattern in ASSEMBLIES),
        # The cloud imports these modules once, and forks the functions' processes from there, so they start faster.
        preloaded=(*PRELOADED, "edgetrain.deployment.handlers.preloaded"),
        decisions=None if decisions is None else str(decisions),
        lambda_concurrency=lambda_concurrency,
    )


def stop(data_dir: Path) -> RunningCloud | None:
    """Stop the cloud of a data directory with its additional accounts, and wait until they end.

    Returns the stopped cloud, or None.
    """
    return process.stop(data_dir)
