"""The messages and rows with which devices and browsers take part in a round.

The server cannot call these clients, so they ask for work (docs/adr/0019-clients-that-ask.md):

1. A client checks in with its `Availability`, and has a `CheckIn` row from then on.
2. While a round is open (`OpenRound`), it may get a `Ticket`: the terms of the round, and the URLs of its files.
3. It trains, and sends a `Heartbeat` now and then, so that it keeps its *seat* in the round.
4. It sends an `UpdateOffer`, uploads the update, and repeats the offer. Its `TicketRow` then has the receipt.

Clients send and receive the messages through the routes in `server/api/rounds/`. `server/state/fleet/tickets.py` stores
the rows. `federated/invitations.py` decides who gets a ticket.

- A round has a limited number of seats, and each ticket takes one. It ends when it has its *goal*, a number of updates.
  An update *counts* once the API has accepted it.
- A *tally* is a device's counts and sums about a model's answers on its own test examples. To *measure* is to make one.
  An *evaluation* is a round in which devices only measure.
- A *feature* is the name of an ability that a client reports, such as `metrics`. A round may require some.
- A *trainer* is a task's own training code. A strategy's *client side* is its part that runs on clients, where it may
  keep *state* between rounds.
- A private run may limit the number of rounds in which one client takes part. Each ticket is *charged* to that limit.

A point in time that is a number is in seconds since the epoch. A field with `optional` or `exclude_if` is left out of
the JSON while it has its default.
"""

from typing import Annotated, Any, Literal, Self

from pydantic import Field

from edgetrain.contracts.base import Contract, Identifier, Sha256, optional
from edgetrain.contracts.client_sides import CountedUpdate
from edgetrain.contracts.declines import Decline
from edgetrain.contracts.measuring import Measuring
from edgetrain.contracts.rounds import ClientKind, Receipt, Refusal
from edgetrain.contracts.sites.answers import Tally
from edgetrain.contracts.tasks import TensorSpec
from edgetrain.contracts.terms import RoundTerms
from edgetrain.contracts.tunable import OwnFigures

#: 256 random bits, in base64url without padding.
TicketId = Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{43}$")]
#: A ticket is GIVEN until the client's update is accepted (COUNTED) or REFUSED.
TicketState = Literal["GIVEN", "COUNTED", "REFUSED"]


class Availability(Contract):
    """The status of a client. Unknown values are null, and do not exclude the client."""

    examples: int = Field(ge=1, le=2**20, description="Number of examples that it can train on.")
    battery: float | None = Field(default=None, ge=0, le=1, description="Charge of the battery, from 0 to 1.")
    charging: bool | None = None
    unmetered: bool | None = Field(default=None, description="False if the network connection is metered.")
    idle: bool | None = Field(default=None, description="False if the machine is in use.")


class RoundsTaken(Contract):
    """The number of a private run's rounds for which a client got a ticket, and the last of them."""

    count: int = Field(ge=1)
    last: int = Field(ge=1)


class RunShare(Contract):
    """A device's updates in one run."""

    counted: int = Field(default=0, ge=0)
    refused: int = Field(default=0, ge=0)
    at: str = Field(description="When the last of their rounds ended.")


#: The number of rounds in which a device took part, by the id of each private run.
DeviceRounds = dict[str, int]


class CheckIn(Contract):
    """The state table's row of a client that asks for work. These rows are the registry from which rounds are filled.

    After a number of `refused` updates in a row the client is suspended. An accepted one resets the count.
    """

    client: Identifier
    kind: ClientKind
    availability: Availability
    seen_at: float
    #: The version of Edgetrain that it reported at that time.
    software: str | None = optional()
    #: When its examples last changed, if it reports that.
    data_changed_at: float | None = optional()
    #: The number of all its accepted updates, and of those that were refused since the last accepted one.
    counted: int = Field(default=0, ge=0)
    refused: int = Field(default=0, ge=0)
    #: The last round that changed these two values, as `RUN_ID/ROUND`, so that a retried round does so only once.
    settled: str = ""
    #: When the client was suspended.
    set_aside_at: str | None = None
    #: Class name and message of the last refusal.
    reason: str | None = None
    #: The rounds that it was charged for, by the id of each private run.
    private_rounds: dict[Identifier, RoundsTaken] = Field(default_factory=dict, exclude_if=lambda runs: not runs)
    #: Its last accepted update, by the id of each recent run whose clients keep state. The update identifies the state.
    last_updates: dict[Identifier, CountedUpdate] = Field(default_factory=dict, exclude_if=lambda runs: not runs)
    #: Why a device has declined to take part in an open round, by the id of the run.
    declines: dict[Identifier, Decline] = Field(default_factory=dict, exclude_if=lambda runs: not runs)
    #: A device's numbers of updates in its latest runs that are not private, by the id of the run, oldest first.
    recent_runs: dict[Identifier, RunShare] = Field(default_factory=dict, exclude_if=lambda runs: not runs)
    #: A round has waited for this device in vain, and it has not been ready for work since.
    is_absent: bool = Field(default=False, exclude_if=lambda is_absent: not is_absent)

    @property
    def has_history(self) -> bool:
        """Return whether the row records updates, a suspension or spent privacy. Such a row never expires."""
        return bool(self.settled or self.set_aside_at or self.private_rounds or self.last_updates)

    @property
    def rounds_by_run(self) -> DeviceRounds:
        """Return how many rounds of each private run it was charged for."""
        return {run_id: taken.count for run_id, taken in self.private_rounds.items()}

    def may_join(self, run_id: str, round_number: int, most: int | None) -> bool:
        """Return whether a private run may give the client a ticket for this round.

        `most` is the run's limit on the rounds of one client. A round for which it was already charged is always
        allowed.
        """
        taken = self.private_rounds.get(run_id)
        return most is None or taken is None or taken.last == round_number or taken.count < most

    def with_update(self, run_id: str, at: str, *, is_counted: bool, kept_runs: int) -> Self:
        """Return the row with one more counted or refused update in this run.

        The run becomes the newest of `recent_runs`, of which only `kept_runs` stay.
        """
        share = self.recent_runs.get(run_id) or RunShare(at=at)
        share = RunShare(counted=share.counted + is_counted, refused=share.refused + (not is_counted), at=at)
        earlier = [(other, other_share) for other, other_share in self.recent_runs.items() if other != run_id]
        return self.model_copy(update={"recent_runs": dict([*earlier, (run_id, share)][-kept_runs:])})

    def charged(self, run_id: str, round_number: int) -> Self:
        """Return the row with this round of a private run added. Repeating the call for a round changes nothing."""
        taken = self.private_rounds.get(run_id)
        if taken is not None and taken.last >= round_number:
            return self
        taken = RoundsTaken(count=1 if taken is None else taken.count + 1, last=round_number)
        return self.model_copy(update={"private_rounds": {**self.private_rounds, run_id: taken}})


class Poller(Contract):
    """The state table's row of a sampled client that polls the API (`edgetrain.federated.fleet.pace`)."""

    #: The API estimates the size of each group from a sample, to decide how long its clients have to pause.
    #: A group is, for example, the clients that ask for work on one task.
    group: str
    client: str
    #: A hash of the client's id. The client is in the sample because this was below the group's `sampling` rate.
    draw: float = Field(ge=0, lt=1)
    sampling: float = Field(gt=0, le=1)
    #: Seconds between its requests if nothing slows it down.
    every: float = Field(gt=0)
    #: The time until which the client is counted in its group's size.
    until: int
    #: If it sleeps between requests for work: its longest pause, for which a run waits.
    sleep_seconds: int | None = optional()


# --- messages to clients ---------------------------------------------------------------------------------------------


class TaskFile(Contract):
    """A file that a client needs for its work."""

    url: str = Field(description="URL for a plain GET, valid for 15 minutes. Do not log it.")
    sha256: Sha256
    size: int = Field(ge=0)


class Ticket(RoundTerms):
    """Work for one client in one round."""

    ticket: TicketId = Field(description="A secret between the client and the API.")
    round_id: str = Field(description="Id in the paths of `POST /rounds/{id}/...`.")
    client: Identifier = Field(description="The client's id in this run.")
    program: TaskFile = Field(
        description="The training program: a .tflite file, or with `trainer` a .tar.gz of Python files."
    )
    spec: TaskFile = Field(description="The program's task.json: shapes, order of the weights, labels.")
    weights: TaskFile = Field(description="The global model at the start of the round, in safetensors format.")
    files: tuple[TaskFile, ...] = Field(
        default=(),
        exclude_if=lambda files: not files,
        description="The files that a trainer names. task.json has their paths.",
    )
    strategy: TaskFile | None = optional("The Python file of a user's strategy that has a client side.")
    last_update: CountedUpdate | None = optional(
        "If clients keep state: this client's last update that has counted in the run."
    )
    measuring: Measuring | None = optional(
        "If the run asks for metrics, and the client has named the feature `metrics`."
    )
    wants_omissions: bool = Field(
        default=False,
        exclude_if=lambda wants: not wants,
        description="A tally may have `omissions`. Set only for a client that has named the feature `omissions`.",
    )
    wants_supplement: bool = Field(
        default=False,
        exclude_if=lambda wants: not wants,
        description="A tally has a `supplement`. Set only for a client that has named the feature `supplement`.",
    )
    wants_histogram: bool = Field(
        default=False,
        exclude_if=lambda wants: not wants,
        description="A tally has a `histogram`. Set only for a site that has named the feature `histogram`.",
    )
    requires: tuple[str, ...] = Field(
        default=(),
        exclude_if=lambda names: not names,
        description=(
            "Features that this work requires, for a client that has named its own. "
            "Decline the ticket if one is unknown."
        ),
    )
    deadline: str = Field(description="Deadline for the update, in UTC (ISO 8601).")
    seconds: float = Field(description="Seconds until the deadline, for clients without an accurate clock.")
    heartbeat_seconds: int = Field(ge=1, description="Interval for reporting that training is in progress.")

    @property
    def is_evaluation(self) -> bool:
        """Return whether the work is only to measure the weights. Its answer is an `EvaluationAnswer`."""
        return self.measuring is not None and self.measuring.work == "evaluate"


class Heartbeat(Contract):
    """A report that a client is still training, or that it has stopped."""

    ticket: TicketId
    has_stopped: bool = Field(
        default=False,
        exclude_if=lambda has: not has,
        description="The client has failed or stops, so another one may have its seat at once.",
    )


class HeartbeatReply(Contract):
    """Response while the round is waiting for the update."""

    seconds: float = Field(description="Seconds until the deadline.")


# In this docstring, w_k is the client's weights after training, and g the global model's.
class UpdateOffer(Contract):
    """An update to send: the difference w_k - g as safetensors, in the ticket's format.

    The request is sent twice: before and after the upload.
    """

    ticket: TicketId
    num_examples: int = Field(ge=1, le=2**20)
    size: int = Field(ge=1)
    sha256: Sha256
    loss: float | None = Field(default=None, description="Mean loss over all training steps.")
    train_metrics: OwnFigures | None = optional("The figures that a trainer declares. They are shared as the loss is.")
    seconds: float | None = Field(default=None, ge=0, description="Duration of the training.")
    can_measure: bool = Field(
        default=False,
        exclude_if=lambda can: not can,
        description="For a ticket with `measuring`: the device has test examples whose tally it shares.",
    )
    tally: Tally | None = optional(
        "With `can_measure`, if the ticket wants metrics: those of its weights. "
        "The request after the upload need not repeat it."
    )


class EvaluationAnswer(Contract):
    """A device's answer to a ticket whose work is `evaluate`."""

    ticket: TicketId
    tally: Tally | None = optional("Of the ticket's weights. Without it, the device says that it cannot measure them.")


class UploadPart(Contract):
    """The URL for uploading `size` bytes of an update from `offset` on, with `PUT` and these headers."""

    offset: int = Field(ge=0)
    size: int = Field(ge=1)
    url: str
    headers: dict[str, str]


class Upload(Contract):
    """The URL for uploading an update with `PUT` and these headers."""

    url: str = Field(description="URL for a single upload of the announced bytes. Do not log it.")
    headers: dict[str, str]
    expires_at: str = Field(description="UTC, ISO 8601.")
    parts: tuple[UploadPart, ...] = Field(
        default=(),
        exclude_if=lambda parts: not parts,
        description=(
            "With `X-Part-Bytes`, instead of `url`: the next parts that are missing. "
            "Upload them in order, and offer again."
        ),
    )


class UpdateReply(Contract):
    """The update is accepted, or has to be uploaded."""

    counted: bool
    upload: Upload | None = None


class JoinableTask(Contract):
    """A task that clients can train, with the format of its examples."""

    task: Identifier
    title: str
    x: TensorSpec = Field(description="Shape and type of an example's input.")
    y: tuple[TensorSpec, ...] = Field(description="Its targets.")
    labels: tuple[str, ...]
    preprocessing: dict[str, Any] = Field(description="Conversion of an image to an input.")


class JoinableTasks(Contract):
    """All tasks that have a training program."""

    tasks: tuple[JoinableTask, ...]


# --- rows of a round in the state table ------------------------------------------------------------------------------


class StoredFile(Contract):
    """A file in ModelsBucket, or in RunsBucket."""

    key: str
    sha256: Sha256
    size: int


class OpenRound(RoundTerms):
    """The state table's row of a round that devices may join.

    It has everything that a ticket contains, so no other row is needed to give one out.

    The item also has three counters. `given` counts the tickets and `freed` those that have given up their seats, and
    their difference is at most `seats`. `received` counts the updates, and is at most `goal`.
    """

    #: The secret from which ticket ids are derived (`edgetrain.federated.invitations`).
    secret: str
    #: The token of Step Functions with which the waiting execution is continued.
    task_token: str
    #: The number of updates that ends the round.
    goal: int = Field(ge=1)
    #: The most tickets that may be held at a time. It may exceed the goal, because some devices drop out.
    seats: int = Field(ge=1)
    #: The fraction of the available clients that is drawn for a head start. After that, all may join (`is_invited`).
    share: float = Field(gt=0, le=1)
    opened_at: float
    deadline: float
    #: These five are the files of a `Ticket`, which has URLs in place of their keys.
    program: StoredFile
    spec: StoredFile
    weights: StoredFile
    files: tuple[StoredFile, ...] = Field(default=(), exclude_if=lambda files: not files)
    strategy: StoredFile | None = optional()
    #: The features that a client needs in order to run the training program.
    program_features: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    #: Set if the model decides its classes by thresholds. Only an evaluation requires the feature for that.
    has_thresholds: bool = Field(default=False, exclude_if=lambda has: not has)
    #: Set if sites are to add a score histogram to their tallies.
    wants_histogram: bool = Field(default=False, exclude_if=lambda wants: not wants)
    #: Of a private run: the most rounds that one client may take part in.
    device_rounds: int | None = optional()
    #: Set if devices are asked to measure the model, in addition to training or in place of it.
    measuring: Measuring | None = optional()
    #: If set, only these devices get a ticket.
    only_devices: tuple[Identifier, ...] | None = optional()
    #: Set if only enrolled devices, and users who could enrol one, get a ticket.
    is_for_fleet: bool = Field(default=False, exclude_if=lambda is_for: not is_for)
    #: A lower goal, if devices are absent (`CheckIn.is_absent`). This number of updates ends the round, unless a client
    #: is still working.
    enough: int | None = optional(ge=0)

    @property
    def is_evaluation(self) -> bool:
        """Return whether devices only measure the round's model. The counters are then those of tallies."""
        return self.measuring is not None and self.measuring.work == "evaluate"

    @property
    def place(self) -> float:
        """Return the number that orders this row among the run's rounds and evaluations (`place_of`)."""
        return place_of(self.round, is_evaluation=self.is_evaluation)


def place_of(round_number: int, *, is_evaluation: bool) -> float:
    """Return a number that orders a run's `OpenRound` rows: the round's number, plus a half for its evaluation.

    The evaluation of a round's model comes after that round, and before the next one, with which the run may be
    resumed.
    """
    return round_number + 0.5 if is_evaluation else round_number


class TicketRow(Contract):
    """The state table's row of a ticket, whose state only moves forward.

    A device's receipt is stored here, unlike those of functions' clients, so that one query returns all of a round.
    """

    client: Identifier
    kind: ClientKind
    given_at: float
    state: TicketState = "GIVEN"
    receipt: Receipt | None = None
    refusal: Refusal | None = None
    #: True if the work is to measure the round's model, after the round.
    is_evaluation: bool = Field(default=False, exclude_if=lambda is_evaluation: not is_evaluation)
    #: The time of its last heartbeat, or 0 if it was handed back.
    #: It is stored next to the row's JSON, not in it, and is only read together with all tickets of a round.
    seen_at: float | None = Field(default=None, exclude=True)
