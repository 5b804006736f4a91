"""Write a site's first policy from the operator's invitation, for `edgetrain.new_site`.

If the data can be read already, the policy also gets their rough size and their KMS keys. The owner is then told what
the budget and the masks protect, and what the tasks still need.

A *policy* is the TOML file in which a site's owner says what the site allows. A *place* is where a task's data are: a
folder or a URL. *Masks* hide a site's result within the sum over all sites.
"""

import os
import tomllib
from collections.abc import Callable, Mapping
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Literal

from botocore.exceptions import BotoCoreError, ClientError

from edgetrain.clients.device.identity import check_api_url
from edgetrain.clients.shared.data import choose_division, read_examples
from edgetrain.clients.shared.needs import list_needs
from edgetrain.clients.site.places import as_placed
from edgetrain.clients.site.plain_words import SUMS, budget_words, exact_count_words, keeper_words
from edgetrain.clients.site.policy_file import check_current, check_epsilon, first_policy, policy_of, read_invitation
from edgetrain.common.entrances import is_command_running
from edgetrain.common.text.paths import from_home
from edgetrain.common.whole_files import OWNER_ONLY, describe_write_error, replace_file, stage_file
from edgetrain.contracts import Invitation, SitePolicy
from edgetrain.errors import EdgetrainError, SiteInvalid
from edgetrain.sdk.sites.checking import suggest_size
from edgetrain.sdk.sites.data_keys import SAMPLE, as_setting, find_kms_keys
from edgetrain.sdk.sites.homes import Server
from edgetrain.sdk.sites.in_account import InAccount


def write_first_policy(
    given: Path | Invitation,
    data: str | Path | Mapping[str, str | Path],
    file: Path,
    now: datetime,
    data_dir: Path,
    say: Callable[[str], None],
    epsilon: float | Literal[False] | Callable[[float | None], float | None] | None = None,
) -> None:
    """Write the policy for an invitation, and the invitation itself if it is not a file.

    `data` has the place of each task's data, and `file` is the policy to write. `data_dir` is the folder of the
    embedded cloud, in case the site's account is there. `say` gets the sentences for the owner.

    `epsilon` is the privacy budget for each example. None takes the invitation's proposal, and False means no budget. A
    function gets the proposal, and returns the budget or None.

    Raises:
        SiteInvalid: the invitation is invalid or has expired, `data` or `epsilon` does not fit, nobody has chosen a
            budget, or the file exists or cannot be written.
    """
    invitation = given if isinstance(given, Invitation) else read_invitation(given)
    check_current(invitation, now)
    check_api_url(invitation.api)
    saved = given if isinstance(given, Path) else file.with_name(f"{invitation.name}.json")
    # A single place is for the first task. If the invitation has more, the check below asks for theirs.
    named = data if isinstance(data, Mapping) else dict.fromkeys(list(invitation.tasks)[:1], data)
    if named.keys() != invitation.tasks.keys():
        wanted = " ".join(f"--data {task}=PLACE" for task in invitation.tasks)
        if not is_command_running():  # Python takes a dict in place of the repeated option
            wanted = f"data={dict.fromkeys(invitation.tasks, 'PLACE')}"
        raise SiteInvalid(
            f"the invitation is for {', '.join(invitation.tasks)}: expected the data of each task, as in {wanted}"
        )
    places = {task: _place(invitation, os.fspath(place).strip(), file.parent) for task, place in named.items()}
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
    text_of = partial(first_policy, invitation, beside, places, epsilon=budget and float(budget))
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
    specs = [task.spec for task in invitation.tasks.values()]
    say(f"{budget_words(budget, specs)}.")
    # Without a budget, a learner such as boosted trees gets exact sums, and `SUMS` warns of that.
    if not budget and any(spec and spec.learner for spec in specs):
        say(f"{SUMS}.")
    for task, invited in invitation.tasks.items():
        if invited.spec is not None:
            for need in list_needs(policy, policy.tasks[task], invited.spec):
                say(f"Task {task}: {need.sentence}.")
    say(f"{keeper_words(invitation.mask_keeper, invitation)}.")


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
    return SiteInvalid(f"{file} exists already: edit it, or choose another file with --policy")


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
