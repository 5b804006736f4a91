"""What a private run publishes about its model besides metrics (docs/adr/0025-private-runs.md#scores-and-calibration).

All of it follows from one *score histogram* of the test examples (`models/runtime/metrics/score_histograms.py`). A
version keeps it in the *lineage* of its manifest, a free dictionary of facts about its origin.
"""

from collections.abc import Mapping
from typing import Any, Final, Literal, Self

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier, optional

#: The entry of a version's lineage that has its `PrivateResults`.
PRIVATE_RESULTS: Final = "private_results"


class ProbabilityGroup(Contract):
    """Test examples that got similar probabilities, and how often the predicted event has happened among them."""

    probability: float = Field(description="The mean of their probabilities.")
    share: float = Field(description="The share of them with the event.")
    interval: tuple[float, float] = Field(description="That of `share`, with 95 % confidence. It includes any noise.")
    is_off: bool = Field(description="True if the two differ enough to matter, and by more than chance and noise do.")


class Calibration(Contract):
    """Whether a private classifier's probabilities are true."""

    finding: Literal["true", "off", "unknown"] = Field(
        description="`unknown` if the test examples are too few to show either."
    )
    label: str | None = optional("The class whose probability is checked. Missing for that of the most likely class.")
    groups: tuple[ProbabilityGroup, ...] = Field(
        description="By rising probability. A group is left out if it is small, or hidden by the noise."
    )


class PrivateResults(Contract):
    """A private model's calibration, and the limits of its score."""

    calibration: Calibration | None = None
    max_error: float | None = optional("The score leaves out larger errors, which the noise hides.")
    by_clients: bool = Field(default=False, description="True if each client has the weight of one example.")
    earlier_sites: tuple[Identifier, ...] = Field(
        default=(), description="Sites whose release sends no score histogram, so that there is no sum of them."
    )

    def to_lineage(self) -> dict[str, Any]:
        """Return the entry that stores these results in a version's lineage."""
        return {PRIVATE_RESULTS: self.model_dump(mode="json", exclude_defaults=True)}

    @classmethod
    def from_lineage(cls, lineage: Mapping[str, Any]) -> Self | None:
        """Return the results in a lineage, if it has any."""
        return cls.model_validate(lineage[PRIVATE_RESULTS]) if PRIVATE_RESULTS in lineage else None
