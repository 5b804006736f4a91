"""The records of a run: JSON in S3, and rows in the state table.

A run writes `run.json` at its start. Each round then writes `cohort.json` (the clients that train), `sealed.json` (the updates that
count), `closed.json` (the new model) and `evaluated.json` (its metrics). Metrics from sites or devices follow in `reported.json`.
"""

from collections.abc import Iterable
from typing import Any, Final, Literal, Self

from pydantic import Field

from edgetrain import keys, limits
from edgetrain.contracts.assessment import Assessment, Caveats, PublishedResult
from edgetrain.contracts.base import LIVE_VERSION, Contract, FileEntry, Identifier, RoundNumber, Sha256, optional
from edgetrain.contracts.client_sides import CountedUpdate
from edgetrain.contracts.detectors import TRAINER_MIN_SCORE
from edgetrain.contracts.learners import LearnerSpec
from edgetrain.contracts.metrics import CLIENT_MEANS
from edgetrain.contracts.privacy.clients import RoundPrivacy, SpentPrivacy
from edgetrain.contracts.privacy.examples import ExampleUses
from edgetrain.contracts.privacy.masks import MaskedBytes, Masks
from edgetrain.contracts.privacy.peers import PeerMasks
from edgetrain.contracts.privacy.uses import RunOrigins
from edgetrain.contracts.quality import Findings, InterfaceChange
from edgetrain.contracts.run_input import RunInput
from edgetrain.contracts.sites.answers import SiteOutcome
from edgetrain.contracts.sites.run_needs import SiteNeeds
from edgetrain.contracts.tasks import Carried, ClientData, ClientSettings, RunDefaults
from edgetrain.contracts.trainers import TrainerSettings
from edgetrain.contracts.tunable import OwnFigures
from edgetrain.errors import UpdateRefused

REFUSAL_CHARACTERS: Final = 1000
#: The most clients, and the most reasons, that a remark lists.
MAX_LISTED: Final = 5
#: The kind of client that trained: a Lambda function, an enrolled device, a person's browser, or a site.
ClientKind = Literal["lambda", "device", "browser", "site"]


def is_remote(kind: ClientKind) -> bool:
    """Return whether clients of this kind train on their own machines, and not in the operator's functions."""
    return kind != "lambda"


class RunPromotion(Contract):
    """The outcome of a run's `promote`. It says whether the model went live, and why."""

    is_promoted: bool
    why: str
    audience: str | None = Field(
        default=None,
        description="Who can query a live version from sites or from a private run, and with which epsilon.",
    )
    warning: str | None = optional("The warning of the live version's verdict, if it has one.")
    interface_change: InterfaceChange | None = optional("How inputs and outputs differ from the version that was live.")
    obstacle: Literal["needs_person", "failed"] | None = optional(
        "Why the version was not promoted, if it was not found to be worse."
    )

    def words(self, version: int | None) -> str:
        """Describe the decision in one sentence, without a full stop."""
        return f"version {version} was {'promoted' if self.is_promoted else 'not promoted'}: {self.why}"


class RowResult(Contract):
    """The main metric of a round, as every caller of the API may see it. `value` is None if the round has no metrics."""

    round: RoundNumber
    metric: str
    value: float | None


class RunRow(Contract):
    """The state table's row of a run: what `edgetrain runs list` shows."""

    run_id: Identifier
    task: Identifier
    status: Literal["RUNNING", "SUCCEEDED", "FAILED"]
    execution_arn: str
    created_at: str
    rounds: int
    rounds_done: int = 0
    model_version: int | None = None
    error: str | None = None
    cause: str | None = None
    #: The executions that owned the run before `execution_arn`. None of them can take it back, however late its StartRun is repeated.
    earlier_executions: tuple[str, ...] = ()
    #: True if sites or devices report the metrics of each round's model, which they do in the next round.
    is_reported: bool = Field(default=False, exclude_if=lambda is_reported: not is_reported)
    promotion: RunPromotion | None = optional("The decision about `model_version`, if the run has `promote`.")
    #: Copies from the run's records, by which the list of runs is searched and sorted. Earlier versions wrote neither.
    strategy: str | None = optional("The name of the strategy, or of the learner.")
    result: RowResult | None = optional("The main metric of the last round that was measured.")
    deleted_at: str | None = optional("When `edgetrain prune` deleted the run. Only its records are left.")


class NumberFormat(Contract):
    """The fixed-point format of a round's sums, set before the training. `masked_bytes` is only present if updates are masked."""

    cohort_size: int = Field(ge=1, le=limits.MAX_COHORT)
    max_abs_delta: float
    max_examples: int
    fraction_bits: int
    masked_bytes: MaskedBytes | None = Field(
        default=None,
        exclude_if=lambda size: size is None,
        description="With secure aggregation: bytes per whole number of an update.",
    )
    masked_noise: int | None = Field(
        default=None,
        exclude_if=lambda noise: noise is None,
        description="With secure aggregation and privacy: standard deviation of the noise that the mask keeper adds, in steps of the sum.",
    )


class MeasuredAs(Contract):
    """The plan for evaluating a version that does not fit the task's current program (ADR 67)."""

    model: Literal["export", "carried", "own_program"]
    caveats: Caveats = ()


class RunRecord(Contract):
    """`run.json`: the run's input with all defaults filled in, and the exact versions that the run uses."""

    run_id: Identifier
    task: Identifier
    input: RunInput
    client: ClientSettings
    dataset_id: Identifier
    index_key: str
    program_id: Identifier
    initial_sha256: Sha256
    execution_arn: str
    created_at: str
    code_version: str
    #: The number of clients in the data. Earlier versions did not write it.
    clients: int | None = None
    #: How updates are masked, if the run has secure aggregation.
    masks: Masks | PeerMasks | None = Field(default=None, exclude_if=lambda masks: masks is None)
    #: The size of the model, if the run is private and has secure aggregation.
    parameters: int | None = Field(default=None, exclude_if=lambda parameters: parameters is None)
    #: The task's defaults for runs, with which the input was filled in.
    defaults: RunDefaults | None = Field(default=None, exclude_if=lambda defaults: defaults is None)
    #: In a private run: whether its task and metrics come from public data or have noise. Earlier versions did not write it.
    origins: RunOrigins | None = optional()
    trainer: Sha256 | None = optional("The hash of the task's code, if it has its own trainer.")
    trainer_settings: TrainerSettings = None
    learner: LearnerSpec | None = optional("The task's learner, such as trees, if it has one.")
    client_means: tuple[str, ...] | None = optional(
        "With a trainer: the metrics that are means over clients. Earlier versions did not write it."
    )
    #: What clients need for the run's program (`edgetrain.federated.protocol.features`).
    program_features: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    #: With `example_privacy`: how the task and the base version have already used the examples.
    example_uses: ExampleUses | None = optional()
    site_needs: SiteNeeds | None = optional()
    masks_note: str | None = optional(
        "With a learner: that its sums are masked by default, or why they are not masked."
    )
    #: The number of examples of all clients, if the strategy may need the fraction that took part in a round.
    examples: int | None = optional()
    #: True if the run asks its devices for metrics (`RunInput.asks_devices`).
    devices_report: bool = Field(default=False, exclude_if=lambda asks: not asks)
    base_result: PublishedResult | None = optional(
        "Without rounds: the result with which the measured version was published."
    )
    measured_as: MeasuredAs | None = optional()
    #: Empty if the run begins with the bytes of its base version, or has none.
    carried: Carried = ()
    #: True if half of the test set chooses the best round, and the other half gives the metrics.
    divides_test_set: bool = Field(default=False, exclude_if=lambda divides: not divides)

    @property
    def is_reported(self) -> bool:
        """Return whether sites or devices are asked for the metrics of the run's models."""
        return self.input.sites_report or self.devices_report

    def fill_defaults(self, given: RunInput) -> RunInput:
        """Return the input with its unset fields filled in as they were when this run started."""
        if given.base_version == LIVE_VERSION and self.input.base_version is not None:
            given = given.model_copy(update={"base_version": self.input.base_version})
        filled = given.fitted_to(self.clients, self.defaults)
        if self.learner is not None and "secure_aggregation" not in given.model_fields_set:
            filled = filled.model_copy(update={"secure_aggregation": self.input.secure_aggregation})
        return filled if self.site_needs is None else self.site_needs.filled_into(filled)

    @property
    def method(self) -> str:
        """Return the name of the run's learner, or else of its strategy."""
        return self.input.strategy.name if self.learner is None else self.learner.name

    @property
    def is_protected(self) -> bool:
        """Return whether the run has privacy, for whole clients or for single examples."""
        return self.input.privacy is not None or self.input.example_privacy is not None

    def means_among(self, metrics: Iterable[str]) -> tuple[str, ...]:
        """Return those of `metrics` that are means of the clients' values.

        Records of earlier versions do not list them. There, every metric that the clients of a trainer reported is such a mean.
        """
        if self.client_means is None:
            return tuple(metrics) if self.trainer is not None and self.is_reported else ()
        return tuple(name for name in metrics if name in self.client_means)

    def quorum_of(self, drawn: int, refusals: Iterable[str] = ()) -> int:
        """Return how many updates a round with `drawn` clients needs: the input's quorum, or more if secure aggregation requires it."""
        return max(self.input.quorum_of(drawn, refusals), 0 if self.masks is None else self.masks.fewest)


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

    `clients` are those that functions train. Devices join while the round is open, as many as `number_format` has room for.

    It is written once, and read again by an execution that resumes the run. The deadline differs then, so it is passed
    with the execution (`SelectedCohort.deadline`).
    """

    run_id: Identifier
    round: RoundNumber
    clients: tuple[ClientData, ...]
    base: ModelPointer
    number_format: NumberFormat
    started_at: float
    #: The rates of this round, if the run has schedules for them. Otherwise those of the run apply (`edgetrain.federated.schedules`).
    client_learning_rate: float | None = None
    server_learning_rate: float | None = None
    privacy: RoundPrivacy | None = Field(default=None, exclude_if=lambda privacy: privacy is None)
    #: If clients keep state: the last counted update of each that has trained before.
    last_updates: dict[Identifier, CountedUpdate] = Field(default_factory=dict, exclude_if=lambda updates: not updates)

    @property
    def seeded_privacy(self) -> RoundPrivacy | None:
        """Return the privacy settings if the round needs the run's secret: not if clients or the mask keeper add the noise."""
        if self.privacy is None or self.privacy.where == "client" or self.number_format.masked_noise is not None:
            return None
        return self.privacy

    def member(self, client: str) -> ClientData | None:
        """Return a client's data, or None if the client is not in this cohort."""
        return next((member for member in self.clients if member.client == client), None)


class Receipt(Contract):
    """The state table's row that confirms a client's stored update, or its evaluation counts in the final evaluation."""

    run_id: Identifier
    round: RoundNumber
    client: Identifier
    key: str
    version_id: str
    sha256: Sha256
    size: int = Field(ge=0)
    num_examples: int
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
        """Return the row for a refused update. The message is truncated, because it may quote long text from the uploaded file."""
        return cls(
            run_id=run_id,
            round=round_number,
            client=error.client,
            error=type(error).__name__,
            message=str(error)[:REFUSAL_CHARACTERS],
            kind=kind,
        )


class Tile(Contract):
    """The part of a round's aggregation that one function computes: the accepted updates from `start` up to, but excluding, `stop`.

    A robust rule, such as the median, needs all updates at once, so its tile covers the corresponding fraction of the parameters.
    """

    index: int = Field(ge=0)
    start: int = Field(ge=0)
    stop: int = Field(ge=1)


class PricedFunctions(Contract):
    """The architecture and memory of a round's Lambda functions, which determine their price. Defaults are not stored."""

    architecture: Literal["x86_64", "arm64"] = Field(
        default="x86_64", exclude_if=lambda architecture: architecture == "x86_64"
    )
    #: The settings `client_memory_size` and `server_memory_size`. Earlier versions did not write them.
    client_mb: int = Field(default=limits.LAMBDA_VCPU_MB, ge=1, exclude_if=lambda mb: mb == limits.LAMBDA_VCPU_MB)
    server_mb: int = Field(default=limits.LAMBDA_VCPU_MB, ge=1, exclude_if=lambda mb: mb == limits.LAMBDA_VCPU_MB)


class SealedRound(PricedFunctions):
    """`sealed.json`: the final list of the updates that count in a round. It is written once, so later updates are ignored."""

    run_id: Identifier
    round: RoundNumber
    accepted: tuple[Receipt, ...]
    refused: tuple[Refusal, ...]
    tiles: tuple[Tile, ...]
    sealed_at: float
    #: Number of devices and browsers that had a ticket. Those that sent nothing are neither accepted nor refused.
    tickets: int = Field(default=0, ge=0)
    #: Unless the round is private: the number of tickets that were returned or abandoned, and the clients that were still working.
    lost: int = Field(default=0, ge=0, exclude_if=lambda lost: not lost)
    late: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda late: not late)
    #: With secure aggregation: the accepted clients' seeds, which only the mask keeper can open.
    seeds: dict[Identifier, str] = Field(default_factory=dict, exclude_if=lambda seeds: not seeds)
    sites: tuple[SiteOutcome, ...] = Field(default=(), exclude_if=lambda sites: not sites)


class TileResult(Contract):
    """One tile's partial sum: raw little-endian int64, tensors in the global model's order, then the wholes of statistics
    (`edgetrain.federated.sums.large_numbers`). Earlier versions wrote no wholes, and no `size`.

    For a robust rule it is the combination of all updates for the tile's parameters, as raw little-endian float64. The other
    fields describe the tile's own updates in either case.
    """

    tile: Tile
    key: str
    version_id: str
    sha256: Sha256
    size: int | None = None
    examples: int = Field(ge=0)
    weight: int = Field(ge=0)
    accepted: tuple[Identifier, ...]
    refused: tuple[Refusal, ...]
    #: With an adaptive clip norm: the number of accepted updates that were below it.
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

    Three checksums chain a run's records. `previous_sha256` is that of the previous round's `closed.json`, or of `run.json` in the first
    round. `cohort_sha256` and `sealed_sha256` are those of this round's `cohort.json` and `sealed.json`. Earlier versions wrote none.
    With secure aggregation, `masks` points to the mask keeper's answer, which is needed to unmask the sum of the updates.
    """

    round: RoundNumber
    base: ModelPointer
    next: ModelPointer
    updates: tuple[UpdateEntry, ...]
    refused: tuple[Refusal, ...]
    examples: int
    train_loss: float | None
    train_metrics: OwnFigures | None = optional()
    started_at: float
    closed_at: float
    state: tuple[StatePointer, ...] = ()
    privacy: SpentPrivacy | None = Field(default=None, exclude_if=lambda privacy: privacy is None)
    previous_sha256: Sha256 | None = None
    cohort_sha256: Sha256 | None = None
    sealed_sha256: Sha256 | None = None
    masks: ModelPointer | None = Field(default=None, exclude_if=lambda pointer: pointer is None)


class ClientEvaluation(Contract):
    """The metrics of the round's model on one client's own test data, and in a personalised run those of the client's own model."""

    client: Identifier
    examples: int = Field(ge=1)
    metrics: dict[str, float]
    personal: dict[str, float] | None = optional()


class MetricSpread(Contract):
    """One metric over the evaluated clients (`edgetrain.models.runtime.metrics.evaluation`)."""

    clients: int = Field(ge=1)
    mean: float = Field(description="Mean with equal weights for all clients.")
    weighted_mean: float = Field(description="Mean with equal weights for all examples.")
    p10: float
    p50: float
    p90: float
    worst: float
    worst_client: Identifier
    undefined: int = Field(
        default=0,
        ge=0,
        exclude_if=lambda count: not count,
        description="Further clients, for which the metric is undefined, such as the recall without a positive example.",
    )


class RoundCost(PricedFunctions):
    """The cost of a round, and of its run until then, at AWS's list prices (`edgetrain.server.reports.costs`)."""

    round_dollars: float = Field(ge=0)
    run_dollars: float = Field(ge=0)

    def leaves_room_in(self, budget: float | None, factor: float = 1.0) -> bool:
        """Return True if another round that costs `factor` times as much as this one fits into a run's budget."""
        return budget is None or self.run_dollars + factor * self.round_dollars <= budget


class BestRound(Contract):
    """The round with the best `value` of the task's first metric on the validation examples."""

    round: RoundNumber
    metric: str
    value: float


class EvaluatedRound(Contract):
    """`evaluated.json`: the closed round with its metrics on the test set, and on clients' own test data.

    `cost` is set if the run has a budget, and `statistics` if clients keep theirs: those of the test set, with which the
    model was measured and is published. `min_score` and `doubt_score` are a detector's thresholds, chosen on the validation images
    if the round may be the run's last.
    """

    closed: ClosedRound
    metrics: dict[str, float]
    evaluated_at: float
    clients: tuple[ClientEvaluation, ...] = ()
    spread: dict[str, MetricSpread] = Field(default_factory=dict)
    personal_spread: dict[str, MetricSpread] = Field(default_factory=dict, exclude_if=lambda spread: not spread)
    cost: RoundCost | None = None
    statistics: ModelPointer | None = Field(default=None, exclude_if=lambda pointer: pointer is None)
    min_score: float | None = Field(default=None, exclude_if=lambda score: score is None)
    doubt_score: float | None = optional()
    best: BestRound | None = optional("With `keep` `best`: the best round until this one.")
    importance: dict[str, float] | None = optional("For trees: the largest shares that columns have of the gain.")
    #: True if sites or devices will report this model's metrics (`ReportedRound`).
    is_reported: bool = Field(default=False, exclude_if=lambda is_reported: not is_reported)


class ReportedRound(Contract):
    """`reported.json`: the metrics of a round's model on the test sets of sites or devices, as reported. Nobody can recompute them.

    `metrics` are those of all `examples` of these `sites` or `devices` together. If there are none, `why` has the reason. `left_out` says
    by client why its tally is not in the sum. `clients` are the sites that also share their own metrics.
    `min_score` and `doubt_score` are a detector's thresholds, chosen on the same examples.

    A run without rounds has its results in this record, also those on the imported test set; `min_score` is then the version's.
    """

    round: RoundNumber
    metrics: dict[str, float]
    examples: int = Field(ge=0)
    sites: tuple[Identifier, ...]
    devices: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda devices: not devices)
    left_out: dict[Identifier, str] = Field(default_factory=dict, exclude_if=lambda reasons: not reasons)
    why: str | None = optional()
    deviation: float | None = optional(
        "If sites have added noise: its standard deviation in `metrics`. `examples` has noise, too."
    )
    clients: tuple[ClientEvaluation, ...]
    spread: dict[str, MetricSpread]
    personal_spread: dict[str, MetricSpread] = Field(default_factory=dict, exclude_if=lambda spread: not spread)
    min_score: float | None = optional()
    doubt_score: float | None = optional()
    findings: Findings | None = optional("What the score threshold of a run's last detector gives.")
    assessment: Assessment | None = optional("What the tallies show about a run's last model, if it is no detector.")
    caveats: Caveats = ()

    def remarks(self) -> list[str]:
        """Return a line for each reason why clients were left out of the metrics, and one that explains missing metrics."""
        clients: dict[str, list[str]] = {}
        for client, reason in self.left_out.items():
            clients.setdefault(reason, []).append(client)
        remarks = []
        for reason, names in list(clients.items())[:MAX_LISTED]:
            listed = ", ".join(names[:MAX_LISTED])
            if len(names) > MAX_LISTED:
                listed += f" and {len(names) - MAX_LISTED} more"
            remarks.append(f"{listed} left out of the metrics: {reason}")
        if self.why is not None:
            remarks.append(f"no reported metrics: {self.why}")
        return remarks


class GoldenTest(Contract):
    """The expected detections in a test image among a version's files. Devices test a version with it before they use it.

    Rows [class, score, xmin, ymin, xmax, ymax]. A score may be off by `score_tolerance`, an edge by `box_tolerance`: machines round
    differently.
    """

    picture: str
    detections: tuple[tuple[int, float, float, float, float, float], ...] = Field(min_length=1)
    score_tolerance: float = Field(default=0.05, ge=0, le=1)
    box_tolerance: float = Field(default=0.03, ge=0, le=1)


class Manifest(Contract):
    """A published version: its files, its metrics and its origin."""

    format: Literal[1] = 1
    task: Identifier
    version: int = Field(ge=1)
    created_at: str
    files: tuple[FileEntry, ...]
    metrics: dict[str, float]
    lineage: dict[str, Any]
    #: The self-test for devices. Only pretrained detectors have one, and those that earlier releases have trained centrally.
    golden: GoldenTest | None = None

    @property
    def has_trainer(self) -> bool:
        """Return whether the version was trained by a task's own code."""
        return any(file.name == keys.TRAINER_FILE for file in self.files)

    @property
    def trainer_min_score(self) -> float | None:
        """Return the score threshold, if the version is a trainer's detector."""
        score = self.lineage.get(TRAINER_MIN_SCORE)
        return score if isinstance(score, float) else None

    @property
    def client_means(self) -> tuple[str, ...]:
        """Return the metrics that are means of the clients' values. If an earlier manifest lists none, all of a trainer's are."""
        return tuple(self.lineage.get(CLIENT_MEANS, self.metrics if self.has_trainer else ()))


class VersionAccess(Contract):
    """`access.json`: an operator's decision whether everybody who can sign in may download a version."""

    is_open: bool
    decided_at: str


class ServedPointer(Contract):
    """`served.json`: the version of a task that its endpoint serves, as it was promoted (docs/adr/0008)."""

    task: Identifier
    version: int = Field(ge=1)
    #: The checksum of the version's manifest, which contains the checksum of every file.
    manifest_sha256: Sha256
    promoted_at: str
