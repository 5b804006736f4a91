"""What the gate is told about a version: its scores on today's examples, and its track record.

The *gate* (`gate.py`) decides whether a new version may replace the live one. *Today's examples* are those on which
both have just been measured. A version's *interface* is its inputs and its classes.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.verdicts import InterfaceChange, Verdict
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, Yardstick


@dataclass(frozen=True)
class Scores:
    """The results of a new version, and those of the live version on the same examples."""

    #: The metric that decides. None if the two results have no score in common.
    metric: str | None
    #: The new version's metrics, by name.
    metrics: Mapping[str, float]
    #: None if the new version would replace none.
    live_version: int | None = None
    live_metrics: Mapping[str, float] = field(default_factory=dict)
    #: Why the live version could not be measured on these examples, worded to follow "because".
    obstacle: str | None = None
    #: The number of test examples on which both were measured.
    examples: int = 0
    #: How many independent ones they are worth, if they have sources or weights. It then takes their place.
    effective_examples: float | None = None
    #: Whether the decision must not state these two numbers, because a private run publishes it.
    is_count_private: bool = False
    #: The standard deviation of the noise in the difference between the two results.
    deviation: float = 0
    #: Sentences that say why the comparison may be unfair. They are shown, and decide nothing.
    caveats: Sequence[str] = ()
    #: How the new version's inputs and answers differ from the live version's.
    change: InterfaceChange | None = None


@dataclass(frozen=True)
class Unmeasured:
    """Takes the place of `Scores` if a measurement was not possible, or has failed."""

    #: None if the new version would replace none.
    live_version: int | None
    #: Worded to follow "because".
    cause: str


@dataclass(frozen=True)
class TrackRecord:
    """What a new version has reached and learned from, and what is expected of it after earlier versions.

    Comparing each version only with the live one would let a series of small losses add up.
    """

    #: The results with which the new version was published, and the size of its training data.
    own: Yardstick
    #: The same for the live version, and for all versions since a person last chose the live one.
    terms: ReleaseTerms
    #: How good the new version is by itself, such as whether it beats a constant answer.
    verdict: Verdict | None = None
    #: For each class, its number of examples today, and how many of them the new and the live version have recognised.
    finds: Mapping[str, FoundExamples] = field(default_factory=dict)
    live_finds: Mapping[str, FoundExamples] = field(default_factory=dict)
    #: The live version's results by client. They are given only if all readers of the decision may see them, because
    #: the decision may name a client.
    by_client: ClientResults | None = None
    #: The new version's classes, if a person has allowed changes of interface. Its lack of any other class is then not
    #: held against it.
    accepted_classes: Collection[str] | None = None
    #: A forecast's error follows the season and the clients' levels, so its verdict takes the place of earlier results.
    is_forecast: bool = False
