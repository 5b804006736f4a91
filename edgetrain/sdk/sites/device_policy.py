"""Read a site's policy as the settings of a device.

A device's owner can limit its training with the same file as a site's owner. The result is the device's `Terms`.
"""

from pathlib import Path

from edgetrain.clients.device.terms import Terms
from edgetrain.clients.site.policy_file import read_policy
from edgetrain.common.text.paths import from_home
from edgetrain.errors import SiteInvalid
from edgetrain.sdk.sites.homes import PRIVATE, Server


def read_device_terms(file: Path, task: str, *, no_metrics: bool = False) -> Terms:
    """Return the terms that a policy gives a task.

    With `no_metrics`, the device shares no metrics, even if the policy allows that. Raises `SiteInvalid` if the policy
    is invalid, lacks the task, or names an AWS account.
    """
    policy = read_policy(file)
    beside = file.absolute().parent
    if policy.account is not None:
        raise SiteInvalid(f"{file} is for a site in account {policy.account}: expected a policy without an account")
    if task not in policy.tasks:
        raise SiteInvalid(f"{file} has no task {task}: expected one of {', '.join(policy.tasks)} (--task)")
    # The device keeps its audit log where a site on a server would: in a hidden folder next to the policy.
    home = Server(policy, beside).folder
    home.parent.mkdir(exist_ok=True, mode=PRIVATE)
    return Terms(task, policy, home, no_metrics)


def terms_of_policy(
    file: Path, task: str, data: Path | None, *, no_metrics: bool = False, option: str = "--data"
) -> tuple[Path, Terms]:
    """Return the folder and the terms that a policy gives a task. `data` is the folder from the command's `option`.

    Raises:
        SiteInvalid: the policy is invalid, lacks the task, or has what only a site can follow.
    """
    terms = read_device_terms(file, task, no_metrics=no_metrics)
    rules = terms.rules
    beside = file.absolute().parent
    if rules.read.test_by == "position":
        raise SiteInvalid(
            f'{file} has test_by = "position", and a device holds out examples by their content: remove it'
        )
    in_policy = None if rules.data is None else beside / from_home(rules.data)
    folder = in_policy or data
    if folder is None or (data is not None and data.resolve() != folder.resolve()):
        raise SiteInvalid(
            f"expected the folder with the examples either as {option}, or as tasks.{task}.data in {file}"
        )
    return folder, terms
