"""The results that a new version has to reach before it goes live (docs/adr/0086-one-tick-one-signal.md).

Comparing each version only with the live one would let a series of small losses add up. So a version that passes the
gate gets a *yardstick*: the results that it and earlier versions have reached, and the data that they learned from.

The *gate* decides whether a new version replaces the live one. This file has only the records.
`models/evaluation/yardsticks.py` makes and raises yardsticks, and `server/comparison/trust.py` compares a new version
with them.
"""

from pydantic import Field

from edgetrain.contracts.base import Contract, optional


class FoundExamples(Contract):
    """A class's test examples or objects, and how many of them a version has found."""

    # For a classifier, these count the class's test examples and those that it classified correctly. For a detector,
    # they count the class's objects and those that it detected.
    examples: int = Field(ge=1)
    right: int = Field(ge=0)
    worth: float = Field(
        default=1,
        gt=0,
        exclude_if=lambda worth: worth == 1,
        description="How many independent examples one of them is worth. Below 1 if they share sources.",
    )

    @property
    def recall(self) -> float:
        """Return the share that was found."""
        return self.right / self.examples

    @property
    def independent_finds(self) -> float:
        """Return how many independent examples those that were found are worth."""
        return self.right * self.worth


class TrainingData(Contract):
    """What a version has learned from: an import, or a round with devices or sites. What is unknown or private is 0."""

    clients: int = 0
    # The least and the most training examples of a round. For an import, both are its total.
    min_examples: int = Field(default=0, description="Rounds differ if their clients are sampled.")
    max_examples: int = 0
    classes: tuple[str, ...] = Field(default=(), description="Those with training examples. Only imports count them.")


class Yardstick(Contract):
    """The results and the training data of a version, or the best that a series of versions has reliably had."""

    # The metrics by name. `independent_examples` and `deviation`, a standard deviation, give how far they may be off by
    # chance.
    metrics: dict[str, float] = Field(default={})
    test_examples: int = Field(default=0, description="0 if it is unknown.")
    effective_examples: float | None = optional("How many independent ones these are worth, if they have sources.")
    deviation: float = Field(default=0, description="Of the noise that sites have added to `metrics`.")
    # By the name of the class.
    classes: dict[str, FoundExamples] = Field(default={})
    training: TrainingData = Field(default_factory=TrainingData)

    @property
    def independent_examples(self) -> float:
        """Return the size of the test set as far as chance is concerned; 0 if it is unknown."""
        return self.effective_examples or self.test_examples


class ReleaseTerms(Contract):
    """The earlier results with which the gate compares a new version. Those on today's examples are not here."""

    # None if the task has no live version yet.
    live_version: int | None = None
    live: Yardstick | None = optional("What the live version was published with.")
    earlier: Yardstick | None = optional("Of all versions since a person last chose the live one.")
    has_stages: bool = Field(default=False, description="Whether it goes live only after a roll-out in stages.")
