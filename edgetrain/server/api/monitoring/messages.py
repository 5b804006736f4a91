"""The API's requests and responses about monitoring and schedules.

`routes.py` in this folder assigns them to their routes. The classes' docstrings and descriptions are published in the
OpenAPI document.

A *schedule* retrains or measures a task at intervals, without an operator, and each such time is an *attempt*. A
`ScheduleEntry` is a schedule as users see it. An `Attention` is something that an operator should look at, such as
drift in a model's input. A `StagePlan` has the growing percentages of the devices that get a new version.
"""

from typing import Any

from pydantic import Field

from edgetrain.contracts import Contract
from edgetrain.contracts.base import optional
from edgetrain.contracts.devices import StagePlan
from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import ScheduleEntry, ScheduleName
from edgetrain.contracts.seen import SEEN, SeenSchedule


class MonitoringOverview(Contract):
    """What needs attention, and the schedules, by task."""

    attention: tuple[Attention, ...]
    schedules: tuple[ScheduleEntry, ...]


class NewSchedule(Contract):
    """A schedule of federated runs. With `rounds` 0 in its input, it only measures the live version."""

    every: str = Field(max_length=40, description="The time between attempts, such as `12h` or `7d`.")
    at: str | None = Field(
        default=None,
        max_length=40,
        description="The time of day of the first attempt, in UTC, such as `03:00`. By default it stays.",
    )
    # `strict` refuses a text or a boolean in place of a number. `server/state/schedule_setting.py` checks the ranges.
    monthly_dollars: float = Field(strict=True, description="The most that attempts may cost in a calendar month.")
    total_epsilon: float | None = Field(
        default=None, strict=True, description="The most that private attempts may ever spend together."
    )
    input: dict[str, Any] = Field(
        default={}, description="The input of its runs, as for `POST /runs`. It needs no `task`."
    )
    seen: SeenSchedule | None = optional(SEEN)


class StoredSchedule(Contract):
    """A schedule that has just been set."""

    entry: ScheduleEntry
    notes: tuple[str, ...] = Field(description="What is known about its attempts, such as where versions are compared.")


class ScheduleChoice(Contract):
    """One of a task's schedules."""

    name: ScheduleName = Field(default="retrain", description="`evaluate` only measures.")
    seen: SeenSchedule | None = optional(SEEN)


class ScheduleStages(Contract):
    """How the versions of a task's retraining schedule reach the devices."""

    stages: StagePlan | None = Field(description="Null: they are promoted, and not rolled out.")


class NewStages(ScheduleStages):
    """How the versions of a task's retraining schedule should reach the devices."""

    seen: SeenSchedule | None = optional(SEEN)
