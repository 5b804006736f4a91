"""Read and write a site owner's files: the operator's invitation, and the policy in `site.toml`.

People edit the policy by hand, so validation errors are reworded to name the setting and what was expected.
`first_policy` writes a commented policy from an invitation, for `site new`, and `write_further_tasks` adds to one.

A *site* is a data owner that trains in its own AWS account or on its own server. Its *policy* says what may run on the
data and what may be sent (docs/site_policy.md). Settings are at three levels: the site's, a task's in `[tasks.NAME]`,
and those for reading its files in `[tasks.NAME.read]`. A task's `shares` list what is sent in addition to updates. A
*trainer* is a task's own Python code, and a *learner* computes a model, such as trees, from exact sums.
"""

import json
import re
import textwrap
from collections.abc import Mapping, Sequence
from datetime import datetime
from difflib import get_close_matches
from pathlib import Path
from typing import Any, Final, cast, get_args

from pydantic import ValidationError

from edgetrain.clients.site.plain_words import POOLING, SUMS, budget_words, keeper_words
from edgetrain.common.bounded_reads import read_bounded_file
from edgetrain.common.text.decoding import decode_unicode
from edgetrain.common.text.json_reading import read_json
from edgetrain.common.text.printable import printable_json
from edgetrain.common.text.toml_files import MAX_TOML_BYTES, TomlInvalid, parse_toml
from edgetrain.common.x25519 import flaw_of
from edgetrain.contracts import Contract, Invitation, InvitedTask, SiteData, SitePolicy, TaskPolicy
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_EPSILON, MIN_BUDGET
from edgetrain.contracts.privacy.peers import PEER_KEY_PATTERN
from edgetrain.contracts.sites.policy import Share
from edgetrain.contracts.tunable import describe_tunable
from edgetrain.errors import DataFileInvalid, SiteInvalid
from edgetrain.ids import ID_PATTERN
from edgetrain.inputs.registry import list_owner_formats
from edgetrain.inputs.tables.cells import THOUSANDS

POLICY_FILE: Final = "site.toml"
COMMENT_WIDTH: Final = 118
#: A new policy's `min_pooled_sites`. With two sites, each could subtract its own counts from the total.
MIN_POOLED_SITES: Final = 3
ASK_AGAIN: Final = "ask the operator for a new one (`edgetrain sites invite`)"
#: Lines for a generated policy: `OWN_ORDER` if a trainer makes its own batches, `OWN_READING` if it reads the files
#: itself, and `PERSONS` if it does not.
OWN_ORDER: Final = (
    (
        "# The code makes its own batches, so this site can neither keep their order secret nor count the steps. "
        "Check its loop, too."
    ),
    'order = "trainer"',
    "min_steps = 1",
)
OWN_READING: Final = (
    "# The code reads the files itself, and the rules count the items that it returns (docs/own_trainer.md)."
)
PERSONS: Final = '# person_column = "patient_id"  # if a person has several rows: the rules then count people'
#: The number of parts in a setting's path -> the settings there. `tasks.NAME.shares` has three.
LEVELS: Final[dict[int, type[Contract]]] = {1: SitePolicy, 3: TaskPolicy, 4: SiteData}
#: The regular expression of a setting -> its description in an error message.
FORMS: Final = {
    ID_PATTERN: "1 to 64 of A-Z a-z 0-9 - _",
    "^[0-9]{12}$": "12 digits",
    "^[0-9a-f]{64}$": "a hash of 64 hex digits",
    PEER_KEY_PATTERN: "the 44 characters that `site key` prints at that site",
}


def read_policy(file: Path) -> SitePolicy:
    """Read a policy.

    Raises:
        SiteInvalid: the file is missing, is not TOML, or has an invalid setting.
    """
    try:
        # All line endings become "\n", so that an error's line number selects the right line below.
        text = decode_unicode(read_bounded_file(file, MAX_TOML_BYTES), str(file))
        text = text.replace("\r\n", "\n").replace("\r", "\n")
        settings = parse_toml(text)
    except OSError as error:
        raise SiteInvalid(
            f"{file} cannot be read ({error.strerror}): expected a site's policy, as `edgetrain site new` writes it"
        ) from error
    except DataFileInvalid as error:
        raise SiteInvalid(str(error)) from error
    except TomlInvalid as error:
        number = re.search(r"at line (\d+)", str(error))
        # `ascii` escapes what looks right but is not, such as a curly quote or a no-break space.
        line = "" if number is None else " in " + ascii(text.split("\n")[int(number[1]) - 1][:100])
        raise SiteInvalid(
            f'{file} is not TOML: {error}{line}: expected lines such as name = "north", '
            "with plain spaces and straight quotes"
        ) from error
    # Parsed again with floats as text, because 1.000 could not be told from 1.0 otherwise.
    _check_numbers(SitePolicy, parse_toml(text, parse_float=str), f"{file}: ")
    return policy_of(settings, str(file))


def policy_of(settings: Any, where: str) -> SitePolicy:
    """Return the policy with these settings. Raises `SiteInvalid`, whose message begins with `where`."""
    _check_numbers(SitePolicy, settings, f"{where}: ")
    policy = _validated(SitePolicy, settings, where)
    for name, rules in policy.tasks.items():
        if rules.read.format not in (None, *(formats := list_owner_formats())):
            raise SiteInvalid(
                f"{where}: tasks.{name}.read.format is {rules.read.format!r}: expected one of {', '.join(formats)}"
            )
    # `peers` has the public X25519 keys of the other sites, with which this one masks its updates.
    for name, key in policy.peers.items():
        if (flaw := flaw_of(key)) is not None:
            raise SiteInvalid(f"{where}: peers.{name} {flaw}: expected what `site key` prints at that site")
    return policy


def read_invitation(file: Path) -> Invitation:
    """Read an invitation, which may have expired.

    Raises:
        SiteInvalid: the file is not one.
    """
    try:
        return _validated(Invitation, read_json(file, "the operator's invitation"), str(file))
    except DataFileInvalid as error:
        raise SiteInvalid(f"{error} (an invitation is the file that `edgetrain sites invite` writes)") from error
    except SiteInvalid as error:
        raise SiteInvalid(f"{file} is not an invitation of this version of Edgetrain ({error}): {ASK_AGAIN}") from error


def check_current(invitation: Invitation, now: datetime) -> None:
    """Raise `SiteInvalid` if the invitation has expired."""
    if invitation.expires_at <= now:
        raise SiteInvalid(f"the invitation has expired on {invitation.expires_at.date()}: {ASK_AGAIN}")


def check_addressee(invitation: Invitation, policy: SitePolicy, file: Path) -> None:
    """Raise `SiteInvalid` unless the invitation is for the site of the policy in `file`, and from its operator."""
    for name in ("name", "account", "operator", "api"):
        if (invited := getattr(invitation, name)) != (in_policy := getattr(policy, name)):
            raise SiteInvalid(
                f"{name} is {in_policy} in {file}, and {invited} in the invitation: use the invitation for this site"
            )


def check_epsilon(epsilon: object) -> None:
    """Raise `SiteInvalid` unless this is None, or a budget that a user may propose or choose."""
    is_number = isinstance(epsilon, int | float) and not isinstance(epsilon, bool)
    if epsilon is not None and not (is_number and MIN_BUDGET <= cast("float", epsilon) <= MAX_EXAMPLE_EPSILON):
        raise SiteInvalid(
            f"epsilon is {epsilon!r}: expected a number from {MIN_BUDGET} to {MAX_EXAMPLE_EPSILON}, such as 8; "
            "smaller protects more"
        )


def first_policy(
    invitation: Invitation,
    invitation_file: str,
    data: dict[str, str],
    data_key: str | list[str] | None = None,
    *,
    epsilon: float | None = None,
    sizes: Mapping[str, int] | None = None,
    read: SiteData | None = None,
) -> str:
    """Return the text of a new policy for an invitation, with comments for its owner.

    Args:
        invitation: the operator's invitation.
        invitation_file: its path, as the policy should name it.
        data: the place of each task's files, by task.
        data_key: the KMS key or keys with which the data are encrypted.
        epsilon: the budget `max_example_epsilon`, if the owner wants one.
        sizes: the `declared_examples` of the tasks whose data could be counted.
        read: has the tasks' `test_share`.
    """
    # A budget would not cover exact metrics or statistics.
    shares: tuple[Share, ...] = ("metrics", "statistics") if epsilon is None else ("noisy_metrics",)
    lines = [
        (
            "# What this site allows. All settings: docs/site_policy.md. "
            "A change takes effect with the next deployment or start."
        ),
        *_set(
            name=invitation.name,
            account=invitation.account,
            operator=invitation.operator,
            api=invitation.api,
            invitation=invitation_file,
            data_key=data_key,
        ),
        *_comment(budget_words(epsilon, (task.spec for task in invitation.tasks.values()))),
        *(
            ["# max_example_epsilon = 8"]
            if epsilon is None
            else [f"max_example_epsilon = {epsilon!r}".removesuffix(".0")]
        ),
    ]
    rules = TaskPolicy(
        mask_keeper=invitation.mask_keeper,
        min_sites=2,
        min_pooled_sites=MIN_POOLED_SITES,
        shares=shares,
        read=read or SiteData(),
    )
    for name in invitation.tasks:
        size = () if epsilon is None else _declare_size((sizes or {}).get(name))
        lines += _write_task(invitation, name, data[name], rules, size, has_budget=epsilon is not None)
    return _join_lines(lines)


def write_further_tasks(
    policy: SitePolicy,
    invitation: Invitation,
    invitation_file: str,
    data: Mapping[str, str],
    sizes: Mapping[str, int],
    read: SiteData,
) -> str:
    """Return the text that adds the tasks in `data` to a policy. The arguments are those of `first_policy`.

    A further task has a first task's settings, unless the owner has made the present tasks stricter.
    """
    present = policy.tasks.values()
    usual = TaskPolicy(min_sites=2)
    has_budget = policy.max_example_epsilon is not None or policy.max_epsilon is not None
    usual_shares: tuple[Share, ...] = ("noisy_metrics",) if has_budget else ("metrics", "statistics")
    pooled = [task.min_pooled_sites or 0 for task in present if "statistics" in task.shares]
    rules = TaskPolicy(
        invitation=invitation_file,
        read=read,
        min_examples=max(task.min_examples for task in (usual, *present)),
        min_steps=max(task.min_steps for task in (usual, *present)),
        min_sites=max(task.min_sites for task in (usual, *present)),
        min_group=max(task.min_group for task in (usual, *present)),
        min_pooled_sites=max([MIN_POOLED_SITES, *pooled]) if all(pooled) else None,
        rounds_per_day=min(task.rounds_per_day for task in (usual, *present)),
        # An invitation must not replace the keeper whose key the owner has checked.
        mask_keeper=next((task.mask_keeper for task in present if task.mask_keeper), invitation.mask_keeper),
        shares=tuple(share for share in usual_shares if any(share in task.shares for task in present)),
    )
    lines = []
    for name, place in data.items():
        size = () if policy.max_example_epsilon is None else _declare_size(sizes.get(name))
        lines += _write_task(invitation, name, place, rules, size, has_budget=has_budget)
    return _join_lines(lines)


def _write_task(
    invitation: Invitation, name: str, place: str, rules: TaskPolicy, size: Sequence[str], *, has_budget: bool
) -> list[str]:
    """Return the lines of an invited task with these `rules`. `size` has the lines for `declared_examples`."""
    task = invitation.tasks[name]
    trainer = None if task.spec is None else task.spec.trainer
    # A task's own code may read the files itself, and may make its own batches.
    reads = trainer is not None and trainer.reads
    has_own_order = trainer is not None and trainer.has_own_order
    # A learner needs exact sums, which a privacy budget would not cover.
    sums = ["sums"] if not has_budget and task.spec is not None and task.spec.learner is not None else []
    pools = rules.min_pooled_sites is not None and "statistics" in rules.shares and not reads
    return [
        "",
        f"[tasks.{name}]",
        *_set(data=place, invitation=rules.invitation, programs=[task.program] if task.program else []),
        *_trainer(task, in_account=invitation.account is not None),
        *_set(min_examples=rules.min_examples),
        *size,
        *(OWN_ORDER if has_own_order else _set(min_steps=rules.min_steps)),
        *_comment(keeper_words(rules.mask_keeper, invitation)),
        *_set(mask_keeper=rules.mask_keeper, min_sites=rules.min_sites, rounds_per_day=rules.rounds_per_day),
        (
            "# Any of metrics, own_metrics, statistics and loss, which are exact; "
            "and noisy_metrics, which the budget covers."
        ),
        *(_comment(SUMS) if sums else ()),
        # "statistics" are those of a table's columns, which the site does not read if the trainer reads the files.
        *_set(shares=[*(share for share in rules.shares if not reads or share != "statistics"), *sums]),
        *_set(min_group=rules.min_group),
        *((*_comment(POOLING), *_set(min_pooled_sites=rules.min_pooled_sites)) if pools else ()),
        "",
        f"[tasks.{name}.read]",
        *_set(test_share=rules.read.test_share),
        OWN_READING if reads else PERSONS,
    ]


def _join_lines(lines: Sequence[str]) -> str:
    return "\n".join(map(_keep_on_one_line, lines)) + "\n"


def _keep_on_one_line(line: str) -> str:
    """Escape the line breaks and control characters in a line of a policy.

    Comments quote the operator's text, such as the name of a trainer's file. A line break in it would end the comment,
    and the rest would be a setting that the owner has not chosen. In a string, TOML reads the escapes as JSON does.
    """
    return printable_json(line).replace("\n", "\\n")


def _declare_size(size: int | None) -> list[str]:
    """Return the lines for `declared_examples`. Without a size, the setting is only an example in a comment."""
    comment = (
        "# About how many training examples there are. It leaves in place of their exact number, which no noise covers."
    )
    return [comment, *(_set(declared_examples=size) or ["# declared_examples = 500"])]


def _comment(words: str) -> list[str]:
    """Return a sentence, which lacks its full stop, as wrapped lines of a TOML comment."""
    return [f"# {line}" for line in textwrap.wrap(f"{words}.", COMMENT_WIDTH, break_on_hyphens=False)]


def _trainer(task: InvitedTask, *, in_account: bool) -> list[str]:
    """Return comments about a task's own trainer. The owner allows it by hand, after reading it.

    `in_account` is whether the site is in an AWS account, and not on a server.
    """
    trainer = None if task.spec is None else task.spec.trainer
    if trainer is None:
        return []
    job = ["# It runs in a job: set instance_type, and its packages as requirements, above (docs/own_trainer.md)."]
    return [
        (
            "# This task is Python code, which gets the data. "
            f"Read {trainer.file}, and check that `edgetrain tasks hash` prints this hash."
        ),
        # `tunable` has the trainer's settings that a run may change.
        *([f"# {describe_tunable(trainer.tunable)}."] if trainer.tunable else []),
        *(job if in_account else []),
        f'# trainers = ["{trainer.code}"]',
    ]


def _set(**settings: object) -> list[str]:
    """Return a line for each setting that has a value. These values are written in TOML as in JSON."""
    return [
        f"{name} = {json.dumps(value, ensure_ascii=False)}" for name, value in settings.items() if value is not None
    ]


def _check_numbers(kind: type[Contract], settings: Any, prefix: str) -> None:
    """Refuse settings that would pass as 1 or 0: `true` for a number, and `1.000` for a count.

    `prefix` begins the message.
    """
    for name, value in settings.items() if isinstance(settings, dict) else ():
        annotation = kind.model_fields[name].annotation if name in kind.model_fields else None
        # The field's type, and the members of a union such as `int | None`.
        types = {annotation, *get_args(annotation)}
        if isinstance(value, bool) and types & {int, float}:
            raise SiteInvalid(f"{prefix}{name} is {str(value).lower()}: expected a number")
        if isinstance(value, str) and int in types and THOUSANDS.fullmatch(value.strip()):
            raise SiteInvalid(
                f"{prefix}{name} is {value}: expected a whole number without a point or a comma, such as 1000"
            )
        if name == "tasks" and isinstance(value, dict):
            for task, task_settings in value.items():
                _check_numbers(TaskPolicy, task_settings, f"{prefix}tasks.{task}.")
        elif name == "read":
            _check_numbers(SiteData, value, f"{prefix}read.")


def _validated[Document: Contract](kind: type[Document], settings: Any, where: str) -> Document:
    """Return the settings as a `kind`, or raise `SiteInvalid` about one fault. `where` begins the message."""
    try:
        return kind.model_validate(settings)
    except ValidationError as error:
        # An unknown setting is reported first: it may be a typo that has caused the other faults.
        fault = min(error.errors(), key=lambda fault: fault["type"] != "extra_forbidden")
        place = fault["loc"]
        message = fault["msg"].removeprefix("Value error, ")
        name = ".".join(map(str, place))
        if fault["type"] == "extra_forbidden" and kind is SitePolicy:
            raise SiteInvalid(f"{where}: there is no setting {name}: {_meant(str(place[-1]), len(place))}") from error
        if fault["type"] in ("missing", "extra_forbidden") or not place:
            what = {"missing": f"{name} is missing", "extra_forbidden": f"{name} is unknown"}.get(
                fault["type"], message
            )
            raise SiteInvalid(f"{where}: {what}") from error
        expected = message.replace("Input should be", "expected")
        if (pattern := fault.get("ctx", {}).get("pattern")) is not None:
            expected = f"expected {FORMS.get(pattern, f'the pattern {pattern}')}"
        # An invitation's code is a secret, so it is not repeated.
        shown = "" if place[-1] == "code" else f" is {repr(fault['input'])[:100]}"
        raise SiteInvalid(f"{where}: {name}{shown}: {expected}") from error


def _meant(name: str, level: int) -> str:
    """Return the remedy for an unknown setting: its right place, or a similar name. `level` is a key of `LEVELS`."""
    places = ("above the first [tasks.NAME]", "below [tasks.NAME]", "below [tasks.NAME.read]")
    for other, place in zip(LEVELS.values(), places, strict=True):
        if name in other.model_fields:
            return f"expected it {place}"
    known = LEVELS[level].model_fields
    near = get_close_matches(name, known, n=1)
    return f"did you mean {near[0]}?" if near else f"expected one of {', '.join(known)}"
