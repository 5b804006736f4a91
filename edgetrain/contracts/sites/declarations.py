"""The requirements that a site declares to the operator, so that a run can meet them from its start.

They follow from the site's policy and from earlier requests, never from its data.

The *policy* is the file in which a site's owner states what the site allows. `clients/site/declaring.py` derives the
declaration from it and from the privacy budget that is spent, and sends it when it changes. The operator keeps it in
the site's row of the state table. A declaration only informs: the site itself still checks all work against its policy.

The policy can have two budgets. `max_example_epsilon` protects single examples by DP-SGD, and `max_epsilon` protects
the whole site. Masks of secure aggregation are either for a *mask keeper*, or against *peers*: other sites whose public
keys the owner has *pinned*, by writing them into the policy.

A field with `optional` or `exclude_if` is left out of the JSON while it has its default.
"""

from collections import Counter
from typing import Annotated, Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, optional
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_NOISE, MIN_EXAMPLE_NOISE, ExamplePrivacy
from edgetrain.contracts.privacy.peers import PeerKey

ChargedSteps = tuple[tuple[ExamplePrivacy, Annotated[int, Field(ge=0, le=2**53)]], ...]


class Spending(Contract):
    """What a site has charged to its two budgets. It only grows, unless the owner confirms other figures."""

    example_steps: ChargedSteps = Field(default=(), description="The steps charged to `max_example_epsilon`.")
    cost: float = Field(default=0, ge=0, le=2**53, description="What is charged to `max_epsilon`.")
    confirmations: int = Field(default=0, ge=0, description="How often the owner has confirmed what was spent.")

    def lacks(self, earlier: "Spending") -> bool:
        """Return whether this has forgotten some of what was spent earlier."""
        if self.confirmations != earlier.confirmations:
            return self.confirmations < earlier.confirmations
        return self.cost < earlier.cost or not Counter(dict(self.example_steps)) >= Counter(dict(earlier.example_steps))

    def join(self, other: "Spending") -> "Spending":
        """Return the least spending that has all of both."""
        return Spending(
            example_steps=tuple((Counter(dict(self.example_steps)) | Counter(dict(other.example_steps))).items()),
            cost=max(self.cost, other.cost),
            confirmations=max(self.confirmations, other.confirmations),
        )


class DeclaredBudget(Contract):
    """A site's `max_example_epsilon`, and what it has charged to it."""

    epsilon: float = Field(gt=0)
    delta: float = Field(gt=0, lt=1)
    # Each entry is (the settings of a step of DP-SGD, the number of such steps). Epsilons do not simply add up, so the
    # operator needs the steps to compute what a further run would cost.
    spent: ChargedSteps = Field(default=(), description="Each kind of step that was charged, and their number.")


class DeclaredTask(Contract):
    """A site's requirements for the runs of one task."""

    needs_keeper: bool = Field(default=False, description="Whether updates leave only with masks for the mask keeper.")
    min_sites: int | None = optional("The fewest sites in a masked sum, if that is more than two.", ge=1)
    min_steps: int | None = optional("The fewest training steps of an update, if the site declares them.", ge=1)
    metrics_noise: float | None = optional(
        "If it shares only metrics with noise: the standard deviation of the noise in each count.",
        ge=MIN_EXAMPLE_NOISE,
        le=MAX_EXAMPLE_NOISE,
    )


class SiteDeclaration(Contract):
    """A site's requirements for runs: masks, peers and privacy budget."""

    tasks: Annotated[dict[Identifier, DeclaredTask], Field(max_length=limits.MAX_SITE_TASKS)]
    budget: DeclaredBudget | None = optional("With it, the site trains only by DP-SGD.")
    has_site_budget: bool = Field(
        default=False, exclude_if=lambda has: not has, description="Whether its policy has `max_epsilon`."
    )
    site_cost: float | None = optional("What it has charged to `max_epsilon`.", ge=0, le=2**53)
    confirmations: int | None = optional("How often its owner has confirmed what was spent.", ge=1)
    key: PeerKey | None = optional("Its public key, if it has peers.")
    peers: dict[Identifier, PeerKey] = Field(
        default={},
        max_length=limits.MAX_SITES,
        exclude_if=lambda peers: not peers,
        description=(
            "The other sites with which it masks, and without which it does no work; and the keys that it has pinned."
        ),
    )

    def complete_spending(self, earlier: Spending) -> Spending:
        """Return the declared spending. For a budget that the policy does not have now, it is the `earlier` one."""
        has_budget = self.budget is not None or self.has_site_budget
        return Spending(
            example_steps=earlier.example_steps if self.budget is None else self.budget.spent,
            cost=(self.site_cost or 0) if self.has_site_budget else earlier.cost,
            confirmations=(self.confirmations or 0) if has_budget else earlier.confirmations,
        )

    def has_forgotten(self, earlier: Spending) -> bool:
        """Return whether the site's budgets lack some of what it has declared earlier."""
        return self.complete_spending(earlier).lacks(earlier)

    @property
    def masks(self) -> Literal["peers", "keeper", "optional"]:
        """Return the kind of masks that the site requires in some task, or "optional" if no task requires any."""
        if self.peers:
            return "peers"
        return "keeper" if any(task.needs_keeper for task in self.tasks.values()) else "optional"
