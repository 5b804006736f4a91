"""What the gate is told about a version: its scores on today's examples, and its track record."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.verdicts import InterfaceChange, Verdict
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, Yardstick


@dataclass(frozen=True)
class Scores:
    """The results of a new version, and those of the live version on the same examples."""

    #: The metric that decides. None if the two results have no score in common.
    metric: str | None
    metrics: Mapping[str, float]
    #: None if the new version would replace none.
    live_version: int | None = None
    live_metrics: Mapping[str, float] = field(default_factory=dict)
    #: Why the live version could not be measured on these examples, worded to follow "because".
    obstacle: str | None = None
    #: The number of test examples. It matters only to a caller that gives the gate `min_examples`.
    examples: int = 0
    #: The standard deviation of the noise in the difference between the two results.
    deviation: float = 0
    #: Sentences that say why the comparison may be unfair. They are shown, and decide nothing.
    caveats: Sequence[str] = ()
    #: How the new version's inputs and answers differ from the live version's.
    change: InterfaceChange | None = None

    @classmethod
    def without_comparison(cls, metrics: Mapping[str, float]) -> "Scores":
        """Return the scores of a version that is judged only by the metrics with which it was published."""
        return cls(main_metric(metrics), metrics)


@dataclass(frozen=True)
class Unmeasured:
    """Takes the place of `Scores` if a measurement was not possible, or has failed."""

    #: None if the new version would replace none.
    live_version: int | None
    #: Worded to follow "because".
    cause: str


@dataclass(frozen=True)
class TrackRecord:
    """What a new version has reached and learned from, and what earlier versions have led us to expect of it."""

    own: Yardstick
    terms: ReleaseTerms
    verdict: Verdict | None = None
    #: What the new and the live version find of each class among today's examples.
    finds: Mapping[str, FoundExamples] = field(default_factory=dict)
    live_finds: Mapping[str, FoundExamples] = field(default_factory=dict)
    #: Given only if all readers of the decision may see results by client, because the decision may name one.
    by_client: ClientResults | None = None
    #: The task's classes, if a person has allowed changes of interface. A class that they have removed is not missed.
    accepted_classes: Collection[str] | None = None
    #: A forecast's error follows the season and the clients' levels, so its verdict takes the place of earlier results.
    is_forecast: bool = False
