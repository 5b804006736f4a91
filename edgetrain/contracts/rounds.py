"""The records of one round's training, in the order in which the round writes them.

1. SelectClients writes `cohort.json` (`Cohort`): the clients that train, and the format of the sums.
2. Each client stores its update and a `Receipt`, or gets a `Refusal`.
3. SealRound writes `sealed.json` (`SealedRound`): the updates that count, divided into *tiles*.
4. AggregateTile sums each tile (`TileResult`).
5. CloseRound writes `closed.json` (`ClosedRound`), which points to the new global model.

Each file is written only once, so a step that runs twice continues with the first result. `round_metrics.py` has the
records of measuring the model.

The steps are in `edgetrain/server/rounds/`. In these records, `key` and `version_id` locate an object and its version
in S3, and fields that end in `_at` are seconds since 1970.
"""

from typing import Final, Literal, Self

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, RoundNumber, Sha256, optional
from edgetrain.contracts.client_sides import CountedUpdate
from edgetrain.contracts.datasets import ClientData
from edgetrain.contracts.privacy.clients import RoundPrivacy, SpentPrivacy
from edgetrain.contracts.privacy.masks import MaskedBytes
from edgetrain.contracts.sites.answers import SiteOutcome
from edgetrain.contracts.tunable import OwnFigures
from edgetrain.errors import UpdateRefused

#: The length to which a refusal's message is cut.
REFUSAL_CHARACTERS: Final = 1000
#: The kind of client that trained: a Lambda function, an enrolled device, a person's browser, or a site.
ClientKind = Literal["lambda", "device", "browser", "site"]


def is_remote(kind: ClientKind) -> bool:
    """Return whether clients of this kind train on their own machines, and not in the operator's functions."""
    return kind != "lambda"


class NumberFormat(Contract):
    """The fixed-point format of a round's sums, which is set before the training.

    `masked_bytes` is present only if updates are masked.
    """

    # The sums cannot overflow with up to `cohort_size` updates, each from at most `max_examples` examples and with no
    # number beyond +-`max_abs_delta` (`edgetrain.federated.sums.number_format`).
    cohort_size: int = Field(ge=1, le=limits.MAX_COHORT)
    max_abs_delta: float
    max_examples: int
    # Numbers are multiplied by 2^fraction_bits and rounded to integers. One *step* of the sum is 2^-fraction_bits.
    fraction_bits: int
    masked_bytes: MaskedBytes | None = Field(
        default=None,
        exclude_if=lambda size: size is None,
        description="With secure aggregation: bytes per whole number of an update.",
    )
    masked_noise: int | None = Field(
        default=None,
        exclude_if=lambda noise: noise is None,
        description=(
            "With secure aggregation and privacy: standard deviation of the noise that the mask keeper adds, "
            "in steps of the sum."
        ),
    )


class ModelPointer(Contract):
    """A global model in RunsBucket, or its statistics."""

    key: str
    sha256: Sha256


class StatePointer(Contract):
    """One array of a strategy's state after a round: raw little-endian float64, tensors in the global model's order."""

    name: str
    key: str
    sha256: Sha256


class ClientBatch(Contract):
    """Clients that one invocation trains, one after the other (an item of the Distributed Map)."""

    index: int = Field(ge=0)
    clients: tuple[Identifier, ...] = Field(min_length=1)


class Cohort(Contract):
    """`cohort.json`: the clients that train in this round, their data and the number format.

    `clients` are those that functions train.
    Devices join while the round is open, as many as `number_format` has room for.

    It is written once, and read again by an execution that resumes the run. The deadline differs then, so it is passed
    with the execution (`SelectedCohort.deadline`).
    """

    run_id: Identifier
    round: RoundNumber
    clients: tuple[ClientData, ...]
    #: The global model from which this round's clients start.
    base: ModelPointer
    number_format: NumberFormat
    started_at: float
    #: The rates of this round, if the run has schedules for them.
    #: Otherwise those of the run apply (`edgetrain.federated.schedules`).
    client_learning_rate: float | None = None
    server_learning_rate: float | None = None
    privacy: RoundPrivacy | None = Field(default=None, exclude_if=lambda privacy: privacy is None)
    #: If clients keep state between rounds: each one's last update that has counted. Its round and checksum identify
    #: the stored state from which the client continues.
    last_updates: dict[Identifier, CountedUpdate] = Field(default_factory=dict, exclude_if=lambda updates: not updates)

    @property
    def seeded_privacy(self) -> RoundPrivacy | None:
        """Return the privacy settings if the round's noise is drawn from the run's secret seed, and otherwise None.

        The seed is not used if the clients or the mask keeper add the noise.
        """
        if self.privacy is None or self.privacy.where == "client" or self.number_format.masked_noise is not None:
            return None
        return self.privacy

    def member(self, client: str) -> ClientData | None:
        """Return a client's data, or None if the client is not in this cohort."""
        for member in self.clients:
            if member.client == client:
                return member
        return None


class Receipt(Contract):
    """The state table's row that confirms a client's stored update, or its counts in the final evaluation."""

    run_id: Identifier
    round: RoundNumber
    client: Identifier
    key: str
    version_id: str
    sha256: Sha256
    size: int = Field(ge=0)
    num_examples: int
    # The client's training loss, the figures that the task's own trainer reports, and the duration of the work.
    loss: float | None = None
    train_metrics: OwnFigures | None = optional()
    seconds: float | None = None
    kind: ClientKind = "lambda"
    #: True for a device that has test examples, and shares their tally.
    can_measure: bool = Field(default=False, exclude_if=lambda can: not can)


class Refusal(Contract):
    """The state table's row of an update that does not count. `error` is a class name of `errors`."""

    run_id: Identifier
    round: RoundNumber
    client: Identifier
    error: str
    message: str
    kind: ClientKind = "lambda"

    @classmethod
    def of(cls, run_id: str, round_number: int, error: UpdateRefused, kind: ClientKind = "lambda") -> Self:
        """Return the row for a refused update.

        The message is truncated, because it may quote long text from the uploaded file.
        """
        return cls(
            run_id=run_id,
            round=round_number,
            client=error.client,
            error=type(error).__name__,
            message=str(error)[:REFUSAL_CHARACTERS],
            kind=kind,
        )


class Tile(Contract):
    """The part of a round's aggregation that one function computes.

    It has the accepted updates from `start` up to, but excluding, `stop`. A robust rule, such as the median, needs all
    updates at once, so its tile covers the corresponding fraction of the parameters.
    """

    index: int = Field(ge=0)
    start: int = Field(ge=0)
    stop: int = Field(ge=1)


class PricedFunctions(Contract):
    """The architecture and memory of a round's Lambda functions, which determine their price.

    Defaults are not stored.
    """

    architecture: Literal["x86_64", "arm64"] = Field(
        default="x86_64", exclude_if=lambda architecture: architecture == "x86_64"
    )
    #: The settings `client_memory_size` and `server_memory_size`.
    client_mb: int = Field(default=limits.LAMBDA_VCPU_MB, ge=1, exclude_if=lambda mb: mb == limits.LAMBDA_VCPU_MB)
    server_mb: int = Field(default=limits.LAMBDA_VCPU_MB, ge=1, exclude_if=lambda mb: mb == limits.LAMBDA_VCPU_MB)


class SealedRound(PricedFunctions):
    """`sealed.json`: the final list of the updates that count in a round.

    It is written once, so later updates are ignored.
    """

    run_id: Identifier
    round: RoundNumber
    accepted: tuple[Receipt, ...]
    refused: tuple[Refusal, ...]
    tiles: tuple[Tile, ...]
    sealed_at: float
    #: Number of devices and browsers that had a ticket. Those that sent nothing are neither accepted nor refused.
    tickets: int = Field(default=0, ge=0)
    #: Unless the round is private: the number of tickets that were returned or abandoned,
    #: and the clients that were still working.
    lost: int = Field(default=0, ge=0, exclude_if=lambda lost: not lost)
    late: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda late: not late)
    #: If the round has too few updates and is not private: the names of some of the devices that were absent.
    missing_devices: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    #: With secure aggregation: the seeds of the accepted clients' masks, which only the mask keeper can decrypt.
    seeds: dict[Identifier, str] = Field(default_factory=dict, exclude_if=lambda seeds: not seeds)
    #: For each site of the round: whether it could be reached, and what it answered.
    sites: tuple[SiteOutcome, ...] = Field(default=(), exclude_if=lambda sites: not sites)


# *Statistics* are the moving means and variances of normalisation layers. They can exceed the fixed-point range, so
# each is summed in two parts: a rounded quotient, its *whole part*, and a remainder in the tensor's own place.
class TileResult(Contract):
    """The record of one tile's partial sum, which is the object at `key`.

    That object is raw little-endian int64: the tensors in the global model's order, then the whole parts of statistics
    (`edgetrain.federated.sums.large_numbers`).

    For a robust rule it is the combination of all updates for the tile's parameters, as raw little-endian float64.
    The other fields describe the tile's own updates in either case.
    """

    tile: Tile
    key: str
    version_id: str
    sha256: Sha256
    #: None stands for eight bytes for each parameter, and so for no whole parts.
    size: int | None = None
    examples: int = Field(ge=0)
    # The sum of the accepted updates' weights in the mean: their examples, or 1 each with uniform weighting.
    weight: int = Field(ge=0)
    accepted: tuple[Identifier, ...]
    refused: tuple[Refusal, ...]
    #: In a private run whose clip norm adapts from round to round: the number of accepted updates below that norm.
    unclipped: int | None = Field(default=None, exclude_if=lambda count: count is None)


class UpdateEntry(Contract):
    """An update that is part of a round's average."""

    client: Identifier
    key: str
    version_id: str
    sha256: Sha256
    num_examples: int
    kind: ClientKind = "lambda"


class ClosedRound(Contract):
    """`closed.json`: the result of a round, and the objects from which it was made.

    Three checksums chain a run's records. `previous_sha256` is that of the previous round's `closed.json`,
    or of `run.json` in the first round. `cohort_sha256` and `sealed_sha256` are those of this round's `cohort.json` and
    `sealed.json`.
    With secure aggregation, `masks` points to the mask keeper's answer,
    which is needed to unmask the sum of the updates.
    """

    round: RoundNumber
    #: The global model before the round, and after it.
    base: ModelPointer
    next: ModelPointer
    updates: tuple[UpdateEntry, ...]
    refused: tuple[Refusal, ...]
    examples: int
    train_loss: float | None
    train_metrics: OwnFigures | None = optional()
    started_at: float
    closed_at: float
    #: What the strategy carries into the next round, such as its moments.
    state: tuple[StatePointer, ...] = ()
    privacy: SpentPrivacy | None = Field(default=None, exclude_if=lambda privacy: privacy is None)
    previous_sha256: Sha256
    cohort_sha256: Sha256
    sealed_sha256: Sha256
    masks: ModelPointer | None = Field(default=None, exclude_if=lambda pointer: pointer is None)
    #: As in `sealed.json`.
    missing_devices: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
