"""The summary of a task's devices, which `TaskDevices.summary` returns (ADR 86)."""

from pydantic import Field

from edgetrain.contracts.base import Contract


class DeviceGroup(Contract):
    """The devices of a task that have something in common."""

    count: int = Field(ge=0)
    names: tuple[str, ...] = Field(description="The first few, sorted.")


class VersionDevices(Contract):
    """How many devices ran a version at their last report."""

    version: int | None = Field(description="Null for the devices that have no version yet.")
    devices: int = Field(ge=1)


class FleetSummary(Contract):
    """The numbers of a task's devices. Revoked devices, sites and browsers are not counted."""

    total: int = Field(ge=0, description="The devices that have recently reported on the task or asked for its work.")
    training: int = Field(ge=0, description="Those that ask for work.")
    may_train: int = Field(ge=0, description="Those that ask for work, and are not suspended.")
    suspended: int = Field(ge=0, description="Those that an operator or refused updates have suspended.")
    versions: tuple[VersionDevices, ...] = Field(description="The newest version comes first.")
    unhealthy: DeviceGroup
    silent: DeviceGroup = Field(description="Their last report is too old.")
    absent: DeviceGroup = Field(description="A round has waited for them in vain.")
    examples: int = Field(ge=0, description="The labelled examples of the devices that may train.")
    sharing_counts: int = Field(ge=0, description="The devices that have shared counts of their answers.")
    is_exact: bool = Field(description="False if the numbers are estimated from a sample of a large fleet.")
    made_at: str = Field(description="UTC, ISO 8601. The summary of a large fleet may be a few minutes old.")
