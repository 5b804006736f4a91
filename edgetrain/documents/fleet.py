"""JSON documents of the commands for devices and roll-outs.

A device *enrols* with a code from the operator. A *fleet* is the devices that have enrolled with one shared code. A
*roll-out* brings a version to a task's devices. A *revoked* device has lost its access for good, while a suspension can
be lifted. Fields that end in `_at` are times in ISO 8601.

The docstrings of these classes and the descriptions of their fields are published in JSON schemas.
"""

from pydantic import Field

from edgetrain.contracts import ClientKind
from edgetrain.contracts.base import Document
from edgetrain.contracts.devices import EnrolmentDocument, RolloutDocument
from edgetrain.contracts.drift import Attention
from edgetrain.contracts.listed.devices import DeviceEntry, DeviceModelEntry

#: The public names of a device, and of its last report for a task.
DeviceDocument = DeviceEntry
DeviceTask = DeviceModelEntry


class DevicesDocument(Document):
    """`devices list --json`."""

    devices: tuple[DeviceDocument, ...]
    rollouts: tuple[RolloutDocument, ...] = Field(default=(), description="The current one of each task.")
    attention: tuple[Attention, ...] = Field(default=(), description="Drift, worse evaluations and failed schedules.")


class RevokedDocument(Document):
    """`devices revoke --json`."""

    devices: tuple[str, ...] = Field(description="Ids of the revoked devices.")
    fleet: str | None = Field(default=None, description="Their fleet, if any. Its code is cancelled.")


class ClientDocument(Document):
    """A device or a browser that takes part in a task's rounds."""

    client: str
    name: str | None = Field(description="Name of the device; null for a browser or an unknown device.")
    kind: ClientKind
    task: str
    examples: int = Field(description="Number of its examples at `seen_at`.")
    seen_at: str = Field(description="Last time that it asked for work, updated at most every five minutes.")
    counted: int = Field(description="Number of accepted updates.")
    refused: int = Field(description="Number of refused updates since the last accepted one.")
    reason: str | None = Field(description="Reason for the last refusal.")
    # This suspension is automatic, unlike that of `suspended_at`.
    set_aside_at: str | None = Field(description="Since when refused updates have suspended it.")
    suspended_at: str | None = Field(default=None, description="Since when an operator has suspended it.")


class ClientsDocument(Document):
    """`devices clients --json`."""

    clients: tuple[ClientDocument, ...]


class RestoredDocument(Document):
    """`devices restore --json`."""

    client: str = Field(description="Its id; with `--fleet`, the fleet's name.")
    tasks: tuple[str, ...] = Field(description="Tasks for which the suspension was lifted.")


#: Name of the schema's file -> the document.
DEVICE_DOCUMENTS: dict[str, type[Document]] = {
    "enrolment": EnrolmentDocument,
    "devices": DevicesDocument,
    "revoked": RevokedDocument,
    "clients": ClientsDocument,
    "restored": RestoredDocument,
    "rollout": RolloutDocument,
}
