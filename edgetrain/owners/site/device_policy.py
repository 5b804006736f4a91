"""Read a site's policy as the settings of a device.

A *policy* is the file in which a data owner states, for each task, where the data are and what may be trained and
shared. A device's owner can use the same kind of file as a site's owner, with `--policy`. The result is the device's
`Terms`: the policy for one task, and the folder of its audit log. These are not a round's terms.

The device's commands and its Python API call `terms_of_policy` if they need a folder of examples, and otherwise
`read_device_terms`.
"""

from pathlib import Path

from edgetrain.clients.device.terms import Terms
from edgetrain.clients.site.policy_file import read_policy
from edgetrain.common.text.paths import parse_place
from edgetrain.errors import SiteInvalid
from edgetrain.owners.site.homes import PRIVATE, Server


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
    # The mode `PRIVATE` lets only its owner enter the hidden folder.
    home.parent.mkdir(exist_ok=True, mode=PRIVATE)
    return Terms(task, policy, home, no_metrics)


def terms_of_policy(
    file: Path, task: str, data: Path | str | None, *, no_metrics: bool = False, option: str = "--data"
) -> tuple[Path | str, Terms]:
    """Return the folder or the address with a task's examples, and the terms that a policy gives the task.

    The folder comes from the policy, or is `data`, the value of the command's `option`. If both name one, they must
    agree. `no_metrics` is as in `read_device_terms`.

    Raises:
        SiteInvalid: the policy is invalid, lacks the task, or has what only a site can follow; or the folder is missing
            or ambiguous.
    """
    terms = read_device_terms(file, task, no_metrics=no_metrics)
    # The task's part of the policy.
    rules = terms.rules
    beside = file.absolute().parent
    if rules.read.test_by == "position":
        raise SiteInvalid(
            f'{file} has test_by = "position", and a device holds out examples by their content: remove it'
        )
    in_policy = None if rules.data is None else parse_place(rules.data)
    if isinstance(in_policy, Path):  # a relative path starts at the policy's folder
        in_policy = beside / in_policy
    folder = in_policy or data
    if folder is None or (data is not None and _resolve(data) != _resolve(folder)):
        raise SiteInvalid(
            f"expected the folder with the examples either as {option}, or as tasks.{task}.data in {file}"
        )
    return folder, terms


def _resolve(place: Path | str) -> Path | str:
    return place.resolve() if isinstance(place, Path) else place.removesuffix("/")
