"""The JSON documents of `edgetrain privacy`.

A private round draws its clients at random, which hides each of them better. `epsilon` holds against observers who do
not know the draw, such as users of the model. `cohort_epsilon` holds against those who do, such as readers of the run's
report, and is never smaller (docs/privacy.md).
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Document, optional
from edgetrain.contracts.estimates import PrivacyPlan


class PrivateRun(Document):
    """The privacy loss of one run."""

    run_id: str
    rounds: int = Field(description="Number of rounds that are counted.")
    # If clients add the noise, the sensitivity is twice the clip norm, so the same noise counts half.
    noise_multiplier: float = Field(
        description="Noise multiplier of the calculation: half of the run's if clients added the noise."
    )
    sampling_probability: float = Field(description="Probability with which each client was selected for a round.")
    epsilon: float = Field(description="Epsilon of this run.")
    cohort_epsilon: float = Field(description="Its epsilon for those who know who was drawn.")
    reserved_rounds: int = Field(
        description="Further rounds for which the budget keeps room while the run is in progress."
    )
    is_earlier: bool = Field(
        description=(
            "True if the run has not recorded its clients. It has published more than its epsilon covers (SECURITY.md)."
        )
    )


class PrivateStatistics(Document):
    """The privacy loss of a generated task's means and deviations."""

    release: str = Field(description="Id of their computation, as in the task's file.")
    noise_multiplier: float
    epsilon: float


class PlainUse(Document):
    """A use of the data without privacy."""

    kind: Literal["task", "run", "training", "evaluation", "comparison"] = Field(
        description=(
            "A task's program with values from the data, a federated run, a central training, "
            "an evaluation on clients' examples, or `edgetrain compare` of the private run `id`."
        )
    )
    id: str


class PrivacyDocument(Document):
    """`edgetrain privacy show --json`, `edgetrain privacy budget --json`:
    the privacy loss of a task's data in all private runs.
    """

    task: str
    budget: float | None = Field(description="Maximum epsilon of all runs together; null if there is no budget.")
    delta: float
    epsilon: float = Field(
        description="Epsilon of all runs and statistics together. It does not cover the uses `without_privacy`."
    )
    cohort_epsilon: float = Field(description="The same for those who know who was drawn.")
    reserved_epsilon: float = Field(description="Epsilon when the runs in progress have had all their rounds.")
    # A restore from a backup loses the records of later runs, but their privacy is still spent. This amount is included
    # in the three epsilons above.
    lost_epsilon: float | None = optional("The part of these three that was entered for runs that a restore has lost.")
    proposed_lost_epsilon: float | None = optional(
        "Only while private runs wait after a restore: the best known `lost_epsilon`, which somebody has to confirm."
    )
    confirmed_at: str | None = optional("When somebody last confirmed `lost_epsilon`.")
    runs: tuple[PrivateRun, ...]
    statistics: tuple[PrivateStatistics, ...]
    without_privacy: tuple[PlainUse, ...]


#: Name of the schema's file -> the document.
PRIVACY_DOCUMENTS: dict[str, type[Document]] = {"privacy": PrivacyDocument, "privacy_plan": PrivacyPlan}
