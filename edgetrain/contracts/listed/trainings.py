"""A central training in a list. That is one SageMaker job on the data of all clients together."""

from typing import Any, Final

from pydantic import Field

from edgetrain.contracts.base import Document, Identifier, optional
from edgetrain.contracts.executions import TrainingStatus
from edgetrain.contracts.listed.fields import same_as
from edgetrain.contracts.listed.results import RunResult
from edgetrain.contracts.verdicts import Verdict

ABOUT_TRAINING_STATUS: Final = (
    "`ABORTED`: it was stopped. `UNFINISHED`: it has no outcome, and AWS no longer knows its execution."
)


class TrainingEntry(Document):
    """A central training."""

    training_id: Identifier
    task: Identifier
    number: int = Field(ge=1, description="Its number among the task's trainings, in the order of their start.")
    status: TrainingStatus = Field(description=ABOUT_TRAINING_STATUS)
    started_at: str = Field(description="UTC, ISO 8601.")
    created_at: str = same_as("started_at")
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")
    # `version`, `why` and `error` are null until the training has an outcome.
    version: int | None = Field(description="The published version.")
    why: str | None = Field(description="Why it was promoted, was rejected or has failed.")
    error: str | None = Field(description="Class name of the error, if it has failed.")
    input: dict[str, Any] = Field(description="The input with its defaults.")
    result: RunResult | None = Field(description="The main metric on the test set.")
    # The main metric of the version that was live at the time, for comparison with `result`.
    live_value: float | None = Field(description="That of the version which was live, on the same examples.")
    verdict: Verdict | None = Field(description="How good it is.")
    history: tuple[dict[str, float], ...] = Field(
        description="The metrics of each epoch. Only for `GET /trainings?id=`."
    )
