"""`Participants`, the interface between the steps of a round and each kind of client, and the check of a receipt.

InviteDevices calls `invite`. SealRound calls `collect` to see whether there are enough updates, and then `close`.
EvaluateModel calls `read_reports` for the metrics that the clients have measured.

A *receipt* names a client's stored update, and a *refusal* says why the client has none that counts. A *ticket* is a
device's or site's permission to send an update in one round.

The *kinds* are `Functions` (imported clients, which Lambda functions train), `Devices` and `Sites`. Clients of the last
two are *remote*. A round's `Cohort` lists its imported clients, and its *quorum* is the minimum number of accepted
updates. An update's *weight* is 1 or its number of examples, depending on the strategy's weighting.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar, Final, Self

from edgetrain import keys
from edgetrain.contracts import (
    ClientData,
    Cohort,
    InviteDevicesRequest,
    LastEvaluation,
    Measuring,
    OwnMetrics,
    Receipt,
    Refusal,
    RoundRequest,
    RunRecord,
    SealRoundRequest,
    SiteOutcome,
    SiteTerms,
    Tally,
    TicketRow,
)
from edgetrain.errors import (
    UpdateChecksumDiffers,
    UpdateForAnotherRound,
    UpdateMissing,
    UpdateRefused,
    WrongNumExamples,
)
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.sites import Wake

#: Concurrent requests, one for each client. Each mostly waits for a few milliseconds.
REQUESTS_AT_ONCE: Final = 16


@dataclass(frozen=True)
class InvitationResult:
    """The result of inviting clients: how many could join the round, and whether there is none left to wait for."""

    #: For devices this is an estimate, for sites their number in the run, and for functions 0.
    available: int
    is_done: bool


@dataclass(frozen=True)
class CollectedUpdates:
    """A round's updates so far.

    `verdicts` has a receipt or a refusal for each, `tickets` is the number of tickets issued, and `outcomes` says how
    each site's work ended.
    """

    verdicts: tuple[Receipt | Refusal, ...]
    tickets: int = 0
    outcomes: tuple[SiteOutcome, ...] = ()
    #: The tickets that have neither an update nor a refusal.
    unanswered: tuple[TicketRow, ...] = ()
    #: The cause of each device that has declined the round. They are read only if too few devices have sent an update.
    declines: tuple[str, ...] = ()

    @classmethod
    def join(cls, parts: Sequence[Self]) -> Self:
        """Merge what was collected from several kinds of clients, keeping the order. `declines` are left out."""
        return cls(
            tuple(verdict for part in parts for verdict in part.verdicts),
            sum(part.tickets for part in parts),
            tuple(outcome for part in parts for outcome in part.outcomes),
            tuple(ticket for part in parts for ticket in part.unanswered),
        )

    @property
    def accepted(self) -> list[Receipt]:
        return [verdict for verdict in self.verdicts if isinstance(verdict, Receipt)]

    @property
    def refused(self) -> list[Refusal]:
        return [verdict for verdict in self.verdicts if isinstance(verdict, Refusal)]


@dataclass(frozen=True)
class MetricReports:
    """The clients' evaluations of one model.

    Attributes:
        terms: the request that they answer.
        tallies: by client, the counts that are summed into metrics.
        why_none: the reason to show if no client has sent a tally.
        own: by site, the metrics on its data alone, if it shares them.
    """

    terms: SiteTerms | Measuring
    tallies: Mapping[str, Tally]
    why_none: str
    #: Why a tally that was announced is missing.
    left_out: Mapping[str, str] = field(default_factory=dict)
    own: Mapping[str, OwnMetrics] = field(default_factory=dict)
    #: The names of the devices that have not come to a final evaluation.
    missing: tuple[str, ...] = ()


class Participants(ABC):
    """The clients of one kind in a run."""

    #: A client that keeps a state between rounds continues from its last accepted update. If this is True, the run's
    #: records list that update for each client. Devices set it to False, because their registry has it.
    are_known_to_run: ClassVar[bool] = True

    def __init__(self, run: RunRecord) -> None:
        self.run = run

    @abstractmethod
    def invite(
        self, stores: RoundStores, request: InviteDevicesRequest, now: float, wake: Wake | None
    ) -> InvitationResult:
        """Offer the round's work to the clients. It is called again when an execution resumes the run.

        `wake` notifies a site of its work. The other kinds of clients ignore it.
        """

    @abstractmethod
    def collect(self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest) -> CollectedUpdates:
        """Accept or refuse each update that has arrived. The round stays open."""

    @abstractmethod
    def close(
        self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest, first: CollectedUpdates
    ) -> CollectedUpdates:
        """Stop accepting updates, and return the final receipts and refusals.

        `first` is what `collect` returned for this kind of client before the round was closed.
        """

    @abstractmethod
    def compute_total_weight(self, weight: int) -> int | None:
        """Return the weight of all clients of the run, or None if it is unknown.

        `weight` is that of a round's updates.
        """

    def describe_absence(self, collected: CollectedUpdates) -> str:
        """Explain, for a quorum error, why clients are missing without a refusal, or return ""."""
        return ""

    def record_missing(self, stores: RoundStores, collected: CollectedUpdates, now: float) -> tuple[str, ...]:
        """Spare later rounds the wait for clients that have not come, and return the names that may be published."""
        return ()

    def require_quorum(self, collected: CollectedUpdates, number: int, missing: tuple[str, ...]) -> None:  # noqa: B027
        """Raise `QuorumNotReached` if this kind has a separate quorum, and round `number` misses it.

        `missing` is the result of `record_missing`.
        """

    @property
    def silence_seconds(self) -> int:
        """Return how long the state machine waits without any sign of a device: half of the whole wait, rounded up.

        Sites override this with the whole wait, because they send no heartbeat while they train.
        """
        return -(-self.run.input.device_wait_seconds // 2)

    def plan_last_evaluation(self, rounds_done: int) -> LastEvaluation | None:
        """Return the round and the time limit for the clients' evaluation of the final model, if they evaluate it."""
        return None

    def read_reports(self, stores: RoundStores, request: RoundRequest) -> MetricReports:
        """Return the evaluations that the clients sent in a sealed round.

        With `request.is_last`, end and read the final evaluation.
        """
        raise NotImplementedError(f"{type(self).__name__} report no metrics")


def judge_receipt(
    stores: RoundStores, cohort: Cohort, member: ClientData | None, receipt: Receipt, checked: Mapping[str, Receipt]
) -> Receipt | Refusal:
    """Return the receipt if it matches the stored update, or else a refusal.

    `member` is the client's entry in the cohort, or None for a remote client.
    `checked` has, by client, the receipts that have already passed. An equal receipt is not checked again.
    """
    try:
        if receipt != checked.get(receipt.client):
            _check_receipt(stores, cohort, member, receipt)
    except UpdateRefused as error:
        return Refusal.of(cohort.run_id, cohort.round, error, receipt.kind)
    return receipt


def choose_concurrency(stores: RoundStores) -> int:
    """Return how many requests for clients run concurrently: one if the store needs no network (`ahead` is 0)."""
    return REQUESTS_AT_ONCE if stores.runs.ahead else 1


def _check_receipt(stores: RoundStores, cohort: Cohort, member: ClientData | None, receipt: Receipt) -> None:
    """Check a receipt without reading the update. S3 has already checked the SHA-256 during the upload.

    `member` is None for a remote client.
    Only that client knows its number of examples, which was bounded when it was reported.
    """
    client = receipt.client
    if receipt.key != keys.update(cohort.run_id, cohort.round, client):
        raise UpdateForAnotherRound(f"the receipt refers to {receipt.key}", client=client)
    if member is not None and not member.may_have(receipt.num_examples):
        raise WrongNumExamples(
            f"num_examples is {receipt.num_examples}, but the data index has {member.num_examples}", client=client
        )
    stored = stores.runs.find(receipt.key, version_id=receipt.version_id)
    if stored is None:
        raise UpdateMissing(f"{receipt.key} has no version {receipt.version_id}", client=client)
    if stored.size != receipt.size or stored.sha256 != receipt.sha256:
        raise UpdateChecksumDiffers(
            f"the receipt names {receipt.size} bytes with SHA-256 {receipt.sha256}; stored are {stored.size} bytes "
            f"with {stored.sha256 or 'no SHA-256'}",
            client=client,
        )
