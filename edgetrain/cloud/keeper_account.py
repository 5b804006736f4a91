"""Deploy the mask keeper to an additional account of an embedded cloud.

The *mask keeper* decrypts the seeds of the clients' masks in secure aggregation, and returns only their sum. It can be
deployed in another account than the operator's, and this module does that on one machine.

`edgetrain up` calls `keeper_context`, with its option `--keeper-account`, before it deploys the application. An
embedded cloud's *first account* (`FIRST`) is the operator's. `data_dir` is the cloud's folder, and `say` receives lines
of progress. The *CDK context* has the settings with which the application is synthesised.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from edgetrain.cloud.accounts import deploy_to_account, start_account
from edgetrain.cloud.deployed_settings import add_protective_settings
from edgetrain.cloud.outputs import MASK_KEEPER
from edgetrain.common.whole_files import save_file
from edgetrain.deployment.naming import prefix_of
from localcloud.place import FIRST

#: The file in the data directory that names the keeper's account, so that later deployments use the same keeper.
KEEPER_FILE: Final = "keeper_account"


def deploy_keeper(data_dir: Path, account: str, say: Callable[[str], None]) -> str:
    """Deploy a mask keeper to the additional `account`, and return the ARN of its function.

    The keeper accepts calls from the first account.

    Raises:
        UsageError: the id is invalid, or is the first account's.
        DeploymentFailed: the stack did not deploy.
    """
    # `prefix_of` returns the prefix for the stacks' names that the environment sets, if any.
    stack = prefix_of() + MASK_KEEPER
    # The setting `mask_keeper` has several forms. Here it is the id of the account that may call the keeper, and in the
    # operator's deployment it is the keeper's ARN (`keeper_context`).
    context = add_protective_settings(start_account(data_dir, account), {"mask_keeper": FIRST.account}, say)
    keeper = deploy_to_account(data_dir, account, context, [stack], say)
    (described,) = keeper.client("cloudformation").describe_stacks(StackName=stack)["Stacks"]
    return next(str(output["OutputValue"]) for output in described["Outputs"] if output["OutputKey"] == "MaskKeeperArn")


def keeper_context(data_dir: Path, account: str | None, say: Callable[[str], None]) -> dict[str, str]:
    """Deploy the mask keeper to its own account if it has one, and return the CDK context that names it.

    `account` is remembered, and None means the account chosen last. The first account's id moves the keeper back into
    the application. The context is empty if no account is chosen.

    Raises:
        UsageError: the id is invalid.
        DeploymentFailed: the keeper's stack did not deploy.
    """
    file = data_dir / KEEPER_FILE
    if account is None and file.is_file():
        account = file.read_text().strip()
    if account is None:
        return {}
    if account == FIRST.account:
        file.unlink(missing_ok=True)
        return {"mask_keeper": ""}  # omitting it would keep the other account's keeper
    arn = deploy_keeper(data_dir, account, say)
    save_file(file, f"{account}\n")
    say(f"the mask keeper runs in account {account}")
    return {"mask_keeper": arn}
