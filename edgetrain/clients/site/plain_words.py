"""Sentences that tell a site's owner what the operator can learn under a policy.

They appear as comments in a new policy's file, and in the output of `site new` and `site check`.

A site's *policy* (`SitePolicy`) is the file in which its owner states what the site allows. `rules` is its part for one
task. `policy_file.py` and the modules in `sdk/sites/` print the sentences. Nothing here enforces a rule:
`clients/shared/rules.py` does, so the two have to agree. The settings that matter here:

- `max_example_epsilon` is a privacy budget that protects single examples, by DP-SGD. `max_epsilon` is one that protects
  the whole site.
- `shares` lists what may leave the site besides updates, such as `metrics`. The share `sums` allows a *learner*
  (boosted trees or a solved linear layer), whose updates are exact sums over the examples.
- `mask_keeper` is the public key of the party that can remove the masks of secure aggregation. `peers` are other sites,
  against which the site masks its updates without a keeper.
- `declared_examples` is a rough number of examples, which the site reports in place of the exact one.

The *invitation* is the operator's file with which the site joins.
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
    'With "sums" in shares, learners such as trees get exact sums about groups that the operator chooses. '
    "They can show single rows, "
    "also with masks: min_group holds only for an update as a whole, and min_steps does not apply"
)
POOLING: Final = (
    "With min_pooled_sites, a description of that many sites is exact: this site's small counts go into the masked "
    "sum, and Edgetrain hides the totals that are small. An operator that changes its software can read those totals"
)
#: The first two digits of the results of `round_size`. 100 continues into the next power of ten.
ROUND_SIZES: Final = (10, 12, 15, 20, 25, 30, 40, 50, 60, 80, 100)
NO_KEEPER: Final = "There is no mask keeper, so the operator can read this site's own updates"
#: The sentence about the mask keeper, by whether it is in the operator's account. The key None is for an invitation
#: that is missing, or does not show this.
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
    """Return the noun for what a budget protects: "window" in a task of logs, and "recording" in one of sound.

    It is None if the budget protects a row or a file, or if the task is unknown.
    """
    settings = None if spec is None else find_settings(spec)
    return None if settings is None else settings.name_protected()


def budget_words(epsilon: float | None, specs: Iterable[TaskSpec | None], *, counts_people: bool = False) -> str:
    """Say what follows from this `max_example_epsilon` for the tasks with these specs.

    With `counts_people`, the policy names a column that identifies persons, and the budget protects all rows of a
    person together.
    """
    if epsilon is None:
        return NO_BUDGET
    # Each different noun once, in the order of the tasks.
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
    """Say which of these shares the policy's privacy budget does not cover.

    Return None if it covers all of them, or if the policy has no budget.
    """
    # With a budget, a learner's sums are refused, so they never leave. Noisy metrics are charged to
    # `max_example_epsilon`, but not to `max_epsilon`.
    uncovered = [share for share in shares if share != "sums" and (share != "noisy_metrics" or policy.max_epsilon)]
    if uncovered and (policy.max_epsilon or policy.max_example_epsilon):
        return f"The privacy budget does not cover what shares allows: {', '.join(uncovered)}"
    return None


def round_size(examples: float) -> int:
    """Round a number of examples up, to suggest it as `declared_examples`.

    Each power of ten has ten results, such as 100, 120, 150, 200 and so on up to 800. So 345 becomes 400.
    """
    # The unit of the second digit, such as 10 for 345. `ROUND_SIZES` are multiples of it.
    unit = 10 ** max(len(str(math.ceil(examples))) - 2, 0)
    return int(next(step * unit for step in ROUND_SIZES if step * unit >= examples))


def exact_count_words(suggested: int | None) -> str:
    """Say what a budget without `declared_examples` reveals, and advise the `suggested` value if there is one."""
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

    A policy with only `max_epsilon` gets no sentence about its budget: it has one, so the warning `NO_BUDGET` would be
    wrong. A policy with peers gets none about the keeper, because the peers take its place.
    """
    has_other = policy.max_example_epsilon is None and policy.max_epsilon is not None
    counts_people = rules.read.named_persons is not None
    budget = [] if has_other else [budget_words(policy.max_example_epsilon, [spec], counts_people=counts_people)]
    if "sums" in rules.shares and not (policy.max_epsilon or policy.max_example_epsilon):
        budget.append(SUMS)
    if "statistics" in rules.shares and policy.count_pooled_sites(rules) is not None:
        budget.append(POOLING)
    return budget if policy.peers else [*budget, keeper_words(rules.mask_keeper, invitation)]
