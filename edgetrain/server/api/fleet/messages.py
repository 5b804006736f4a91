"""The API's requests and responses about devices and sites, for operators. Times are UTC, ISO 8601.

A device *enrols* with a secret *code*, and a *fleet* is the devices that share one code. A site *joins* with an
*invitation*. A suspension can be lifted, but a revocation is final. The docstrings and descriptions of these classes
are published in the OpenAPI document.
"""

from typing import Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts import Contract, Identifier
from edgetrain.contracts.base import optional
from edgetrain.contracts.listed.devices import DeviceEntry
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_EPSILON, MIN_BUDGET
from edgetrain.contracts.seen import SEEN, SeenDevice, SeenFleet, SeenSite


class DeviceList(Contract):
    """A page of devices, by name. `next` is for the following page; null: this is the last page."""

    devices: tuple[DeviceEntry, ...]
    next: str | None
    is_complete: bool = Field(description="Always true.")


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
    tasks: tuple[Identifier, ...] = Field(description="Those of its policy.")
    invited: tuple[Identifier, ...] = Field(default=(), description="The tasks that it was invited for.")
    joined_at: str
    suspended_at: str | None
    left_at: str | None
    seen_at: str | None = Field(
        description=f"When it last fetched work; null after {limits.SITE_WORK_DAYS} days without any."
    )
    software: str | None = Field(description="The version of Edgetrain that it named then, if any.")
    refusals: tuple[SiteRefusal, ...] = Field(description="The latest ones of those days, newest first.")
    budget: SiteBudget | None = Field(default=None, description="Null if it has none, or has not declared it.")
    # Masks hide a site's update in a sum. With `peers` it shares them with other sites, with `keeper` it requires those
    # of a mask keeper, and with `optional` it also trains without any.
    masks: Literal["peers", "keeper", "optional"] | None = Field(
        default=None, description="The masks that it requires; null if it has not declared them."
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


class WholeFleetChange(Contract):
    """A change of a fleet. The body may be empty."""

    seen: SeenFleet | None = optional(f"{SEEN} It counts only for the first page.")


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


class FleetRevocation(Confirmation, WholeFleetChange):
    """The revocation of a fleet, which cannot be undone."""


class SiteRevocation(Confirmation, SiteChange):
    """The revocation of a site, which cannot be undone."""
