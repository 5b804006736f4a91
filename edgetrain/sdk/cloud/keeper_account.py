"""Deploy the mask keeper to an additional account of an embedded cloud.

The *mask keeper* decrypts the seeds of the clients' masks in secure aggregation, and returns only their sum. It can be
deployed in another account than the operator's, and this module does that on one machine.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from edgetrain.common.whole_files import save_file
from edgetrain.deployment.naming import prefix_of
from edgetrain.sdk.cloud.accounts import deploy_to_account
from edgetrain.sdk.cloud.outputs import MASK_KEEPER
from localcloud.place import FIRST

#: The file in the data directory that names the keeper's account, so that later deployments use the same keeper.
KEEPER_FILE: Final = "keeper_account"


def deploy_keeper(data_dir: Path, account: str, say: Callable[[str], None]) -> str:
    """Deploy a mask keeper that the first account may call to an additional account, and return its ARN.

    Raises:
        UsageError: the id is invalid, or is the first account's.
        DeploymentFailed: the stack did not deploy.
    """
    stack = prefix_of() + MASK_KEEPER
    # The setting `mask_keeper` has several forms. Here it is the id of the account that may call the keeper, and in the
    # operator's deployment it is the keeper's ARN (`keeper_context`).
    keeper = deploy_to_account(data_dir, account, {"mask_keeper": FIRST.account}, [stack], say)
    (described,) = keeper.client("cloudformation").describe_stacks(StackName=stack)["Stacks"]
    return next(str(output["OutputValue"]) for output in described["Outputs"] if output["OutputKey"] == "MaskKeeperArn")


def keeper_context(data_dir: Path, account: str | None, say: Callable[[str], None]) -> dict[str, str]:
    """Deploy the mask keeper to its own account if it has one, and return the CDK context that names it.

    `account` is remembered, and None means the account chosen last. The first account's id moves the keeper back into
    the application.

    Raises:
        UsageError: the id is invalid.
        DeploymentFailed: the keeper's stack did not deploy.
    """
    file = data_dir / KEEPER_FILE
    if account is None and file.is_file():
        account = file.read_text().strip()
    if account is None or account == FIRST.account:
        file.unlink(missing_ok=True)
        return {}
    arn = deploy_keeper(data_dir, account, say)
    save_file(file, f"{account}\n")
    say(f"the mask keeper runs in account {account}")
    return {"mask_keeper": arn}
