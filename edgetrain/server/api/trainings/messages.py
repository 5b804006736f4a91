"""The API's responses about central trainings.

A *central training* is one SageMaker job on the data of all clients together. `list_trainings.py` fills these models.
Their docstrings and descriptions are part of the API's reference.
"""

from typing import Any

from pydantic import Field

from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.base import optional
from edgetrain.contracts.executions import TrainingStatus
from edgetrain.contracts.verdicts import Verdict
from edgetrain.server.api.runs.messages import RunResult


class TrainingEntry(Contract):
    """A central training."""

    training_id: Identifier
    task: Identifier
    number: int = Field(ge=1, description="Its number among the task's trainings, in the order of their start.")
    status: TrainingStatus = Field(
        description="`ABORTED`: it was stopped. `UNFINISHED`: it has no outcome, and AWS no longer knows its execution."
    )
    started_at: str = Field(description="UTC, ISO 8601.")
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")
    # `version` and `why` are null until the training has an outcome.
    version: int | None = Field(description="The published version.")
    why: str | None = Field(description="Why it was promoted, was rejected or has failed.")
    input: dict[str, Any] = Field(description="The input with its defaults.")
    result: RunResult | None = Field(description="The main metric on the test set.")
    # The main metric of the version that was live at the time, for comparison with `result`.
    live_value: float | None = Field(description="That of the version which was live, on the same examples.")
    verdict: Verdict | None = Field(description="How good it is.")
    # It is filled only if the request asks for a single training, with the query parameter `id`.
    history: tuple[dict[str, float], ...] = Field(description="The metrics of each epoch. Empty without `id`.")


class TrainingList(Contract):
    """Some central trainings, newest first. `next` is for the following page; null: this is the last page."""

    trainings: tuple[TrainingEntry, ...]
    # The client sends this value with its request for the following page.
    next: Identifier | None
