"""The JSON documents of `edgetrain privacy`."""

from pydantic import Field

from edgetrain.sdk.documents import Document
from edgetrain.sdk.run_documents import PrivacyPlan


class PrivateRun(Document):
    """The privacy loss of one run."""

    run_id: str
    rounds: int = Field(description="Number of rounds that are counted.")
    noise_multiplier: float = Field(
        description="Noise multiplier of the calculation: half of the run's if clients added the noise."
    )
    sampling_probability: float = Field(description="Probability with which each client was selected for a round.")
    epsilon: float = Field(description="Epsilon of this run.")


class PrivacyDocument(Document):
    """`edgetrain privacy show --json`, `edgetrain privacy budget --json`: the privacy loss of a task's data in all private runs."""

    task: str
    budget: float | None = Field(description="Maximum epsilon of all runs together; null if there is no budget.")
    delta: float
    epsilon: float = Field(description="Epsilon of all runs together.")
    runs: tuple[PrivateRun, ...]


#: Name of the schema's file -> the document.
PRIVACY_DOCUMENTS: dict[str, type[Document]] = {"privacy": PrivacyDocument, "privacy_plan": PrivacyPlan}
