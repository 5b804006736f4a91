"""Sentences that tell a site's owner what the operator can learn under a policy.

They appear as comments in a new policy's file, and in the output of `site new` and `site check`.
"""

import math
from collections.abc import Iterable
from typing import Final

from edgetrain.contracts import Invitation, SitePolicy, TaskPolicy, TaskSpec
from edgetrain.inputs.declarations import find_settings

NO_BUDGET: Final = (
    "This site trains without noise, so the operator can reconstruct rows of your data from the models, "
    "also with masks. "
    "A privacy budget prevents that (max_example_epsilon; `edgetrain site new --epsilon 8` writes such a policy)"
)
SUMS: Final = (
    'With "sums" in shares, trees or a linear layer get exact sums about groups that the operator chooses. '
    "They can show single rows, "
    "also with masks: min_group holds only for an update as a whole, and min_steps does not apply"
)
ROUND_SIZES: Final = (10, 12, 15, 20, 25, 30, 40, 50, 60, 80, 100)
NO_KEEPER: Final = "There is no mask keeper, so the operator can read this site's own updates"
#: Whether the keeper is in the operator's account; None if the invitation does not say.
KEEPERS: Final = {
    True: (
        "The mask keeper is the operator's own, so the operator can remove the masks and read this site's own updates"
    ),
    False: (
        "By its invitation, the mask keeper is not the operator's own. "
        "Ask the keeper's owner whether mask_keeper is its key"
    ),
    None: (
        "It is unknown whether the mask keeper is the operator's own. "
        "If it is, the operator can read this site's own updates"
    ),
}


def name_example(spec: TaskSpec | None) -> str | None:
    """Return the noun for what a budget protects in a task of logs or sound.

    It is None if the budget protects a row or a file, or if the task is unknown.
    """
    settings = None if spec is None else find_settings(spec)
    return None if settings is None else settings.name_protected()


def budget_words(epsilon: float | None, specs: Iterable[TaskSpec | None], *, counts_people: bool = False) -> str:
    """Say what follows from this `max_example_epsilon` for the tasks with these specs."""
    if epsilon is None:
        return NO_BUDGET
    nouns = [*dict.fromkeys(map(name_example, specs))]
    protected = " or ".join(f"{noun or 'row'}s" for noun in nouns)
    unit = " or ".join(noun or "example" for noun in nouns)
    if counts_people:
        protected = "people"
        unit = "person"
    return (
        f"This site trains only with noise (DP-SGD), which protects single {protected} also against the operator. "
        f"All runs together may spend epsilon {epsilon:g} for each {unit}"
    )


def describe_uncovered(policy: SitePolicy, shares: Iterable[str]) -> str | None:
    """Say which of these shares leave outside the policy's privacy budget; None if none do, or if it has no budget."""
    # With a budget, a learner's sums are refused, so they never leave. Noisy metrics are charged to
    # `max_example_epsilon`, but not to `max_epsilon`.
    uncovered = [share for share in shares if share != "sums" and (share != "noisy_metrics" or policy.max_epsilon)]
    if uncovered and (policy.max_epsilon or policy.max_example_epsilon):
        return f"The privacy budget does not cover what shares allows: {', '.join(uncovered)}"
    return None


def round_size(examples: float) -> int:
    """Return the next of ten round numbers in each power of ten, for `declared_examples`: 100, 120, 150, 200, ..."""
    # The unit of the second digit, such as 10 for 345. `ROUND_SIZES` are multiples of it.
    unit = 10 ** max(len(str(math.ceil(examples))) - 2, 0)
    return int(next(step * unit for step in ROUND_SIZES if step * unit >= examples))


def exact_count_words(suggested: int | None) -> str:
    """Say what a budget without `declared_examples` reveals, and the remedy."""
    return (
        "The budget does not cover the exact number of training examples, "
        "which shows when a row is added, and can show a value of one row: "
        f"set declared_examples{' to about their number' if suggested is None else f' = {suggested}'} for this task"
    )


def keeper_words(keeper: str | None, invitation: Invitation | None) -> str:
    """Say who can remove the masks for this `mask_keeper`."""
    if keeper is None:
        return NO_KEEPER
    # An invitation says something only about the keeper whose key it has.
    return KEEPERS[invitation.keeper_is_operators if invitation and invitation.mask_keeper == keeper else None]


def policy_words(
    policy: SitePolicy, rules: TaskPolicy, spec: TaskSpec | None, invitation: Invitation | None
) -> list[str]:
    """Return the sentences about a task's budget and its mask keeper.

    `max_epsilon` counts as a budget too, so there is no warning about a missing one. Peers take the keeper's place.
    """
    has_other = policy.max_example_epsilon is None and policy.max_epsilon is not None
    counts_people = rules.read.person_column is not None
    budget = [] if has_other else [budget_words(policy.max_example_epsilon, [spec], counts_people=counts_people)]
    if "sums" in rules.shares and not (policy.max_epsilon or policy.max_example_epsilon):
        budget.append(SUMS)
    return budget if policy.peers else [*budget, keeper_words(rules.mask_keeper, invitation)]
