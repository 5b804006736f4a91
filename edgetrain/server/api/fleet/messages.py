"""The API's requests and responses about devices and sites, for operators. Times are UTC, ISO 8601.

A device *enrols* with a secret *code*, and a *fleet* is the devices that share one code. A site *joins* with an
*invitation*. A suspension can be lifted, but a revocation is final. The docstrings and descriptions of these classes
are published in the OpenAPI document.
"""

from typing import Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts import Contract, Identifier, VersionFailure
from edgetrain.contracts.base import optional
from edgetrain.contracts.devices import DeviceHealth, DeviceState
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_EPSILON, MIN_BUDGET
from edgetrain.contracts.seen import SEEN, SeenDevice, SeenSite
from edgetrain.contracts.tickets import RunShare


class DeviceModelEntry(DeviceHealth):
    """A device's last report for a task."""

    task: Identifier
    version: int | None = Field(description="The version that it runs; null if it has none yet.")
    #: The version that it has rejected, for example because its self-test failed, with the reason.
    failure: VersionFailure | None
    #: The inputs that it has answered: images, and despite the name also rows or arrays.
    pictures: int
    #: The inputs on which the model failed.
    errors: int
    #: The images that are waiting to be sent.
    queued: int
    reported_at: str


class DeviceTraining(Contract):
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


class DeviceHistory(Contract):
    """What a device has done lately, newest first. `GET /changes` has what operators have done to it."""

    states: tuple[DeviceState, ...] = Field(
        description=f"The last {limits.SHOWN_DEVICE_STATES} changes of version or health."
    )
    runs: tuple[DeviceRun, ...] = Field(description=f"The last {limits.RECENT_DEVICE_RUNS} runs of each task.")


class DeviceEntry(Contract):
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
    training: tuple[DeviceTraining, ...]
    history: DeviceHistory | None = optional("Only for `GET /devices?id=`.")


class DeviceList(Contract):
    """A page of devices, by name. `next` is for the following page; null: this is the last page."""

    devices: tuple[DeviceEntry, ...]
    next: str | None
    is_complete: bool = Field(
        description=(
            "False while devices that an earlier version enrolled may be missing. Each request adds some of them."
        )
    )


class SiteRefusal(Contract):
    """Work that a site has refused or missed, and that was its last in a run."""

    run_id: Identifier
    round: int
    at: str
    reason: str


class SiteBudget(Contract):
    """A site's privacy budget for each example, as it has last declared it."""

    epsilon: float
    #: The part of `epsilon` that has been used.
    spent: float


class SiteEntry(Contract):
    """A site that has joined."""

    name: Identifier
    state: Literal["joined", "suspended", "left"]
    account: str | None = Field(description="Null for a site on a server.")
    region: str | None
    tasks: tuple[Identifier, ...]
    joined_at: str
    suspended_at: str | None
    left_at: str | None
    seen_at: str | None = Field(
        description=f"When it last fetched work; null after {limits.SITE_WORK_DAYS} days without any."
    )
    software: str | None = Field(description="The version of Edgetrain that it named then, if any.")
    refusals: tuple[SiteRefusal, ...] = Field(description="The latest ones of those days, newest first.")
    budget: SiteBudget | None = Field(default=None, description="Null if it has none, or is too old to say.")
    # Masks hide a site's update in a sum. With `peers` it shares them with other sites, with `keeper` it requires those
    # of a mask keeper, and with `optional` it also trains without any.
    masks: Literal["peers", "keeper", "optional"] | None = Field(
        default=None, description="The masks that it requires; null if it is too old to say."
    )
    peers: tuple[Identifier, ...] = Field(default=(), description="The sites that it masks against.")


class SiteList(Contract):
    """A page of sites, by name. `next` is for the following page; null: this is the last page."""

    sites: tuple[SiteEntry, ...]
    next: str | None


class NewDevice(Contract):
    """A device, or a fleet, that should enrol."""

    name: Identifier
    count: int | None = optional(
        "For a fleet: the number of devices that may use the code.", ge=1, le=limits.MAX_DEVICES_PER_CODE, strict=True
    )


class DeviceChange(Contract):
    """A change of a device. The body may be empty."""

    seen: SeenDevice | None = optional(SEEN)


class SiteChange(Contract):
    """A change of a site. The body may be empty."""

    seen: SeenSite | None = optional(SEEN)


class NewName(DeviceChange):
    """The name that a device should get."""

    name: Identifier


class FleetChange(Contract):
    """One page of a change to a whole fleet. Repeat the request with `next` until that is null."""

    fleet: Identifier
    devices: int = Field(description="Number of the page's devices that were not revoked before; it may be 0.")
    next: str | None


class NewSite(Contract):
    """A site that should join."""

    name: Identifier
    tasks: tuple[Identifier, ...] = Field(min_length=1, max_length=limits.MAX_SITE_TASKS)
    account: str | None = Field(
        max_length=20, description="The number of its AWS account; null for a site on a server."
    )
    epsilon: float | None = optional(
        "The privacy budget for each example that the invitation proposes.",
        ge=MIN_BUDGET,
        le=MAX_EXAMPLE_EPSILON,
        strict=True,
    )


class Confirmation(Contract):
    """The confirmation of a revocation, which cannot be undone."""

    confirm: str = Field(max_length=200, description="The name of the device, fleet or site.")


class DeviceRevocation(Confirmation, DeviceChange):
    """The revocation of a device, which cannot be undone."""


class SiteRevocation(Confirmation, SiteChange):
    """The revocation of a site, which cannot be undone."""
