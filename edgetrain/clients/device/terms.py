"""Describe what a device's owner allows, in the form of a site's policy.

The policy comes from a file (`--policy`), or is made from the command's options. Either way, devices and sites are then
checked by the same rules (`clients/shared/rules.py`).

These `Terms` are the owner's, and not the terms of a round. `terms_of_options` makes them from options, and
`owners/site/device_policy.py` from a file. `training.py` applies them to each piece of work.

Data *leave* when they are sent to the operator. A policy's `shares` list what may leave besides updates. Its
`min_group` is the fewest examples about which anything is reported. *Sums* are the update of a learner, such as boosted
trees. With *masks* (secure aggregation), the operator can read only the total of many devices.
"""

import math
import re
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from pydantic import ValidationError

from edgetrain.contracts import DEFAULT_DELTA, SiteData, SitePolicy, TaskPolicy
from edgetrain.contracts.tasks import NO_SOURCES
from edgetrain.errors import UsageError, WorkRefused
from edgetrain.ids import is_id

#: The fewest examples whose tally or sums leave without masks, unless a policy's file says otherwise.
MIN_GROUP: Final = 5
#: The name of a policy's setting in a refusal -> what an owner who has used options is shown in its place.
OPTIONS: Final = {
    "max_epsilon": "--max-epsilon",
    "mask_keeper": "--mask-keeper",
    "min_group": "the minimum without masks",
    "strategies": "--allow-code",
    "trainers": "--allow-code",
}


@dataclass(frozen=True)
class Terms:
    """The owner's policy for one task.

    `home` is the folder with the audit log of a policy's file. It is None if the terms come from options: every program
    is then allowed. `no_metrics` keeps all tallies on the device, whatever the policy allows.
    """

    task: str
    policy: SitePolicy
    home: Path | None = None
    no_metrics: bool = False
    #: Whether it is known that no allowed trainer (a task's own training code) reads the data's files itself.
    takes_arrays: bool = False

    def __post_init__(self) -> None:
        # `test_recent` limits the measurement to the newest test examples, so it has no effect without metrics.
        if self.rules.test_recent is not None and not self.shares_metrics:
            name = "--test-recent" if self.home is None else "test_recent"
            raise UsageError(f"{name} is set, but this device shares no metrics: allow them, or leave it out")

    @property
    def rules(self) -> TaskPolicy:
        """Return the task's part of the policy."""
        return self.policy.tasks[self.task]

    @property
    def codes(self) -> tuple[str, ...]:
        """Return the hashes of the Python files that may run: users' strategies and trainers."""
        return tuple(dict.fromkeys(self.rules.strategies + self.rules.trainers))

    @property
    def shares_metrics(self) -> bool:
        """Return whether tallies may leave. They never do with a limit on epsilon, which would not cover them."""
        return "metrics" in self.rules.shares and not self.no_metrics and self.policy.max_epsilon is None

    def make_rules(self, *, is_masked: bool) -> TaskPolicy:
        """Return the task's rules for one piece of work.

        A device shares only metrics and its loss in addition to updates. If the work `is_masked`, the operator sees
        only a sum over many devices, so there is no minimum of examples unless a policy's file sets one.
        """
        # `sums` is not needed here: `check_work` looks for it in the whole policy.
        shares = tuple(share for share in self.rules.shares if share in ("metrics", "loss"))
        least = 1 if is_masked and self.home is None else self.rules.min_group
        # Unless the policy says otherwise, the run's seed decides the order of a device's examples. A site's is secret.
        return self.rules.model_copy(update={"shares": shares, "min_group": least, "order": self.rules.order or "seed"})

    def explain_refusal(self, refusal: WorkRefused) -> str:
        """Return the message of a refusal, with the names of options if the owner has used those and no file."""
        if self.home is not None:
            return f"{refusal.code}: {refusal}"
        return re.sub(rf"\b({'|'.join(OPTIONS)})\b", lambda found: OPTIONS[found[0]], str(refusal))


def check_task(task: str) -> None:
    """Raise `UsageError` if this is not the name of a task."""
    if not isinstance(task, str) or not is_id(task):
        raise UsageError(f"the task is {task!r}: expected 1 to 64 of A-Z a-z 0-9 - _")


def terms_of_options(
    task: str,
    *,
    mask_keeper: str | None = None,
    max_epsilon: float | None = None,
    delta: float | None = None,
    codes: tuple[str, ...] = (),
    no_metrics: bool = False,
    takes_arrays: bool = False,
    test_recent: int | None = None,
    sources: str | None = None,
) -> Terms:
    """Return the terms that allow everything that these options do not forbid.

    `mask_keeper` is the public key of the keeper for whom updates must be masked. `max_epsilon` and `delta` are the
    privacy budget. `codes` are the hashes that `--allow-code` permits, as strategies and as trainers. `sources` is a
    policy's `person_column`.

    Raises:
        UsageError: an option is invalid.
    """
    check_task(task)
    if max_epsilon is None and delta is not None:
        raise UsageError("--delta is given without a limit: expected --max-epsilon, too")
    if max_epsilon is not None and not 0 < max_epsilon < math.inf:
        raise UsageError(f"--max-epsilon is {max_epsilon:g}: expected a number above 0, such as 8")
    if delta is not None and not 0 < delta < 1:
        raise UsageError(f"--delta is {delta:g}: expected a number above 0 and below 1, such as 1e-5")
    if test_recent is not None and test_recent < MIN_GROUP:
        raise UsageError(f"--test-recent is {test_recent}: expected at least {MIN_GROUP} examples")
    if sources is not None and not (isinstance(sources, str) and sources.strip()):
        raise UsageError(f"--sources is {sources!r}: expected the name of a column, or {NO_SOURCES}")
    try:
        # The minimums and the daily limit are set so that they never refuse a round.
        rules = TaskPolicy(
            strategies=codes,
            trainers=codes,
            min_examples=1,
            min_steps=1,
            mask_keeper=mask_keeper,
            rounds_per_day=sys.maxsize,
            shares=("metrics", "loss", "sums"),
            min_group=MIN_GROUP,
            test_recent=test_recent,
            read=SiteData(person_column=sources),
        )
    except ValidationError as error:
        raise UsageError(f"--mask-keeper is {mask_keeper!r}: expected the keeper's whole public key") from error
    policy = SitePolicy(max_epsilon=max_epsilon, delta=delta or DEFAULT_DELTA, tasks={task: rules})
    return Terms(task, policy, no_metrics=no_metrics, takes_arrays=takes_arrays)
