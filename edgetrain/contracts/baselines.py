"""The baselines of a simulation, which show what federating is worth (docs/python.md#what-federating-is-worth).

The run's model is compared with one trained on all data in one place (`pooled`), with each client training `alone`, and
on clients that took no part (`new_client`). No stored record has these figures.

Each `Baseline` is a *row* of that comparison. Its `metrics` are those of the other way to train, and its `federated`
those of the run's model on the same examples. The row `Baselines.federated` is the run itself. The *score* is the
task's main metric. *Folds* are groups of clients, each of which is left out of one training in turn.
"""

from typing import Final, Literal

from pydantic import Field

from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.personal_choice import Choice

Outcome = Literal["better", "worse", "similar", "unclear"]


class Baseline(Document):
    """Another way to train, and the run's model, on the same test examples."""

    reason: str | None = Field(default=None, description="Why it was not measured. It then has no figures.")
    metrics: dict[str, float] = Field(default_factory=dict)
    federated: dict[str, float] = Field(default_factory=dict, description="The run's metrics on the same examples.")
    examples: int = 0
    clients: tuple[str, ...] = Field(default=(), description="Their owners; empty for the run's whole test set.")
    margin: float | None = Field(default=None, description="Half the 95 % interval of the difference in the score.")
    outcome: Outcome | None = Field(
        default=None, description="Compared with the run. `unclear`: chance can explain the difference."
    )
    # This applies to the row `new_client`. It means that having less training data explains the worse result, rather
    # than a difference between the clients.
    is_due_to_size: bool = Field(
        default=False,
        description="True if a model without some clients is worse for the others too, by at least half as much.",
    )
    gaining: int | None = Field(
        default=None, description="Clients that do better with the run's model than with this row's."
    )
    losing: int | None = Field(default=None, description="Clients that do better with this row's model, such as alone.")
    for_others: float | None = Field(
        default=None,
        description="With folds of clients: the score of the clients' own models on each other's test examples.",
    )


class PersonalBaseline(Baseline):
    """The personal models of a run with `personal`.

    Each test example is answered by the model that its client would choose without it.
    """

    choices: dict[Choice, int] = Field(
        default_factory=dict, description="How many of these clients keep each kind of model."
    )
    against_alone: Outcome | None = Field(default=None, description="Compared with the row `alone`.")


# The placeholder for a row that was not measured.
INTERRUPTED: Final = Baseline(reason="interrupted")


class Advice(Document):
    """A simulation that is worth trying next."""

    text: str
    options: dict[str, str | bool | int | float | None] = Field(
        description="The options to change. Null: leave it out."
    )
    command: str


class Baselines(Document):
    """A simulated run next to all data in one place, each client alone, and clients that took no part."""

    metric: str = Field(description="The task's score, from which the conclusion follows.")
    clients: int = Field(description="All clients that have training examples.")
    is_personal: bool = Field(description="Whether the run's figures are those of a strategy's personal models.")
    pooled: Baseline
    federated: Baseline
    alone: Baseline
    new_client: Baseline
    personal: PersonalBaseline | None = optional("In a run with `personal`.")
    conclusion: str = ""
    advice: tuple[Advice, ...] = ()
    caveats: tuple[str, ...] = ()

    def __str__(self) -> str:
        rows = {"pooled": self.pooled, "alone": self.alone, "new_client": self.new_client, "personal": self.personal}
        lines = [
            f"{name}: {self.metric} {row.metrics[self.metric]:.5g}, federated {row.federated[self.metric]:.5g}"
            for name, row in rows.items()
            if row is not None and self.metric in row.metrics.keys() & row.federated.keys()
        ]
        return "\n".join([*lines, self.conclusion])

    def __repr__(self) -> str:
        return f"<Baselines: {self}>"
