"""What a private run publishes about its model besides metrics (docs/adr/0025-private-runs.md#scores-and-calibration).

All of it follows from one *score histogram* of the test examples (`models/runtime/metrics/score_histograms.py`). A
version keeps it in the *lineage* of its manifest, which says how it was made.
"""

from typing import Any, Literal

from pydantic import Field, model_validator

from edgetrain.contracts.base import Contract, Identifier, optional
from edgetrain.migrations.records.manifests import read_private_results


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
    lacks_histogram: bool = Field(default=False, description="True if a site sends none, so that they have no sum.")
    sites_without_histogram: tuple[Identifier, ...] = Field(
        default=(), description="Those sites. A version's lineage leaves them out."
    )

    @model_validator(mode="before")
    @classmethod
    def _read(cls, stored: Any) -> Any:
        return read_private_results(stored)
