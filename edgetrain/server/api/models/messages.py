"""The API's requests and responses about which versions endpoints and devices run.

The handlers in this folder read and return these models, and `routes.py` declares them. Their docstrings and
descriptions are published in docs/openapi.json.

A *promotion* makes a version the *live* one, which the task's endpoint serves. A *roll-out* brings a version to a share
of the devices, and a *rollback* undoes one. A *comparison* measures two versions on the same examples, by runs that the
caller starts one after the other (`compare_versions.py`). A *constant box* is the baseline for detectors: a model that
gives the same box for every image.
"""

from typing import Annotated, Any, Literal, Self

from pydantic import Field, model_validator

from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.assessment import TestedBy
from edgetrain.contracts.base import optional
from edgetrain.contracts.devices import RolloutDocument, StagePlan
from edgetrain.contracts.listed.results import RunResult
from edgetrain.contracts.seen import SEEN, SeenLive, SeenRollout
from edgetrain.contracts.verdicts import Comparison

#: `strict` refuses values such as "3" and true, which pydantic would otherwise convert.
VersionNumber = Annotated[int, Field(ge=1, lt=10**9, strict=True)]


class ServedVersion(Contract):
    """A task's endpoint."""

    version: int | None = Field(description="The version that it serves; null if it waits for one.")
    is_changing: bool = Field(description="Always false: a promotion no longer replaces containers.")
    is_deployed: bool = Field(description="False in a deployment without endpoints: nothing answers with the version.")


class VersionSummary(Contract):
    """A version in brief."""

    version: int = Field(ge=1)
    created_at: str = Field(description="UTC, ISO 8601.")
    result: RunResult | None = Field(description="Its main metric; null if it was not measured.")
    warning: str | None = Field(description="Set if the version is poor.")


class ModelEntry(Contract):
    """A task that has published versions."""

    task: Identifier
    versions: int = Field(ge=1, description="Their number.")
    newest: int = Field(ge=1)
    is_detector: bool = Field(description="True if the newest version finds objects in images.")
    # What the task's endpoint serves, and the task's roll-out to devices, which is None if it has had none.
    endpoint: ServedVersion | None
    rollout: RolloutDocument | None
    rolled_back: int | None = optional(
        "If the last roll-out was a rollback: the version that it took from the devices."
    )
    summaries: tuple[VersionSummary, ...] = Field(default=(), description="Of the newest version and the live one.")


class ModelList(Contract):
    """All tasks that have published versions, by name."""

    models: tuple[ModelEntry, ...]
    can_roll_out: bool = Field(description="False if the deployment does not let the API sign roll-outs.")


class ComparisonRequest(Contract):
    """Two versions of a task."""

    version: VersionNumber = Field(description="Both are measured where the run of this version would compare it.")
    beside: VersionNumber = Field(description="The other version, usually the live one.")

    @model_validator(mode="after")
    def _refuse_same(self) -> Self:
        if self.version == self.beside:
            raise ValueError("expected two different versions")
        return self


class ComparisonStep(Contract):
    """The state of a comparison. It has ended if `run` is null."""

    comparison: Comparison = Field(description="By the versions' published metrics, until `is_same_data` is true.")
    place: TestedBy | None = Field(default=None, description="Where `run` measures.")
    run: dict[str, Any] | None = Field(default=None, description="The input of the run that has to succeed first.")
    obstacle: str | None = Field(default=None, description="Why they cannot be measured on the same examples.")


class PromotionRequest(Contract):
    """The version that a task's endpoint should serve."""

    version: VersionNumber
    force: bool = Field(
        default=False,
        strict=True,
        description="Also deploy a version that is worse than the live one, or than a constant box.",
    )
    seen: SeenLive | None = optional(SEEN)


class PromotionEntry(Contract):
    """A promotion. If it fails, the endpoint keeps its previous version."""

    id: Identifier
    task: Identifier
    version: int = Field(ge=1)
    status: Literal["RUNNING", "SUCCEEDED", "FAILED"]
    # Why it has failed. It is None unless the status is FAILED.
    error: str | None
    warning: str | None = optional("Set if the version is poor, worse than the live one, or has another interface.")


class RolloutRequest(Contract):
    """The version that devices should run."""

    version: VersionNumber
    percent: int = Field(default=100, ge=1, le=100, strict=True, description="Share of the devices.")
    stages: StagePlan | None = Field(default=None, description="In place of `percent`: it then advances by itself.")
    at_least_one: bool = Field(
        default=False, strict=True, description="Not needed: every share has at least one device."
    )
    force: bool = Field(
        default=False,
        strict=True,
        description="Also roll out a version that is worse than the one on the devices, or than a constant box.",
    )
    seen: SeenRollout | None = optional(SEEN)

    @model_validator(mode="after")
    def _refuse_both(self) -> Self:
        # `percent` has a default, so only `model_fields_set` shows whether the caller has sent it.
        if self.stages is not None and "percent" in self.model_fields_set:
            raise ValueError("expected either percent or stages")
        return self


class RollbackRequest(Contract):
    """The roll-out to undo."""

    sequence: int = Field(
        ge=1, strict=True, description="Its `sequence`, so that a later one is not undone by mistake."
    )
