"""A published version in a list."""

from typing import Any

from pydantic import Field

from edgetrain.contracts import PrivacyCondition
from edgetrain.contracts.base import Contract, Document, Sha256, optional
from edgetrain.contracts.listed.results import Epsilon, ShownMetric
from edgetrain.contracts.metrics import ABOUT_MEANS
from edgetrain.contracts.verdicts import Comparison, Verdict


class VersionFile(Contract):
    """A file of a published version."""

    name: str
    sha256: Sha256
    size: int = Field(ge=0)


class Version(Document):
    """A published version."""

    version: int = Field(ge=1)
    created_at: str
    files: tuple[VersionFile, ...]
    metrics: dict[str, float]
    client_means: tuple[str, ...] = Field(default=(), description=ABOUT_MEANS)
    # How the version was made, as the JSON of its manifest's `Lineage`.
    lineage: dict[str, Any]
    privacy: tuple[PrivacyCondition, ...] = Field(
        default=(), description="For a version of a private run: what its epsilon has to cover, and whether it does."
    )
    shown: ShownMetric | None = Field(default=None, description="The metric to show; null if it has none.")
    # The privacy guarantee, if the version comes from a private run.
    epsilon: Epsilon | None = None
    audience: str | None = Field(
        default=None,
        description=(
            "For a version from sites or from a private run: who can query it once it is promoted, "
            "and with which epsilon."
        ),
    )
    verdict: Verdict | None = Field(default=None, description="How good the model is.")
    comparison: Comparison | None = optional("For the API's `beside`: with that version, by their published metrics.")
