"""What an operator saw when they decided on a change. The change is refused if that is no longer so.

A request has one of these in its field `seen`. Their fields are copied from the API's answers, and only those that are
given are compared. `server/state/seen.py` compares them.
"""

from typing import Literal, Self

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier
from edgetrain.contracts.devices import DeviceRow, Rollout, StagePlan
from edgetrain.contracts.executions import Status
from edgetrain.contracts.schedules import TaskSchedule
from edgetrain.contracts.sites.at_operator import SiteRow
from edgetrain.contracts.versions import ServedPointer

#: The description of each request's field `seen`.
SEEN = "What you saw. If one of the given fields has changed since, the request is refused with `changed_meanwhile`."


class SeenLive(Contract):
    """A task's endpoint, as the caller saw it."""

    version: int | None = Field(default=None, strict=True, description="The live version; null if there was none.")

    @classmethod
    def of(cls, pointer: str | None) -> Self:
        """Describe the content of a task's `served.json`, which is None before its first promotion."""
        return cls(version=None if pointer is None else ServedPointer.model_validate_json(pointer).version)


class SeenRollout(Contract):
    """A task's roll-out, as the caller saw it."""

    sequence: int | None = Field(default=None, strict=True, description="Null if the task had no roll-out.")
    percent: int | None = Field(default=None, strict=True)
    state: Literal["ROLLING", "HALTED"] | None = None
    plan: StagePlan | None = Field(default=None, description="That of its `stages`.")

    @classmethod
    def of(cls, row: Rollout | None) -> Self:
        """Describe the state table's row."""
        if row is None:
            return cls(sequence=None)
        plan = None if row.stages is None else row.stages.plan
        return cls(sequence=row.number, percent=row.percent, state=row.state, plan=plan)


class SeenSchedule(Contract):
    """A schedule, as the caller saw it."""

    set_at: str | None = Field(default=None, description="Null if the task had no such schedule.")
    paused_at: str | None = Field(default=None, description="Null if it was not paused.")
    rollout: StagePlan | None = None

    @classmethod
    def of(cls, row: TaskSchedule | None) -> Self:
        """Describe the state table's row."""
        if row is None or row.is_removed:
            return cls(set_at=None)
        return cls(set_at=row.set_at, paused_at=row.paused_at, rollout=row.rollout)


class SeenDevice(Contract):
    """A device, as the caller saw it."""

    name: str | None = None
    suspended_at: str | None = Field(default=None, description="Null if it was not suspended.")
    revoked_at: str | None = None

    @classmethod
    def of(cls, row: DeviceRow) -> Self:
        """Describe the state table's row."""
        return cls(name=row.name, suspended_at=row.suspended_at, revoked_at=row.revoked_at)


class SeenFleet(Contract):
    """A fleet has no row of its own. One of its devices stands for it, because a change of the fleet changes each."""

    device: Identifier
    suspended_at: str | None = Field(default=None, description="Null if that device was not suspended.")
    revoked_at: str | None = None

    @classmethod
    def of(cls, row: DeviceRow) -> Self:
        """Describe the state table's row of a device."""
        return cls(device=row.device, suspended_at=row.suspended_at, revoked_at=row.revoked_at)


class SeenSite(Contract):
    """A site, as the caller saw it."""

    joined_at: str | None = Field(default=None, description="It differs if another site has joined under this name.")
    suspended_at: str | None = Field(default=None, description="Null if it was not suspended.")
    left_at: str | None = None

    @classmethod
    def of(cls, row: SiteRow) -> Self:
        """Describe the state table's row."""
        return cls(joined_at=row.joined_at, suspended_at=row.suspended_at, left_at=row.left_at)


class SeenRun(Contract):
    """A run, as the caller saw it."""

    status: Status | None = None
    stopped_at: str | None = Field(default=None, description="It differs if the run was resumed, and has ended again.")
