"""A run in a list."""

from typing import Any, Self

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Document, Identifier, optional
from edgetrain.contracts.executions import Status
from edgetrain.contracts.listed.fields import same_as
from edgetrain.contracts.records import RunPromotion, RunRow


class BriefRun(Document):
    """What a run's row in the state table tells, so that a list of all runs needs no request for each.

    The API's `RunEntry` and the commands' `RunSummary` each add an `error`: its message, or the name of its class.
    """

    run_id: Identifier
    task: Identifier
    status: Status
    rounds_done: int = Field(ge=0, le=limits.MAX_ROUNDS)
    rounds: int = Field(ge=0, description="Requested number of rounds; 0 if it only measures a version.")
    started_at: str = Field(description="UTC, ISO 8601.")
    created_at: str = same_as("started_at")
    model_version: int | None = Field(description="The published version.")
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")
    promotion: RunPromotion | None = optional("With `promote`: whether the version was promoted, and why.")

    @classmethod
    def of(cls, row: RunRow, status: Status, **more: Any) -> Self:
        """Describe a run by its row and its true status, which the row may not show. `more` are a subclass's fields."""
        return cls(
            run_id=row.run_id,
            task=row.task,
            status=status,
            rounds_done=row.rounds_done,
            rounds=row.rounds,
            started_at=row.created_at,
            model_version=row.model_version,
            deleted_at=row.deleted_at,
            promotion=row.promotion,
            **more,
        )
