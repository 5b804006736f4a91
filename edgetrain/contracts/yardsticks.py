"""What a schedule expects of a new version before it lets it go live (docs/adr/0086-one-tick-one-signal.md).

Comparing each version only with the live one would let a series of small losses add up. So a schedule also keeps a
*yardstick*: the results that earlier versions have reached, and the data from which they have learned.
"""

from pydantic import Field

from edgetrain.contracts.base import Contract, optional


class FoundExamples(Contract):
    """A class's test examples or objects, and how many of them a version has found."""

    examples: int = Field(ge=1)
    right: int = Field(ge=0)

    @property
    def recall(self) -> float:
        """Return the share that was found."""
        return self.right / self.examples


class TrainingData(Contract):
    """What a version has learned from: an import, or a round with devices or sites. What is unknown or private is 0."""

    clients: int = 0
    min_examples: int = Field(default=0, description="Rounds differ if their clients are sampled.")
    max_examples: int = 0
    classes: tuple[str, ...] = Field(default=(), description="Those with training examples. Only imports count them.")


class Yardstick(Contract):
    """The results and the training data of a version, or the best that a series of versions has reliably had."""

    metrics: dict[str, float] = Field(default={})
    test_examples: int = Field(default=0, description="0 if it is unknown.")
    deviation: float = Field(default=0, description="Of the noise that sites have added to `metrics`.")
    classes: dict[str, FoundExamples] = Field(default={})
    training: TrainingData = Field(default_factory=TrainingData)


class ReleaseTerms(Contract):
    """What a schedule's version is judged by, apart from the live version's results on the same examples."""

    live_version: int | None = None
    live: Yardstick | None = optional("What the live version was published with.")
    earlier: Yardstick | None = optional("Of all versions since a person last chose the live one.")
    has_stages: bool = Field(default=False, description="Whether it goes live only after a roll-out in stages.")
