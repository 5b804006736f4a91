"""An enrolled device in a list. Times are UTC, ISO 8601.

A *fleet* is the devices that have enrolled with one shared code. A suspension can be lifted, but a revocation is final.
"""

from typing import Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Document, Identifier, optional
from edgetrain.contracts.devices import DeviceHealth, DeviceState, VersionFailure
from edgetrain.contracts.listed.fields import same_as
from edgetrain.contracts.tickets import RunShare


class DeviceModelEntry(DeviceHealth, Document):
    """A device's last report for a task."""

    task: Identifier
    version: int | None = Field(description="The version that it runs; null if it has none yet.")
    failure: VersionFailure | None = Field(description="A version that failed on it, according to its last report.")
    #: The inputs that it has answered: images, and despite the name also rows or arrays.
    pictures: int
    #: The inputs on which the model failed.
    errors: int
    #: The images that are waiting to be sent.
    queued: int
    reported_at: str
    seen_at: str | None = Field(default=None, description="When it last reported on the task, or asked for its work.")
    is_absent: bool = Field(default=False, description="True if a round has waited for it in vain, until it returns.")
    upgrade_for: int | None = Field(
        default=None,
        description="A version that it cannot run until Edgetrain is upgraded on it, or it gets what it `lacks`.",
    )
    lacks: str | None = Field(
        default=None, description="A feature that this version requires; `edgetrain` if its release gets no work."
    )


class DeviceTraining(Document):
    """A device's part in a task's rounds."""

    task: Identifier
    #: The examples that it says it can train on.
    examples: int
    seen_at: str = Field(description="When it last asked for work, updated at most every five minutes.")
    counted: int = Field(description="Number of accepted updates.")
    refused: int = Field(description="Number of refused updates since the last accepted one.")
    reason: str | None = Field(description="Reason for the last refusal.")
    suspended_at: str | None = Field(description="Since when too many refusals have kept it from this task.")
    is_absent: bool = Field(default=False, description="True if a round has waited for it in vain, until it returns.")


class DeviceRun(RunShare):
    """A device's updates in one of its latest runs. Private runs are left out."""

    task: Identifier
    run_id: Identifier
    number: int | None = Field(default=None, description="The run's number among those of its task.")
    started_at: str | None = Field(default=None, description="When the run began.")


class DeviceHistory(Contract):
    """What a device has done lately, newest first. `GET /changes` has what operators have done to it."""

    states: tuple[DeviceState, ...] = Field(
        description=f"The last {limits.SHOWN_DEVICE_STATES} changes of version or health."
    )
    runs: tuple[DeviceRun, ...] = Field(description=f"The last {limits.RECENT_DEVICE_RUNS} runs of each task.")


class DeviceEntry(Document):
    """An enrolled device."""

    device: Identifier
    name: Identifier
    fleet: Identifier | None = Field(default=None, description="The fleet with whose code it has enrolled, if any.")
    state: Literal["enrolled", "suspended", "revoked"] = Field(description="`suspended` is by an operator.")
    enrolled_at: str
    suspended_at: str | None
    revoked_at: str | None
    seen_at: str | None = Field(description="When it last reported, or asked for work.")
    software: str | None = Field(description="The version of Edgetrain that it has last named, if any.")
    models: tuple[DeviceModelEntry, ...]
    tasks: tuple[DeviceModelEntry, ...] = same_as("models")
    training: tuple[DeviceTraining, ...]
    history: DeviceHistory | None = optional("Only for `GET /devices?id=`.")
