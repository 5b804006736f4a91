"""The metrics of a round's model.

EvaluateModel measures the model on the imported test set, and writes `evaluated.json` (`EvaluatedRound`). Sites and
devices measure it on their own test examples when they get it for the next round, or in the *final evaluation* after
the last round. Their results come later, so they have their own record, `reported.json` (`ReportedRound`).

A version's *lineage* is the part of its manifest that says how it was made. A run with `keep` set to `best`
publishes the round with the best score on validation examples. With `patience`, it also stops after that many rounds
without a better score or a lower loss. A run without `keep` goes back to an earlier round after a `Decline`.

In a *personalised* run, each client also has its own model. A detector reports the boxes whose score reaches
`min_score`, and counts those below `doubt_score` as doubtful, and thus worth labelling.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple, Self

from pydantic import Field

from edgetrain.contracts.assessment import Assessment, Caveats
from edgetrain.contracts.base import Contract, Identifier, RoundNumber, optional
from edgetrain.contracts.coefficients import Coefficients
from edgetrain.contracts.omissions import Omissions
from edgetrain.contracts.pauses import Pause
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.contracts.quality import Findings
from edgetrain.contracts.rounds import ClosedRound, ModelPointer, PricedFunctions
from edgetrain.contracts.subgroups import Subgroups
from edgetrain.contracts.tasks import Thresholds

#: The most clients, and the most reasons, that a remark lists.
MAX_LISTED: Final = 5


class ClientEvaluation(Contract):
    """The metrics of a round's model on one client's own test data.

    In a personalised run, `personal` has those of the client's own model.
    """

    client: Identifier
    examples: int = Field(ge=1)
    metrics: dict[str, float]
    personal: dict[str, float] | None = optional()


class MetricSpread(Contract):
    """One metric over the evaluated clients (`edgetrain.models.runtime.metrics.evaluation`)."""

    clients: int = Field(ge=1)
    mean: float = Field(description="Mean with equal weights for all clients.")
    weighted_mean: float = Field(description="Mean with equal weights for all examples.")
    # The 10th, 50th and 90th percentiles of the clients' values.
    p10: float
    p50: float
    p90: float
    # The lowest value or the highest, whichever is worse for this metric.
    worst: float
    worst_client: Identifier
    undefined: int = Field(
        default=0,
        ge=0,
        exclude_if=lambda count: not count,
        description=(
            "Further clients, for which the metric is undefined, such as the recall without a positive example."
        ),
    )


class RoundCost(PricedFunctions):
    """The cost of a round, and of its run until then, at AWS's list prices (`edgetrain.server.reports.costs`)."""

    round_dollars: float = Field(ge=0)
    run_dollars: float = Field(ge=0)

    def leaves_room_in(self, budget: float | None, factor: float = 1.0) -> bool:
        """Return True if another round that costs `factor` times as much as this one fits into a run's budget."""
        return budget is None or self.run_dollars + factor * self.round_dollars <= budget


class BestRound(Contract):
    """The round with the best `value` of the task's score on the validation examples."""

    round: RoundNumber
    metric: str
    value: float
    stalled_rounds: int | None = optional("With `patience`: the rounds that have counted against it.", ge=0)
    last_loss: float | None = optional("With `patience`: the latest round's loss on the validation examples.")
    lowest_loss: float | None = optional("With `patience`: the lowest loss of any round on the validation examples.")
    metrics: dict[str, float] | None = optional("Its test metrics, if it was measured again with other thresholds.")

    def exhausts(self, patience: int | None) -> bool:
        """Return whether a run with this patience has to stop."""
        return patience is not None and (self.stalled_rounds or 0) >= patience


class Decline(Contract):
    """A model has become worse since `round`: its test `metric` has gone from `value` to `last_value`."""

    round: RoundNumber
    metric: str
    value: float
    last_value: float
    is_steady: bool = Field(description="Whether it is a lasting trend. Otherwise it is a clear difference.")
    min_score: float | None = optional("For a detector: that round's threshold, chosen on the validation images.")
    doubt_score: float | None = optional()


class ThresholdChange(Contract):
    """The decision thresholds with which a run measures from `round` on, in place of those of its start."""

    thresholds: Thresholds
    round: RoundNumber


def locate_results(published_round: int, thresholds_since: int | None) -> int:
    """Return the round in whose folder the quality and the reference of a published round's model are stored.

    If the thresholds have changed after that round, its own folder may have results with the earlier ones. The round of
    the change has none, because its model was worse.
    """
    return max(published_round, thresholds_since or 0)


class RoundChoice(NamedTuple):
    """The `round` that a run has published after `rounds` rounds, because it was the best by `metric`.

    The metric is None if the version does not name it.
    """

    round: int
    rounds: int
    metric: str | None
    #: The run's `patience`, if that has stopped the run early.
    patience: int | None = None
    #: The round's test metrics, if other thresholds have outdated those in its record. A lineage lacks them.
    metrics: Mapping[str, float] | None = None
    #: Set if the run has gone back to the round. Otherwise validation examples have chosen it.
    decline: Decline | None = None

    @classmethod
    def after(cls, decline: Decline, rounds: int) -> Self:
        """Return the choice of a run that has gone back after `rounds` rounds."""
        return cls(decline.round, rounds, decline.metric, decline=decline)


class EvaluatedRound(Contract):
    """`evaluated.json`: the closed round with its metrics on the test set, and on clients' own test data.

    `cost` is set if the run has a budget, and `statistics` if clients keep theirs: those of the test set,
    with which the model was measured and is published. `min_score` and `doubt_score` are a detector's thresholds,
    chosen on the validation images if the round may be the run's last.
    """

    closed: ClosedRound
    metrics: dict[str, float]
    # In seconds since 1970.
    evaluated_at: float
    pauses: tuple[Pause, ...] = Field(default=(), exclude_if=lambda pauses: not pauses)
    clients: tuple[ClientEvaluation, ...] = ()
    # By metric: how `clients` differ with the global model, and with their personal models.
    spread: dict[str, MetricSpread] = Field(default_factory=dict)
    personal_spread: dict[str, MetricSpread] = Field(default_factory=dict, exclude_if=lambda spread: not spread)
    cost: RoundCost | None = None
    # The moving means and variances of the model's normalisation layers.
    statistics: ModelPointer | None = Field(default=None, exclude_if=lambda pointer: pointer is None)
    min_score: float | None = Field(default=None, exclude_if=lambda score: score is None)
    doubt_score: float | None = optional()
    best: BestRound | None = optional("With `keep` `best`: the best round until this one.")
    decline: Decline | None = optional("If the run ends here, and goes back to an earlier round.")
    has_converged: bool = Field(
        default=False, exclude_if=lambda has: not has, description="Whether the learner needs no further round."
    )
    coefficients: Coefficients | None = optional("Of a regression, if the round may be the published one.")
    importance: dict[str, float] | None = optional("For trees: the largest shares that columns have of the gain.")
    #: True if sites or devices will report this model's metrics (`ReportedRound`).
    is_reported: bool = Field(default=False, exclude_if=lambda is_reported: not is_reported)
    threshold_change: ThresholdChange | None = optional("If an operator has chosen others since the run's start.")
    deviation: float | None = optional("If `metrics` come from a noisy histogram: their standard deviation.")
    private_results: PrivateResults | None = optional("Of a private run, if the round may be the published one.")

    @property
    def thresholds_since(self) -> int | None:
        """Return the round from which the run has had this model's thresholds, or None if it began with them."""
        return None if self.threshold_change is None else self.threshold_change.round

    @property
    def results_round(self) -> int:
        """Return the round in whose folder this model's quality and reference are stored."""
        return locate_results(self.closed.round, self.thresholds_since)


class ReportedRound(Contract):
    """`reported.json`: the metrics of a round's model on the test sets of sites or devices, as they were reported.

    The operator lacks these examples, and so cannot recompute them.

    `metrics` are those of all `examples` of these `sites` or `devices` together.
    If there are none, `why` has the reason. `left_out` says by client why its tally is not in the sum.
    `clients` are the sites that also share their own metrics.
    `min_score` and `doubt_score` are a detector's thresholds, chosen on the same examples.

    A run without rounds has its results in this record, also those on the imported test set;
    `min_score` is then the version's.
    """

    round: RoundNumber
    metrics: dict[str, float]
    examples: int = Field(ge=0)
    sites: tuple[Identifier, ...]
    devices: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda devices: not devices)
    left_out: dict[Identifier, str] = Field(default_factory=dict, exclude_if=lambda reasons: not reasons)
    #: The names of some of the devices that were absent from a final evaluation.
    missing_devices: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    why: str | None = optional()
    deviation: float | None = optional(
        "If sites have added noise: its largest standard deviation in `metrics`. `examples` has noise, too."
    )
    private_results: PrivateResults | None = optional("If the sites were asked for score histograms.")
    clients: tuple[ClientEvaluation, ...]
    spread: dict[str, MetricSpread]
    personal_spread: dict[str, MetricSpread] = Field(default_factory=dict, exclude_if=lambda spread: not spread)
    min_score: float | None = optional()
    doubt_score: float | None = optional()
    findings: Findings | None = optional("What a detector's score threshold gives, if it may be published.")
    assessment: Assessment | None = optional("What the tallies show about another model that may be published.")
    subgroups: Subgroups | None = optional("In a run without rounds that has `by`.")
    # Sentences on why the figures may not hold for new examples.
    caveats: Caveats = ()
    omissions: Omissions | None = optional("What sites or devices have left out. Missing if that is unknown.")
    decline: Decline | None = optional("If the run ends with these metrics, and goes back to an earlier round.")

    @property
    def testers(self) -> frozenset[str]:
        """Return the sites or devices whose test examples have given the metrics."""
        return frozenset((*self.sites, *self.devices))

    def remarks(self) -> list[str]:
        """Return a line for each reason why clients were left out of the metrics, and one if there are no metrics."""
        # Reason -> the clients that were left out for it.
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
