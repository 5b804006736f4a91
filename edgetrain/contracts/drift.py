"""The records with which Edgetrain notices that a model's input or answers change while it is in use (*drift*).

A model in use gets no true labels, so only distributions can be compared (docs/adr/0084-histograms.md):

1. A *source*, which is a device or the endpoint, counts its input and answers in histograms (`Counts`), and hands them
   over in parts (`CountsPart`).
2. The function WatchFleet, which runs each minute (a *tick*), adds the parts to that source's `Watch`. A device also
   keeps a `Watch` of its own.
3. Each day is judged (`Drift`) against the version's `Reference`, and against the source's own first days, its
   *baseline*. A mere change is only shown. A `Fault`, such as a stuck sensor, raises an alarm.
4. What an operator should look at becomes a row of `Attention`.

An *answer* is one prediction. A *day* is not a calendar day, but the counts between two parts with `ends_day`. A
*summary* is a number that describes an input without columns, such as an image's brightness. A *step* is the difference
between two consecutive values of a column or summary. Before a part leaves its source, its *small groups* are hidden:
bins and categories with few values are merged, because they could reveal single examples.

The statistics are in `edgetrain.federated.fleet`, and `edgetrain.server.state.fleet` stores the rows. A field that is
declared with `optional` or `exclude_if` is left out of the JSON while it is None or empty.
"""

from typing import Annotated, Final, Literal, Self, get_args

from pydantic import Field, model_validator

from edgetrain import limits
from edgetrain.contracts.assessment import TestedBy
from edgetrain.contracts.base import Contract, Document, Identifier, optional

#: What a histogram counts. `answer`: the model's predictions. `confidence`: how sure it is of them. `column`: the
#: values of a table's column. `gaps`: whether a column's cell is empty. `input`: a summary of an image, a window or an
#: array. `previous`: the previous version's answer for the same input, during a roll-out's stages.
Subject = Literal["answer", "confidence", "column", "gaps", "input", "previous"]
#: `outside`: a column or summary has values that the training data do not cover. `stuck`: it stays at one value.
#: `rescaled`: its steps have another size, as after a change of unit.
FaultKind = Literal["outside", "stuck", "rescaled"]
#: `learning`: the source has no baseline yet. `steady`: no difference was found. `differs`: it has differed from the
#: reference since its start. `changed`: it differs from its own first days. These four are not faults.
DriftState = Literal["learning", "steady", "differs", "changed", FaultKind]
#: Where a version is in use. The sources of one place are also judged together.
Place = Literal["devices", "endpoint"]
Name = Annotated[str, Field(max_length=limits.DEVICE_COLUMN_CHARACTERS)]
#: A number of counted values. Below 2**53, a float holds it exactly.
Count = Annotated[int, Field(ge=1, lt=2**53)]
#: The index of a bin: `round(4 * asinh((value - centre) / scale))`, with the `centre` and `scale` of its histogram.
Bin = Annotated[int, Field(ge=-limits.MAX_BIN, le=limits.MAX_BIN)]
#: The category in which all categories are counted together that were too rare to be named.
RARE: Final = ""
#: The category of a cell whose value the task does not know.
UNKNOWN: Final = "(unknown)"
#: The category of an answer in which the model has found no object or no sound.
NONE: Final = "(none)"
#: The categories of a column of zeros and ones.
FLAGS: Final = ("0", "1")
#: The name of one summary of sound. It is constant during silence, and is therefore ignored on a mostly silent day.
LOUDNESS: Final = "log loudness"
#: The prefixes of the names of two summaries of a sensor's log. A channel's mean reveals a flipped sign, and a sensor's
#: magnitude another unit. Only references count the magnitude.
MEAN_OF: Final = "mean of "
MAGNITUDE_OF: Final = "log magnitude of "
#: The prefix of the names of a forecast's summaries: the last step, divided by the sum of the recent steps' sizes.
RELATIVE_STEP_OF: Final = "relative step of "
#: The subjects that describe the input's values.
INPUT_SUBJECTS: Final = ("column", "input")
#: The id of the endpoint as a source. It cannot be a device's id, because those have no slash.
ENDPOINT: Final = "/endpoint"


class Steps(Contract):
    """How a number of the input has changed from each example to the next.

    In a part, each count is either 0 or the number of all values.
    """

    repeats: int = Field(default=0, ge=0, lt=2**53, description="How often it has stayed exactly the same.")
    moves: int = Field(default=0, ge=0, lt=2**53, description="How often it has changed.")
    size: float = Field(default=0, ge=0, le=1e100, description="The geometric mean of those changes.")


class Histogram(Contract):
    """Counts of numbers in `bins` or of `categories`, without the empty ones."""

    subject: Subject
    name: Name = Field(default="", description="The column, label or summary, if the subject has several.")
    # `centre` and `scale` define the bins: see `Bin`.
    centre: float = 0
    scale: float | None = optional(
        "The task's or the reference's standard deviation. Without it, the bins use 1.", gt=0
    )
    bins: dict[Bin, Count] = Field(default={}, exclude_if=lambda bins: not bins)
    categories: dict[Name, Count] = Field(default={}, exclude_if=lambda categories: not categories)
    blur: float = Field(
        default=0,
        ge=0,
        lt=2**53,
        description="About how many values the hiding of small groups has moved past a bound.",
    )
    steps: Steps | None = optional("For numbers of the input. A reference has none.")

    @model_validator(mode="after")
    def _has_one_kind(self) -> Self:
        if bool(self.bins) == bool(self.categories):
            raise ValueError("expected either bins or categories")
        return self

    @property
    def total(self) -> int:
        """Return the number of counted values."""
        return sum(self.bins.values()) + sum(self.categories.values())


class Counts(Contract):
    """The histograms of some answers."""

    answers: Count
    histograms: tuple[Histogram, ...] = Field(max_length=limits.MAX_HISTOGRAMS)


class Reference(Contract):
    """`reference.json`: the counts with which a version's use is compared.

    They are of its test examples, or else of the rows that devices and sites have trained on. `ranges` follow from
    them, for browsers. If it lacks a column, nothing is known of the training data in that column.
    """

    format: Literal[1] = 1
    counts: Counts
    ranges: dict[str, tuple[float, float]] = Field(default={})


#: The content of `reference.json` for a model of tables that was trained at devices or sites, if their data were not
#: described. It shows that the task's means and deviations may not be those of the training data.
EMPTY_REFERENCE: Final = Reference(counts=Counts(answers=1, histograms=())).model_dump_json().encode()


class CountsPart(Contract):
    """Counts that a source hands over once. No answer is in two parts."""

    id: Identifier = Field(description="Random. A repeated part is ignored.")
    version: int = Field(ge=1)
    counts: Counts | None = Field(description="Null if the part only ends a day.")
    ends_day: bool = Field(description="Whether the parts since the last such one are to be judged now.")


class ReceivedCounts(Contract):
    """The state table's row of a part, until WatchFleet has added it. `source` is a device's id, or `ENDPOINT`."""

    task: Identifier
    source: str
    received_at: str
    part: CountsPart


class HistogramDifference(Contract):
    """The histogram that differs most, and its category or range whose share differs most."""

    subject: Subject
    name: str
    distance: float = Field(description="The share of the values that have moved, less an allowance for few counts.")
    category: str | None = None
    bounds: tuple[float, float] | None = None
    # The fraction of the values in that category or range: in the judged counts, and in those they are compared with.
    share: float
    usual_share: float
    is_from_first_days: bool | None = optional(
        "For `outside`: the source's first days took the place of training data, of which nothing is known."
    )


class Fault(Contract):
    """What is wrong with one column or summary of a source's input."""

    kind: FaultKind
    name: str
    factor: float | None = optional("For `rescaled`: the size of its steps, relative to the usual one.")

    @property
    def cause(self) -> str:
        """Return the key by which this fault is recognised. It stays the same whatever is wrong with the column."""
        return f"input {self.name}"


class StepHistory(Contract):
    """The sizes of one number's steps on a source's latest days, oldest first.

    0 stands for a day on which the number has hardly moved.
    """

    usual: tuple[float, ...] = ()
    #: The days since then, which were all far from the usual ones.
    odd: tuple[float, ...] = ()


class Drift(Contract):
    """The judgement of one day, for a source or for the fleet."""

    state: DriftState
    answers: int
    # The largest difference from the reference, the largest from the baseline, and the first column or summary with
    # values outside the training data.
    from_reference: HistogramDifference | None = None
    from_baseline: HistogramDifference | None = None
    outside: HistogramDifference | None = None
    faults: tuple[Fault, ...] | None = optional("All of them. `state` is the kind of the first.")

    @property
    def is_faulty(self) -> bool:
        """Return whether the input has a fault, as opposed to a mere change."""
        return self.state in get_args(FaultKind)


class Watch(Contract):
    """What is known of one source with one version: a file on the device, and a part of `WatchRow`."""

    version: int
    # The counts of the day in progress, and those of the last finished day.
    today: Counts | None = None
    last_day: Counts | None = None
    #: The sum of the source's first unchanged days before `last_day`, and their number.
    baseline: Counts | None = None
    baseline_days: int = 0
    #: The judgement of `last_day`.
    drift: Drift | None = None
    #: By the name of a column or summary. A new version continues them.
    histories: dict[str, StepHistory] = Field(default={}, exclude_if=lambda histories: not histories)
    #: The names of the columns and summaries for which an operator has accepted values outside the training data.
    accepted: tuple[str, ...] = Field(default=(), exclude_if=lambda accepted: not accepted)


class WatchRow(Contract):
    """The state table's row of a source and a version. Only WatchFleet adds to it."""

    source: str
    watch: Watch
    updated_at: str
    judged_at: str | None = None
    #: When the first part of `watch.today` arrived.
    day_began_at: str | None = None
    #: The ids of the latest parts, by which a repeated part is recognised.
    added: tuple[Identifier, ...] = ()
    #: When a roll-out's stage began, and the histograms of answers that have arrived during that stage.
    stage_began_at: str | None = None
    stage: Counts | None = None


class SourceRow(Contract):
    """The state table's row of a `WatchRow` without its counts, which are too large for a list of devices."""

    source: str
    task: Identifier
    version: int
    drift: Drift | None
    judged_at: str | None
    accepted: tuple[str, ...] = Field(default=(), exclude_if=lambda accepted: not accepted)


class DueJudgement(Contract):
    """The state table's row of a version whose sources have to be judged together. Each request has another `id`."""

    task: Identifier
    version: int
    place: Place
    id: str


class DriftPoint(Contract):
    """The state table's row of a version's judgement, on devices or at the endpoint."""

    at: str
    version: int
    place: Place
    drift: Drift
    scope: Literal["none", "devices", "fleet"] = Field(description="What has changed.")
    sources: int
    changed: int = Field(description="Number of sources that have changed.")
    devices: tuple[str, ...] = Field(description="The names of the first of them.")
    only_device: str | None = optional("If only one device has counts: its name, which the summary has.")
    is_alarming: bool
    summary: str


class EvaluationPoint(Contract):
    """The state table's row of a version's result in a run without rounds."""

    at: str
    version: int
    run_id: Identifier
    tested_by: TestedBy
    examples: int
    metric: str
    title: str = Field(description="The metric's name for people.")
    is_share: bool
    value: float
    expected: float | None = Field(description="The published value, or else that of the first evaluation.")
    is_alarming: bool
    summary: str


class Attention(Contract):
    """The state table's row of something that an operator should look at. It is deleted when its cause is gone."""

    task: Identifier
    kind: Literal["devices", "endpoint", "evaluation", "schedule"]
    version: int | None
    since: str
    is_alarming: bool
    summary: str
    causes: tuple[str, ...] | None = optional("If it can have several. Each new one is a new finding.")


class KnownFindings(Contract):
    """The state table's row of the findings that WatchFleet has announced, for one device or for all of `Attention`."""

    causes: tuple[str, ...]


class UnhealthyDevices(Contract):
    """The number of a task's devices that do not do their job, and a sentence about one of them."""

    count: int
    example: str


class HealthSweep(Contract):
    """The state table's row of WatchFleet's pass over all devices, which takes several ticks in a large fleet."""

    #: The id of the last device that was checked; None between two passes.
    after: str | None = None
    #: The earliest start of the next pass, in seconds since 1970.
    next_at: float = 0
    # By task: the unhealthy devices that this pass has found so far.
    found: dict[Identifier, UnhealthyDevices] = Field(default={})


class Monitoring(Document):
    """How a version has done since it was published, oldest first."""

    has_reference: bool
    summary: str
    drift: tuple[DriftPoint, ...]
    evaluations: tuple[EvaluationPoint, ...]
