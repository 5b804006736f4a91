"""Write a site's first policy from the operator's invitation, or add further tasks to it, for `new_site`.

If the data can be read already, the policy also gets their rough size and their KMS keys. The owner is then told what
the budget and the masks protect, and what the tasks still need.

A *policy* is the TOML file in which a site's owner says what the site allows. A *place* is where a task's data are: a
folder or a URL. *Masks* hide a site's result within the sum over all sites.
"""

import os
import tomllib
from collections.abc import Callable, Collection, Mapping
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Literal

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain.clients.device.identity import check_api_url
from edgetrain.clients.shared.data import choose_division, read_examples
from edgetrain.clients.shared.needs import list_needs
from edgetrain.clients.site.places import as_placed
from edgetrain.clients.site.plain_words import POOLING, SUMS, budget_words, exact_count_words, keeper_words
from edgetrain.clients.site.policy_file import (
    check_addressee,
    check_current,
    check_epsilon,
    first_policy,
    policy_of,
    read_invitation,
    read_policy,
    write_further_tasks,
)
from edgetrain.common.entrances import is_command_running
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.common.whole_files import OWNER_ONLY, describe_write_error, replace_file, save_file, stage_file
from edgetrain.contracts import Invitation, SitePolicy
from edgetrain.contracts.sites.data import SiteData
from edgetrain.errors import EdgetrainError, SiteInvalid
from edgetrain.owners.site.checking import suggest_size
from edgetrain.owners.site.data_keys import SAMPLE, as_setting, find_kms_keys
from edgetrain.owners.site.homes import Server
from edgetrain.owners.site.in_account import InAccount
from edgetrain.owners.site.pinning import add_tasks

#: The place of a single task's data, or that of each task.
Data = str | Path | Mapping[str, str | Path]
#: The argument `epsilon` of `accept_invitation`.
Epsilon = float | Literal[False] | Callable[[float | None], float | None] | None


def accept_invitation(
    given: Path | Invitation,
    data: Data,
    file: Path,
    now: datetime,
    data_dir: Path,
    say: Callable[[str], None],
    epsilon: Epsilon = None,
    test_share: float | None = None,
) -> None:
    """Write the policy for an invitation, and the invitation itself if it is not a file.

    If the invitation is for a site that has joined, its tasks are added to that site's policy.

    `data` has the place of each task's data, and `file` is the policy to write. `data_dir` is the folder of the
    embedded cloud, in case the site's account is there. `say` gets the sentences for the owner.

    `epsilon` is the privacy budget for each example. None takes the invitation's proposal, and False means no budget. A
    function gets the proposal, and returns the budget or None. `test_share` is that of the invitation's tasks.

    Raises:
        SiteInvalid: the invitation is invalid or has expired, `data` or `epsilon` does not fit, nobody has chosen a
            budget, or the file exists or cannot be written.
    """
    invitation = given if isinstance(given, Invitation) else read_invitation(given)
    check_current(invitation, now)
    check_api_url(invitation.api)
    if test_share is not None and not 0 <= test_share < 1:
        raise SiteInvalid(f"the share for the test set is {test_share}: expected 0 or more, and less than 1")
    read = SiteData() if test_share is None else SiteData(test_share=test_share)
    if invitation.code is None:
        _add_further_tasks(given, invitation, data, file, data_dir, say, epsilon, read)
    else:
        _write_first_policy(given, invitation, data, file, data_dir, say, epsilon, read)


def _write_first_policy(
    given: Path | Invitation,
    invitation: Invitation,
    data: Data,
    file: Path,
    data_dir: Path,
    say: Callable[[str], None],
    epsilon: Epsilon,
    read: SiteData,
) -> None:
    saved = given if isinstance(given, Path) else file.with_name(f"{invitation.name}.json")
    places = _locate_data(invitation, invitation.tasks, data, file.parent)
    if file.exists():  # before the owner is asked
        raise _exists(file)
    chosen: float | Literal[False] | None
    if callable(epsilon):
        chosen = epsilon(invitation.epsilon)
    elif epsilon is not None:
        chosen = epsilon
    elif invitation.epsilon is not None:
        chosen = invitation.epsilon
    else:
        raise _lacks_choice()
    budget = None if chosen is False else chosen
    check_epsilon(budget)
    # The policy names the invitation's file relative to its own folder.
    beside = os.path.relpath(saved.absolute(), file.absolute().parent)
    # The policy is made twice. A first one says how to read the data, and the final one adds their sizes and keys.
    text_of = partial(first_policy, invitation, beside, places, epsilon=budget and float(budget), read=read)
    policy = policy_of(tomllib.loads(text_of()), "the new policy")
    # The sizes become `declared_examples`. Only a site in an AWS account has KMS keys to look for.
    sizes = _count_sizes(policy, invitation, file.parent, data_dir, say) if budget else {}
    text = text_of(None if policy.account is None else _data_key(policy, data_dir, say), sizes=sizes)
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        with stage_file(file, is_new=True) as staged:  # it appears last, because it would block a retry
            staged.write_text(text, encoding="utf-8")
            if isinstance(given, Invitation):
                replace_file(saved, given.model_dump_json(indent=2).encode(), OWNER_ONLY)
    except FileExistsError as error:
        raise _exists(file) from error
    except OSError as error:
        raise SiteInvalid(describe_write_error(file, error)) from error
    if invitation.epsilon not in (None, budget):
        say(f"The invitation has proposed epsilon {invitation.epsilon:g}.")
    _explain_tasks(policy, invitation, say)


def _add_further_tasks(
    given: Path | Invitation,
    invitation: Invitation,
    data: Data,
    file: Path,
    data_dir: Path,
    say: Callable[[str], None],
    epsilon: Epsilon,
    read: SiteData,
) -> None:
    """Add the invitation's new tasks to the policy in `file`. All its other settings stay, and so do its budgets."""
    if not file.exists():
        raise SiteInvalid(
            f"site {invitation.name} has joined already, and there is no {file} to add its further tasks to: name its "
            "policy with --policy. If the site is lost, ask the operator to remove it, and for a new invitation"
        )
    policy = read_policy(file)
    check_addressee(invitation, policy, file)
    budget = policy.max_example_epsilon
    if epsilon is not None and not callable(epsilon) and epsilon != (budget or False):
        raise SiteInvalid(
            f"all tasks share the site's privacy budget, which is {budget or 'none'}: "
            f"leave out {option('epsilon')}, or change max_example_epsilon in {file}"
        )
    further = [task for task in invitation.tasks if task not in policy.tasks]
    if not further:
        raise SiteInvalid(f"{file} has {', '.join(invitation.tasks)} already: `edgetrain site join` tells the operator")
    places = _locate_data(invitation, further, data, file.parent)
    saved = given if isinstance(given, Path) else file.with_name(f"{invitation.name}.{further[0]}.json")
    beside = os.path.relpath(saved.absolute(), file.absolute().parent)
    text_of = partial(write_further_tasks, policy, invitation, beside, places, read=read)
    # This is the site with only the further tasks, so that the data of the others are not read.
    added = policy_of(policy.model_dump(exclude_unset=True) | tomllib.loads(text_of({})), f"{file} is unchanged")
    sizes = _count_sizes(added, invitation, file.parent, data_dir, say) if budget else {}
    if isinstance(given, Invitation):
        save_file(saved, given.model_dump_json(indent=2))
    add_tasks(file, text_of(sizes))
    say(f"Added {', '.join(further)} to the tasks in {file}.")
    if invitation.epsilon not in (None, budget):
        say(f"The invitation has proposed epsilon {invitation.epsilon:g}. The site's budget is unchanged.")
    if any(rules.read.named_persons for rules in policy.tasks.values()):
        say(f"Another task counts people. If one can have several rows in {further[0]}, set its person_column, too.")
    _explain_tasks(added, invitation, say)


def _locate_data(invitation: Invitation, tasks: Collection[str], data: Data, beside: Path) -> dict[str, str]:
    """Return the place of each task's data, as a policy in the folder `beside` has it."""
    # A single place is for the first task. If there are more, the check below asks for theirs.
    named = data if isinstance(data, Mapping) else dict.fromkeys(list(tasks)[:1], data)
    if named.keys() != set(tasks):
        wanted = " ".join(f"--data {task}=PLACE" for task in tasks)
        if not is_command_running():  # Python takes a dict in place of the repeated option
            wanted = f"data={dict.fromkeys(tasks, 'PLACE')}"
        raise SiteInvalid(f"the invitation is for {', '.join(tasks)}: expected the data of each task, as in {wanted}")
    return {task: _place(invitation, os.fspath(named[task]).strip(), beside) for task in tasks}


def _explain_tasks(policy: SitePolicy, invitation: Invitation, say: Callable[[str], None]) -> None:
    """Say what the budget and the masks protect in a policy of new tasks, and what these tasks still need."""
    specs = {task: invitation.tasks[task].spec for task in policy.tasks}
    if policy.max_epsilon is None:
        say(f"{budget_words(policy.max_example_epsilon, specs.values())}.")
    if any("sums" in rules.shares for rules in policy.tasks.values()):
        say(f"{SUMS}.")
    if any("statistics" in rules.shares and policy.count_pooled_sites(rules) for rules in policy.tasks.values()):
        say(f"{POOLING}.")
    for task, spec in specs.items():
        if spec is not None:
            for need in list_needs(policy, policy.tasks[task], spec):
                say(f"Task {task}: {need.sentence}.")
    if not policy.peers:
        # All new tasks have the same keeper.
        say(f"{keeper_words(next(iter(policy.tasks.values())).mask_keeper, invitation)}.")


def _count_sizes(
    policy: SitePolicy, invitation: Invitation, beside: Path, data_dir: Path, say: Callable[[str], None]
) -> dict[str, int]:
    """Return a round number of training examples for each task whose data can be read now.

    The owner is told about the others.
    """
    home = Server(policy, beside) if policy.account is None else InAccount(policy, data_dir, None)
    sizes = {}
    for task, rules in policy.tasks.items():
        spec = invitation.tasks[task].spec
        why = "the task has no program yet, or its own code reads them"
        opened = {}
        try:
            if spec is not None and not spec.reads_own_data:
                with home.data() as open_data:
                    folder = open_data(task, rules)[0]
                    opened[folder] = rules
                    sources = choose_division(folder, spec, rules.read, is_private=True).sources
                    sizes[task] = suggest_size(rules, read_examples(folder, spec, invitation.name, rules.read, sources))
        except (EdgetrainError, BotoCoreError, ClientError) as error:
            why = as_placed(str(error), opened)
        if task not in sizes:
            say(f"The data of task {task} were not counted ({why}). {exact_count_words(None)}.")
    return sizes


def _lacks_choice() -> SiteInvalid:
    budget, none = ("--epsilon 8", "--epsilon none") if is_command_running() else ("epsilon=8", "epsilon=False")
    return SiteInvalid(
        f"the site needs a privacy budget, and the invitation proposes none: give one, such as {budget}; "
        f"or {none}, with which the operator can reconstruct rows of your data (docs/site_policy.md#privacy-budgets)"
    )


def _exists(file: Path) -> SiteInvalid:
    return SiteInvalid(f"{file} exists already: edit it, or choose another file with {option('policy')}")


def _data_key(policy: SitePolicy, data_dir: Path, say: Callable[[str], None]) -> str | list[str] | None:
    """Return the setting `data_key` for the data as they are. A policy can also be written without access to them."""
    try:
        owner = InAccount(policy, data_dir, None).connection
        # Only `SAMPLE` objects of each task are looked at.
        return as_setting(key for rules in policy.tasks.values() for key in find_kms_keys(owner, rules, SAMPLE))
    except (EdgetrainError, BotoCoreError, ClientError) as error:
        say(f"Whether the data need a data_key is not known ({error}). `edgetrain site check` finds out.")
        return None


def _place(invitation: Invitation, place: str, beside: Path) -> str:
    """Return the place of a task's data as the policy has it. A relative folder is made relative to `beside`."""
    if invitation.account is not None or "://" in place:
        return place
    folder = from_home(place)
    if not folder.is_dir():
        raise SiteInvalid(f"the data are {place!r}: expected the folder with the site's files")
    return str(folder) if folder.is_absolute() else os.path.relpath(folder.absolute(), beside.absolute())
