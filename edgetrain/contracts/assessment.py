"""The *assessment*: how a classifier or a regression answers its test examples (docs/runs.md#how-good-a-model-is).

It has the results by class, by number and by client, next to those of a constant answer, and the model's verdict is
worded from it. A published version keeps a shortened copy in the *lineage* of its manifest, which says how it was
made. `quality.py` has the same for detectors.

The *constant answer* is a baseline that ignores the input: always the same class, or the mean of the true values. A
*number* is one output of a regression, and a *head* one output of a model with several. *Folds* divide the clients into
groups, each of which is tested by a model that was trained without it.

`SINGLE_EXAMPLES` marks a field that reveals single examples, which `drop_examples` resets.
"""

from typing import Annotated, Final, Literal, Self

from pydantic import Field

from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.omissions import Omissions
from edgetrain.contracts.probabilities import Miscalibration, Trade
from edgetrain.contracts.single_examples import SINGLE_EXAMPLES, drop_examples

#: Who holds the test examples.
TestedBy = Literal["cloud", "devices", "sites", "files"]
TimelineUnit = Literal["milliseconds", "seconds", "minutes", "hours", "days"]
#: The most classes of a confusion matrix.
MAX_CONFUSED_CLASSES: Final = 20
#: The most classes or numbers in a version's lineage, which every device downloads.
MAX_PUBLISHED_ROWS: Final = 30
#: The most clients whose results are kept.
MAX_LISTED_CLIENTS: Final = 100
#: The most forecasts that are plotted over time: a week of hours.
MAX_TIMELINE_ANSWERS: Final = 168
#: Keys of `AnswerResults.naive` for a forecast's simplest baselines: repeating the latest reading, and repeating its
#: latest change.
LAST_VALUE: Final = "the last value"
LAST_CHANGE: Final = "the last change"

#: Whole sentences that say why a figure may differ from what the served model does on new examples,
#: each with its remedy.
Caveats = Annotated[
    tuple[str, ...],
    Field(exclude_if=lambda caveats: not caveats, description="Why the figures may not hold for new examples."),
]

IsWeighted = Annotated[
    bool,
    Field(
        exclude_if=lambda is_weighted: not is_weighted,
        description="True if the test examples count by their sample weights. Plain counts stay plain.",
    ),
]


class ClassWeights(Contract):
    """The sums of the sample weights of what `ClassCounts` counts."""

    examples: float = Field(ge=0)
    answers: float = Field(ge=0)
    right: float = Field(ge=0)


class ClassCounts(Contract):
    """A class's or a label's test examples, how often the model has given it, and how often that was right."""

    examples: int = Field(ge=0)
    answers: int = Field(ge=0)
    right: int = Field(ge=0)
    weights: ClassWeights | None = optional("If the examples have sample weights. Recall and precision use these.")

    @property
    def amounts(self) -> "ClassWeights | ClassCounts":
        """Return the weights if there are any, and otherwise the counts."""
        return self.weights or self

    @property
    def recall(self) -> float | None:
        """Return the share of its examples that get it, or None if it has none."""
        return self.amounts.right / self.amounts.examples if self.amounts.examples else None

    @property
    def precision(self) -> float | None:
        """Return the share of its answers that are right, or None if it is never given."""
        return self.amounts.right / self.amounts.answers if self.amounts.answers else None


class NumberErrors(Contract):
    """The errors of one predicted number.

    The constant answer is the `mean` of the true values, and its RMSE is their `deviation`.
    """

    mean: float
    deviation: float
    rmse: float
    bias: float = Field(description="The mean of answer minus true value.")
    mae: float | None = optional("Unknown for sites and devices.")
    p90: float | None = optional("Nine of ten errors are at most this large. Unknown for sites and devices.")


class WorstExample(Contract):
    """A row of the test set with one of the model's worst answers."""

    # The example's position in the test set, from 0. The true label and the model's answer follow as text.
    row: int = Field(ge=0)
    truth: str
    answer: str


class ClientResult(Contract):
    """A model's result on one client's test examples."""

    client: str
    examples: int = Field(ge=1)
    # The value of `ClientResults.metric` on this client's `examples`.
    value: float
    bias: float | None = optional("If one number is predicted: the mean of answer minus true value.")


class ClientResults(Contract):
    """A model's results by client. The percentiles are over all `clients` with test examples."""

    metric: str = Field(description="One that has a meaning within a client, so it may differ from the task's.")
    title: str = Field(description="The metric's name for readers.")
    is_share: bool = Field(description="True if its values are fractions from 0 to 1.")
    clients: int = Field(ge=2)
    p10: float
    p50: float
    p90: float
    weakest: tuple[ClientResult, ...] = Field(description="At most 100, the worst first.")


#: A client may have a single test example, so its result counts as one.
ByClient = Annotated[
    ClientResults | None,
    SINGLE_EXAMPLES,
    Field(exclude_if=lambda found: found is None, description="In the API, only administrators get it."),
]


class PlottedAnswers(Contract):
    """The true values of one number in a sample of the test examples, and the model's answers."""

    truths: tuple[float, ...]
    answers: tuple[float, ...]


class Timeline(PlottedAnswers):
    """One client's latest test examples and their forecasts, in the order of time."""

    times: tuple[float, ...] = Field(description="Counted from the first of them.")
    unit: TimelineUnit
    client: str | None = optional()


class AnswerResults(Contract):
    """A model's results on test examples, next to those of the constant answer.

    What sites or devices do not share is empty.
    """

    metric: str = Field(description="The score by which the task's models are compared.")
    examples: int = Field(ge=0)
    effective_examples: float | None = optional(
        "How many independent examples these are worth, if they have sources or weights.", ge=0
    )
    events: int | None = optional("For survival: how many of the examples that count have the event.", ge=0)
    tested_by: TestedBy = "cloud"
    scores: dict[str, float] = Field(
        default_factory=dict, description="The usual metrics of its kind of task, whichever metrics the task names."
    )
    baseline: dict[str, float] = Field(default_factory=dict, description="The same for the constant answer.")
    constant: str | None = optional("The constant answer, if it is a class.")
    naive: dict[str, dict[str, float]] = Field(
        default={},
        exclude_if=lambda naive: not naive,
        description=(
            "The errors of answers that need no model: a forecast's earlier readings, or a regression's best input."
        ),
    )
    has_dates: bool = Field(
        default=False,
        exclude_if=lambda has_dates: not has_dates,
        description="True if numbers are predicted from rows with dates, which a forecast may suit better.",
    )
    intervals: dict[str, tuple[float, float]] = Field(
        default_factory=dict, description="For some metrics, the range that has the true value with 95 % confidence."
    )
    classes: dict[str, ClassCounts] = Field(
        default_factory=dict,
        description="Those that occur, the weakest first. A version's lineage has only the first 30.",
    )
    never_given: tuple[str, ...] = Field(
        default=(), description="Classes with test examples of several sources, and no answer."
    )
    confusion: dict[str, dict[str, int]] = Field(
        default_factory=dict,
        description="True class -> answer -> count, without zeros. Empty for more than 20 classes.",
    )
    # For a regression: the errors of each predicted number, by its name.
    numbers: dict[str, NumberErrors] = Field(default_factory=dict)
    worst: Annotated[tuple[WorstExample, ...], SINGLE_EXAMPLES] = Field(
        default=(), description="A version's lineage leaves them out."
    )
    caveats: Caveats = ()
    clients: int | None = optional("The number of whole clients that were tested. These are then the sources.")
    sources: int | None = optional("The number of the test examples' sources, over which the intervals are computed.")
    are_periods: bool = Field(
        default=False,
        exclude_if=lambda are_periods: not are_periods,
        description="True if the sources are periods of time, as for a forecast.",
    )
    is_weighted: IsWeighted = False
    untrained: tuple[str, ...] = Field(
        default=(), exclude_if=lambda names: not names, description="Classes with test examples, and none for training."
    )

    def shortened(self) -> Self:
        """Return the copy for a version's lineage: with only the first rows of long tables, and no single examples."""
        first = {name: dict([*getattr(self, name).items()][:MAX_PUBLISHED_ROWS]) for name in ("classes", "numbers")}
        names = {name: getattr(self, name)[:MAX_PUBLISHED_ROWS] for name in ("never_given", "untrained")}
        return drop_examples(self.model_copy(update={**first, **names}))


class Assessment(AnswerResults):
    """A model's results on its test set, also by client, and those for new clients if folds have measured them."""

    source_kind: str | None = optional("What the test's sources are, such as `values of patient_id`.")
    image_model: str | None = optional("The name of the model, if it classifies colour images.")
    by_client: ByClient = None
    omissions: Omissions | None = optional("What sites or devices have left out. Missing if that is unknown.")
    plotted: Annotated[dict[str, PlottedAnswers], SINGLE_EXAMPLES] = Field(
        default={},
        exclude_if=lambda plotted: not plotted,
        description="For the first three `numbers`. In the API, only administrators get them.",
    )
    timeline: Annotated[Timeline | None, SINGLE_EXAMPLES] = optional(
        "For a forecast. In the API, only administrators get it."
    )
    new_clients: AnswerResults | None = optional(
        "The results of folds of clients, each tested by a model without it. "
        "The other fields are then those of known clients."
    )
    thresholds: dict[str, float] = Field(
        default={},
        exclude_if=lambda thresholds: not thresholds,
        description="The 30 lowest of those that have decided the classes. Missing if the most likely class has won.",
    )
    # A `Trade` is a table for one class, with its finds and false alarms at several thresholds.
    trades: tuple[Trade, ...] = Field(
        default=(),
        exclude_if=lambda trades: not trades,
        description="What other thresholds would find: for one of two classes, or else for the five rarest rare ones.",
    )
    miscalibration: Miscalibration | None = optional("Set if the probabilities are clearly off.")
    heads: dict[str, AnswerResults] = Field(
        default={},
        exclude_if=lambda heads: not heads,
        description="If the model has several outputs: the results of each.",
    )

    @property
    def rare_class(self) -> str | None:
        """Return the class of the first of the `trades`, or else the class with the fewest test examples.

        Without trades, the result is None if all classes have equally many.
        """
        if self.trades:
            return self.trades[0].label
        sizes = {name: counts.amounts.examples for name, counts in self.classes.items()}
        return min(sizes, key=sizes.__getitem__) if len({*sizes.values()}) > 1 else None

    def list_tested_classes(self) -> set[str]:
        """Return the classes that have test examples."""
        return {name for name, counts in self.classes.items() if counts.examples}

    def with_client_results(self, by_client: ClientResults | None) -> Self:
        """Return a copy with these results by client, unless it has some."""
        return self.model_copy(update={"by_client": self.by_client or by_client})

    def shortened(self) -> Self:
        """See `AnswerResults`."""
        # The nested results are shortened in the same way: only the first rows of long tables, and no single examples.
        new_clients = None if self.new_clients is None else self.new_clients.shortened()
        heads = {name: head.shortened() for name, head in self.heads.items()}
        return super().shortened().model_copy(update={"new_clients": new_clients, "heads": heads})


class PublishedResult(Contract):
    """The metrics with which a version was published, and those of their confidence intervals that are known."""

    metrics: dict[str, float] = Field(default_factory=dict)
    intervals: dict[str, tuple[float, float]] = Field(default_factory=dict)
    # Whether the version was trained with differential privacy.
    is_private: bool = Field(default=False, exclude_if=lambda is_private: not is_private)
    # Whether the metrics are those for new clients, from `Assessment.new_clients`.
    is_from_folds: bool = Field(default=False, exclude_if=lambda is_from_folds: not is_from_folds)
