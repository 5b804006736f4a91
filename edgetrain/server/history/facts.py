"""The facts of a run from which reports, costs and plans are made.

These classes only hold data. `reading.py` fills them from a run's stored records, and `redaction.py` removes what a
private run must not show. So the code in `server/reports/` is made of pure functions of a `RunFacts`.

A round is *closed* once its next global model is computed, and *evaluated* once that model is measured. The
`open_round` is the one in progress. A `Refusal` says why a client's update did not count.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from edgetrain.aws.architectures import Architecture
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.contracts import (
    DataIndex,
    PrivacyCondition,
    Refusal,
    RunRecord,
    RunRow,
    SealedRound,
    TaskSpec,
)
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.evaluations import Evaluation
from edgetrain.contracts.results import RunQuality
from edgetrain.contracts.round_metrics import RoundChoice
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.declines import Measured
from edgetrain.models.evaluation.verdicts import add_history, verdict_of
from edgetrain.server.history.rounds import RoundInProgress, RoundSummary


@dataclass(frozen=True, kw_only=True)
class CountedRound:
    """The work that a round has caused, from which its cost is computed. The round may be closed, open or planned.

    Times are seconds since 1970, UTC. Those before a pause are moved past it.

    Attributes:
        clients: The clients that were asked to train.
        accepted: The updates that counted.
        tiles: The parts into which the aggregation was divided, each for one function.
        state_arrays: The arrays in the strategy's stored state.
        client_seconds: The total training time, as reported by the accepted clients.
        device_seconds: The part of `client_seconds` that was not spent in functions.
        update_bytes: The total size of the updates. None, like `sealed_at`, if the round has no sealed list.
    """

    clients: int
    accepted: int
    refused: tuple[Refusal, ...] = ()
    tiles: int
    state_arrays: int
    client_seconds: float
    update_bytes: int | None
    started_at: float
    sealed_at: float | None
    closed_at: float
    evaluated_at: float | None
    device_seconds: float = 0.0
    #: The number of its devices that also measure. A device sends as many tallies as it has rounds: it sends none in
    #: the run's first round, but one in the final evaluation.
    tallies: int = 0
    #: The processor architecture and the memory sizes of the functions, on which their price depends.
    architecture: Architecture = "x86_64"
    memory: FunctionMemory = field(default_factory=FunctionMemory)

    @property
    def ended_at(self) -> float:
        """Return the time at which its model was evaluated, or else the round was closed."""
        return self.closed_at if self.evaluated_at is None else self.evaluated_at


@dataclass(frozen=True, kw_only=True)
class RoundFacts(CountedRound, RoundSummary):
    """A closed round with its work, its results (`RoundSummary`), and the clients' learning rate."""

    client_rate: float
    #: Of a run with sites: those that were woken more than once.
    woken_again: tuple[str, ...] = ()


@dataclass
class Participation:
    """One client's totals over all rounds.

    `drawn` counts the rounds for which it was selected. `examples` and `seconds` are sums over its accepted updates.
    """

    drawn: int = 0
    accepted: int = 0
    refused: int = 0
    examples: int = 0
    seconds: float = 0.0


@dataclass
class TicketOutcomes:
    """Counts what became of the tickets that a run has given to devices and browsers, each good for one update.

    A ticket is `lost` if it was returned or abandoned, and `late` if its client was still working at the round's end.
    `retried` counts the tickets of clients that were late in an earlier round, and `caught_up` the accepted ones among
    them.
    """

    given: int = 0
    lost: int = 0
    late: int = 0
    retried: int = 0
    caught_up: int = 0
    #: The clients that were late in any round so far.
    _slow: set[str] = field(default_factory=set, repr=False)

    def add(self, sealed: SealedRound) -> None:
        """Add a round's tickets. Rounds have to be added in their order."""
        caught_up = sum(receipt.client in self._slow for receipt in sealed.accepted)
        self.given += sealed.tickets
        self.lost += sealed.lost
        self.late += len(sealed.late)
        self.retried += caught_up + len(self._slow.intersection(sealed.late))
        self.caught_up += caught_up
        self._slow.update(sealed.late)


@dataclass(frozen=True, kw_only=True)
class RunFacts:
    """Everything that a report shows about a run.

    `status` may differ from that of the `row`, because only Step Functions knows that a run was stopped. `head_sha256`
    is the checksum of the last round's `closed.json`.

    `row` is the run's row in the state table, `record` its `run.json`, `spec` its task's `task.json`, and `data` the
    index of its data set. `rounds` are the closed ones, and `participation` is by client. `manifest_key` locates the
    published version, if there is one. `conditions` say what a private run's epsilon covers.
    """

    row: RunRow
    status: str
    error: str | None
    cause: str | None
    record: RunRecord
    spec: TaskSpec
    data: DataIndex
    rounds: tuple[RoundFacts, ...]
    open_round: RoundInProgress | None
    participation: Mapping[str, Participation]
    head_sha256: str | None
    manifest_key: str | None
    conditions: tuple[PrivacyCondition, ...] = ()
    #: The detailed results of its model, once its last round is measured.
    quality: RunQuality | None = None
    #: The round whose model is published, if the run has chosen one.
    choice: RoundChoice | None = None
    #: The round from which the models were measured with an operator's later thresholds, if any were.
    thresholds_since: int | None = None
    tickets: TicketOutcomes = field(default_factory=TicketOutcomes)
    #: How much each column matters to a model of trees (see `EvaluatedRound`).
    importance: Mapping[str, float] | None = None
    #: The table of a regression, once the run has published it.
    coefficients: Coefficients | None = None
    #: The results of a run without rounds.
    evaluation: Evaluation | None = None

    @property
    def run_id(self) -> str:
        return self.record.run_id

    @property
    def model_bytes(self) -> int:
        """Return the size of the numbers in a global model or an update."""
        # `record.client` has the settings of local training. With them, a strategy may add tensors to the weights.
        return self.spec.exchanged(self.record.client).model_bytes

    @property
    def is_generated(self) -> bool:
        """Return whether the training data were generated."""
        return self.data.source.get("kind") == "generated"

    @property
    def is_private(self) -> bool:
        """Return whether the run has differential privacy for whole clients. DP-SGD alone does not count."""
        return self.record.input.privacy is not None

    @property
    def last(self) -> RoundFacts | None:
        """Return the last evaluated round, or the best one if the run has published that."""
        rounds = self.rounds if self.choice is None else self.rounds[: self.choice.round]
        last = next((round_ for round_ in reversed(rounds) if round_.metrics), None)
        if last is None or self.choice is None or self.choice.metrics is None:
            return last
        return replace(last, metrics=self.choice.metrics, spread={})

    @property
    def client_means(self) -> tuple[str, ...]:
        """Return the metrics that are means over clients."""
        return self.record.means_among(("loss", *self.spec.metrics))

    @property
    def verdict(self) -> Verdict | None:
        """Return how good its model is, once the run has succeeded."""
        if self.evaluation is not None:
            return self.evaluation.verdict
        if self.last is None or self.row.status != "SUCCEEDED":
            return None
        quality = None if self.quality is None else self.quality.quality
        last = self.last
        # Unlike the property `is_private`, this includes privacy for single examples.
        is_private = self.record.is_protected
        learner = None if self.record.learner is None else self.record.method
        verdict = verdict_of(
            last.metrics,
            quality,
            is_federated=True,
            is_private=is_private,
            has_declined=self.choice is not None and self.choice.decline is not None,
            deviation=last.metrics_deviation,
            private_results=last.private_results,
            learner=learner,
            task=self.record.task,
        )
        # The earlier rounds add remarks, such as that one was better.
        history = [Measured(round_.metrics, round_.testers) for round_ in self.rounds[: last.number]]
        return add_history(
            verdict,
            history,
            last.spread,
            could_go_back=self.record.could_go_back,
            choice=self.choice,
            has_learner=bool(learner),
            is_private=is_private,
            thresholds_since=self.thresholds_since,
        )

    @property
    def refused(self) -> tuple[Refusal, ...]:
        """Return all refusals, by round."""
        closed = tuple(refusal for round_ in self.rounds for refusal in round_.refused)
        return closed + (self.open_round.refused if self.open_round else ())

    @property
    def seconds(self) -> float:
        """Return the total time of all closed rounds.

        The time between two rounds is not included, because a run may have been stopped for days.
        """
        return sum(round_.seconds for round_ in self.rounds)

    @property
    def example_bytes(self) -> int:
        """Return the size of one example with its label."""
        # Each number counts as four bytes, those of a float32.
        return 4 * self.spec.x.size + sum(4 * tensor.size for tensor in self.spec.y)
