"""The messages and rows of devices: their enrolment, the versions that they run, and their reports.

A device joins with a code (`EnrolmentRequest`), registers its public key, and learns that of the *publisher*, the
deployment's signer. A *roll-out* moves a task's devices from one version to another. Its order is signed, and names
both versions; the API only chooses between them for each device (`DeviceModel`). Devices report how they do
(`DeviceReport`), from which their health follows. docs/adr/0018-devices.md has the reasons.

`tickets.py` has the messages for training on devices.

Sites enrol in the same way, and have the same rows. A *fleet* is a group of devices that enrol with one shared code. An
order is *renewed* when the same version is rolled out again, as for another percentage: it is then signed with a new
sequence. *Counts* are histograms of a device's inputs and answers, and *drift* is a change in these.

A `Document` is the output of a command with `--json`.
"""

from datetime import datetime, timedelta
from typing import Annotated, Literal, Self, get_args

from pydantic import Field, field_validator, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, Document, Identifier, optional
from edgetrain.contracts.drift import CountsPart, DriftState
from edgetrain.contracts.verdicts import Comparison
from edgetrain.contracts.waiting import WaitingCode, WaitReason
from edgetrain.migrations.records.fleet import read_rollout_requires

Version = Annotated[int, Field(ge=1)]
Pem = Annotated[str, Field(max_length=1_000, description="A public key on the curve P-256, PEM.")]
Base64 = Annotated[str, Field(max_length=200, pattern=r"^[A-Za-z0-9+/]+={0,2}$")]
Reason = Annotated[str, Field(max_length=limits.DEVICE_REASON_CHARACTERS)]
#: The codes for trouble that a device reports about itself, in addition to the failure of a version.
DeviceProblem = Literal[
    "disk_full", "disk_unwritable", "download_failed", "rollout_outdated", "rollout_invalid", "own_model"
]
#: The codes for why a device has given no answer to some input.
RefusalCause = Literal[
    "missing_columns", "invalid_values", "wrong_kind", "unreadable", "camera", "model_failed", "gaps"
]
Health = Literal["healthy", "waiting", "silent", "unhealthy", "revoked"]
#: The id of an AWS account.
Account = Annotated[str, Field(pattern=r"^[0-9]{12}$")]
#: The Lambda function in a site's account that the operator invokes when there is work for the site.
WakeArn = Annotated[
    str, Field(pattern=r"^arn:aws:lambda:[a-z0-9-]+:[0-9]{12}:function:edgetrain-site-[A-Za-z0-9_-]{1,49}$")
]


class InvitedSite(Contract):
    """What a site was invited for. Without an account, it is a server."""

    account: Account | None
    tasks: tuple[Identifier, ...]


class EnrolmentRow(Contract):
    """The state table's row of an enrolment code.

    It is stored under the code's SHA-256. `device` is set once the code is used up.
    """

    name: Identifier
    #: In seconds since 1970.
    expires_at: float
    #: This field and the next are passed on to the device in its `Enrolment`.
    audience: str
    publisher_key: Pem
    device: Identifier | None = None
    #: Set if the code is a site's invitation.
    site: InvitedSite | None = optional()
    #: A fleet's code may be used by this many devices. `members` have done so, and `device` is the one that used it up.
    count: int | None = optional()
    members: tuple[Identifier, ...] | None = optional()

    def name_device(self, device: str) -> str:
        """Return the name under which the device with this id enrols."""
        return self.name if self.count is None else f"{self.name}-{device[: limits.FLEET_NAME_DIGITS]}"


class DeviceRow(Contract):
    """The state table's row of a device."""

    device: Identifier
    name: Identifier
    public_key: Pem
    enrolled_at: str
    revoked_at: str | None = None
    is_site: bool = Field(default=False, exclude_if=lambda is_site: not is_site)
    #: When an operator suspended the device, which keeps it from training and from sending images.
    suspended_at: str | None = optional()
    #: Its first name, if it was renamed.
    enrolled_as: Identifier | None = optional()

    @property
    def fleet(self) -> str | None:
        """Return the name of the fleet with whose code the device has enrolled, or None.

        The row has no field for it: this is the inverse of `EnrolmentRow.name_device`.
        """
        fleet, _, digits = (self.enrolled_as or self.name).rpartition("-")
        is_member = digits == self.device[: limits.FLEET_NAME_DIGITS] and len(digits) == limits.FLEET_NAME_DIGITS
        return fleet if fleet and is_member and not self.is_site else None


class EnrolmentRequest(Contract):
    """A request to enrol a device."""

    code: str = Field(
        max_length=200,
        description="The code from `edgetrain devices enrol`; it expires after an hour, or when it is used up.",
    )
    public_key: Pem
    wake: WakeArn | None = optional("For a site in an AWS account: the function that wakes it.")


class Enrolment(Contract):
    """A device's permanent identity, and the publisher's public key."""

    device: Identifier
    name: Identifier
    audience: str = Field(description="Value of `aud` in the device's tokens.")
    publisher_key: Pem


class Signed(Contract):
    """A document as text, and the publisher's signature of its UTF-8 bytes (ECDSA over SHA-256, DER, base64)."""

    body: str
    signature: Base64


class RolloutOrder(Contract):
    """The signed part of a roll-out: the two versions between which the API may choose for a device.

    `sequence` increases with every order of a task. A device that has seen an order ignores earlier ones,
    so that nobody can restore an old version by replaying its signed order.
    It is at least the time in seconds since 1970, so it also increases after a restore.
    """

    kind: Literal["rollout"] = "rollout"
    task: Identifier
    sequence: int = Field(ge=1)
    version: Version
    # The version of the devices that are not selected, and of all devices after a halt. None if there is none.
    previous: Version | None
    ordered_at: str


class StagePlan(Contract):
    """The stages of a roll-out that advances by itself."""

    percents: tuple[Annotated[int, Field(ge=1, le=100, strict=True)], ...] = Field(
        min_length=1, max_length=limits.MAX_STAGES
    )
    wait_seconds: int = Field(
        ge=1, le=limits.MAX_STAGE_SECONDS, strict=True, description="The shortest time of each stage."
    )
    needs_counts: bool | None = Field(
        default=None,
        description=(
            "Devices always have to run the version without failure. Null: their answers are compared, too, as far as "
            "they share counts. True: no stage passes without that comparison. False: answers are not compared."
        ),
    )

    @field_validator("percents")
    @classmethod
    def _increase(cls, percents: tuple[int, ...]) -> tuple[int, ...]:
        if list(percents) != sorted(set(percents)):
            raise ValueError("expected increasing percentages, such as 10,50,100")
        return percents

    @property
    def compares_answers(self) -> bool:
        """Return whether its stages use the counts that devices share."""
        return self.needs_counts is not False

    def has_stages_of(self, other: "StagePlan") -> bool:
        """Return whether two plans differ at most in their evidence, so that one can continue the other."""
        return (self.percents, self.wait_seconds) == (other.percents, other.wait_seconds)


class Selection(Contract):
    """The devices that get a roll-out's version: the listed ones, and those whose hash is below a limit."""

    devices: tuple[str, ...] = ()
    below: int = Field(default=0, ge=0)


class Stages(Contract):
    """The progress of a roll-out in stages."""

    plan: StagePlan
    index: int = Field(ge=0, description="The current stage, from 0.")
    began_at: str
    checked_at: str | None = None
    waits_for: str | None = Field(default=None, description="The evidence that is still missing, in words.")
    waits_code: WaitingCode | None = optional("The kind of that evidence.")
    is_complete: bool = Field(default=False, description="Whether the last stage has passed.")
    changed_classes: tuple[str, ...] | None = optional("Only one of the two versions has them: they are not compared.")


class Rollout(Contract):
    """The state table's row of a task's roll-out. The API may change everything that is not in the signed order."""

    order: Signed
    percent: int = Field(ge=1, le=100)
    state: Literal["ROLLING", "HALTED"] = "ROLLING"
    chosen: int = Field(ge=0, description="Number of selected devices when `percent` was set, or at the last failure.")
    halts_at: int = Field(ge=1, description="Number of failed devices that halts the roll-out.")
    changed_at: str
    #: The features that each of the order's versions requires of a device.
    requires: dict[Version, tuple[str, ...]] = Field(default_factory=dict)
    #: The `sequence` of the roll-out's first order, if the order has been renewed since.
    first_sequence: int | None = optional()
    #: Its place among the task's roll-outs and rollbacks, from 1. Operators see this as its `sequence`.
    ordinal: int = Field(ge=1)
    stages: Stages | None = optional()
    #: A roll-out to all devices has none.
    selection: Selection | None = optional()
    halt_reason: str | None = optional()
    #: If it is a rollback: the version that the devices have left.
    rolled_back: Version | None = optional()

    _read_requires = model_validator(mode="before")(read_rollout_requires)

    @property
    def number(self) -> int:
        """Return its place among the task's roll-outs and rollbacks, from 1. Operators see this as its `sequence`."""
        return self.ordinal

    @property
    def ordered(self) -> RolloutOrder:
        """Return the content of the signed order. The signature is not checked."""
        return RolloutOrder.model_validate_json(self.order.body)

    @property
    def first_order(self) -> RolloutOrder:
        """Return the order with its first sequence, by which devices are selected and failures are counted."""
        order = self.ordered
        return order.model_copy(update={"sequence": self.first_sequence or order.sequence})

    @property
    def is_staged(self) -> bool:
        """Return whether it has stages that are still running."""
        return self.state == "ROLLING" and self.stages is not None and not self.stages.is_complete

    @property
    def is_settled(self) -> bool:
        """Return whether its version is assigned to all devices, and has passed any stages."""
        return self.state == "ROLLING" and self.percent == 100 and not self.is_staged

    @property
    def settled_version(self) -> int | None:
        """Return its version if that has reached all devices and passed all stages, otherwise the previous one."""
        return self.ordered.version if self.is_settled else self.ordered.previous

    @property
    def rejected_version(self) -> int | None:
        """Return the version that a halt or a rollback has taken from the devices."""
        return self.ordered.version if self.state == "HALTED" else self.rolled_back

    @property
    def waiting(self) -> WaitReason | None:
        """Return why it has not reached all devices and passed its stages, unless it has halted."""
        if self.state == "HALTED" or self.is_settled:
            return None
        stages = self.stages
        if not self.chosen:
            sentence = "It waits for devices: none that it selects has reported on the task. Start some."
            return WaitReason(code="devices", sentence=sentence, needs_person=True)
        if stages is None or stages.is_complete:
            sentence = f"It stays at {self.percent} % of the devices until it is rolled out to more."
            return WaitReason(code="extension", sentence=sentence, needs_person=True)
        if code := stages.waits_code:
            return WaitReason(code=code, sentence=f"It waits: {stages.waits_for}.", needs_person=code == "sharing")
        end = datetime.fromisoformat(stages.began_at) + timedelta(seconds=stages.plan.wait_seconds)
        return WaitReason(code="time", sentence=f"Its stage lasts until {end:%Y-%m-%d %H:%M} UTC.", needs_person=False)

    def has_order(self, sequence: int) -> bool:
        """Return whether the order with this sequence is the roll-out's first one, or one of its renewals."""
        return self.first_order.sequence <= sequence <= self.ordered.sequence


class DeviceModel(Contract):
    """The version that a device has to run: the order that allows it, the manifest, and the files' URLs."""

    version: Version
    order: Signed
    manifest: Signed
    files: dict[str, str] = Field(
        description="File name -> URL for a plain GET, valid until `expires_at`. Do not log it."
    )
    expires_at: str = Field(description="UTC, ISO 8601.")


class VersionFailure(Contract):
    """A version that a device has rejected.

    Its self-test or its predictions failed, or it refused input that the previous version answers.
    """

    version: Version
    sequence: int = Field(ge=1, description="Sequence number of the order to run this version.")
    reason: Reason


class RefusedInput(Contract):
    """A summary of a device's recently refused input, without its content."""

    version: Version
    # Below 2**53, a whole number is exact as a float, and so in every reader of JSON.
    count: int = Field(ge=1, lt=2**53, description="Number of refused rows, arrays, images or whole files.")
    total: int = Field(ge=1, lt=2**53, description="Number of these and the answered ones.")
    cause: RefusalCause = Field(description="The most frequent one.")
    columns: tuple[Annotated[str, Field(max_length=limits.DEVICE_COLUMN_CHARACTERS)], ...] = Field(
        max_length=limits.DEVICE_NAMED_COLUMNS, description="The first of the version's columns that are missing."
    )


class DeviceHealth(Contract):
    """A device's health for a task, derived from its last report and the current roll-out."""

    assigned_version: int | None = Field(default=None, description="The version that it should run, if any.")
    health: Health = Field(
        default="healthy", description="`waiting`: for a version, or for its next poll. `silent`: for two days."
    )
    reasons: tuple[str, ...] = Field(default=(), description="Its failure, problems and refused input, in words.")
    problems: tuple[DeviceProblem, ...] = ()
    refused: RefusedInput | None = None
    drift: DriftState | None = Field(default=None, description="Null if its owner shares no counts.")
    drift_summary: str | None = None

    def of_device(self, device: DeviceRow) -> Self:
        """Return this health, or only `revoked` for a revoked device, which gets no version and is not judged."""
        if device.revoked_at is None:
            return self
        # Every field of `DeviceHealth` is reset, while those of a subclass are kept.
        return self.model_copy(update=dict(DeviceHealth(health="revoked")))


class DeviceReport(Contract):
    """The status of a device. Counts start with its program."""

    task: Identifier
    version: Version | None = Field(description="The version that it runs; null if it has none yet.")
    failure: VersionFailure | None = None
    pictures: int = Field(ge=0, description="Number of answered images, rows or arrays.")
    errors: int = Field(ge=0, description="Number of inputs on which the model failed.")
    queued: int = Field(ge=0, description="Number of images that are waiting to be sent.")
    dropped: int = Field(ge=0, description="Number of images that were not sent, because the queue was full.")
    software: str = Field(max_length=limits.SOFTWARE_CHARACTERS, description="Version of the device's program.")
    problems: tuple[DeviceProblem, ...] = Field(
        # The bound leaves room for each problem once.
        default=(),
        max_length=len(get_args(DeviceProblem)),
        exclude_if=lambda problems: not problems,
    )
    refused: RefusedInput | None = optional()
    answered: int | None = optional("Number of answers of this version, also before a restart.", ge=0)
    counts: CountsPart | None = optional("Only if its owner has chosen to share them.")


class ReportRow(Contract):
    """The state table's row of a device's latest report on a task."""

    device: Identifier
    report: DeviceReport
    reported_at: str
    #: The version that it should run, if it has to be upgraded for that, and a feature that it lacks.
    upgrade_for: Version | None = optional()
    lacks: str | None = optional()


class DeviceState(Contract):
    """The state table's row of a report whose version or health differs from the device's previous one on that task."""

    at: str
    task: Identifier
    version: Version | None = Field(description="The version that it ran; null if it had none yet.")
    health: Health = Field(description="By the report only, without drift.")
    causes: tuple[str, ...] = Field(description="Why it was unhealthy.")


class EnrolmentDocument(Document):
    """The code with which one device, or a fleet, can enrol (`devices enrol --json`)."""

    name: str
    code: str = Field(description="Code for `edgetrain device enrol --code` on the device; it is not stored.")
    api: str | None = Field(description="URL of the API; null if it is not deployed.")
    expires_at: str


class RolloutDocument(Document):
    """A task's roll-out (`models rollout --json`, `models rollback --json`)."""

    task: str
    sequence: int = Field(description="Counts the task's roll-outs and rollbacks. Another percentage keeps it.")
    version: int
    previous_version: int | None = Field(description="The version of the other devices; null if they have none.")
    percent: int
    state: Literal["ROLLING", "HALTED"]
    chosen: int = Field(
        description="Number of the task's devices that are selected for the version; in large fleets an estimate."
    )
    halts_at: int = Field(description="Number of failed devices that halts the roll-out.")
    stages: Stages | None = optional("Set if it advances by itself.")
    waiting: WaitReason | None = optional(
        "Why it has not reached all devices and passed its stages, unless it has halted."
    )
    halt_reason: str | None = optional("Why it has halted.")
    still_served: str | None = optional(
        "After a rollback, and in commands after a halt: set if the API serves the rejected version, with the remedy."
    )
    notice: str | None = optional(
        "For a model from sites or from a private run: what the devices' owners get. "
        "After a rollback: that a schedule pauses."
    )
    warning: str | None = optional(
        "In the answer to a roll-out or a rollback: set if the version is poor, "
        "or a roll-out replaces a better one or another interface."
    )
    comparison: Comparison | None = optional("In the answer to a roll-out: with the version that it replaces.")

    @classmethod
    def of(cls, rollout: Rollout, still_served: str | None = None) -> Self:
        """Describe the state table's row."""
        order = rollout.ordered
        return cls(
            task=order.task,
            sequence=rollout.number,
            version=order.version,
            previous_version=order.previous,
            percent=rollout.percent,
            state=rollout.state,
            chosen=rollout.chosen,
            halts_at=rollout.halts_at,
            stages=rollout.stages,
            waiting=rollout.waiting,
            halt_reason=rollout.halt_reason,
            still_served=still_served,
        )
