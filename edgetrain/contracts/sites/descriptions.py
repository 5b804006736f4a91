"""The messages with which an operator gets statistics of the tables at all sites, without seeing any row.

1. Each site names its columns, with their kinds and frequent words (`SiteColumns`).
2. The operator asks all sites to count the same things (`TallyQuestion`).
3. Each answers with a *tally*, a vector of integers in the question's layout. Their sum gives the `Description`.

The first message is sent without a mask, so the operator can read each site's. A *gap* is an empty cell. `min_group` is
the smallest number of rows about which a site reports anything. *Edges* are the boundaries of a histogram's bins.

A *group* is the rows with one word in the column `by`. In a *pooled* question, the rule for small groups applies to the
total: sites put even small counts into the masked sum. Otherwise each site hides them first, and sends *bounds*: the
lowest and the highest number that a count can be (docs/adr/0032-sites.md#descriptions).
"""

from itertools import pairwise
from typing import Annotated, Final, Literal, NamedTuple, Self

from pydantic import Field, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, optional

#: Columns of a site, the words of a column, the characters of a name or a word, and the bytes of `SiteColumns` as JSON.
MAX_COLUMNS: Final = 500
MAX_WORDS: Final = 100
MAX_WORD_LENGTH: Final = 200
MAX_BYTES: Final = 65_536
#: The edges of one column's histogram.
MAX_EDGES: Final = 100
#: The counts with which a column's part of a tally begins: the rows, the bounds of the values, the bounds of the values
#: with none of the question's words, and the numbers in the sums.
COUNTS: Final = 6
#: The groups of a column `by`.
MAX_GROUPS: Final = 20
#: The steps of a grid of times, the intervals in which each step is counted, and all intervals with the open last one.
MAX_STEPS: Final = 60
INTERVALS_PER_STEP: Final = 4
INTERVALS: Final = MAX_STEPS * INTERVALS_PER_STEP + 1
MIN_TIME_STEP: Final = 1e-9
MAX_TIME_STEP: Final = 1e18
#: The length of a curve in a tally (`SurvivalQuestion`).
CURVE_NUMBERS: Final = 2 + 3 * INTERVALS

Word = Annotated[str, Field(min_length=1, max_length=MAX_WORD_LENGTH)]
Words = Annotated[tuple[Word, ...], Field(max_length=MAX_WORDS)]
#: `codes` are a few different whole numbers. `other` are ids, free text or too many categories.
#: `mixed`: the sites disagree.
SiteKind = Literal["numbers", "codes", "words", "dates", "other", "empty"]
ColumnKind = Literal[SiteKind, "mixed"]
#: What a date can contribute to a model's inputs.
DatePart = Literal["hour", "weekday", "season", "year"]
#: An offset from UTC, or `local` for times that are written without one.
Zone = Annotated[str, Field(pattern=r"^(local|[-+]([01][0-9]|2[0-3]):[0-5][0-9])$")]
#: The character before a number's decimals, or between its thousands.
Mark = Literal[".", ","]


class SiteColumn(Contract):
    """A column at one site. `words` are those words or codes that at least `min_group` of its rows have.

    `unit` is text around its numbers.
    Dates have the `parts` that may be inputs, and `day_first` if they are written like 01/02/2024.
    `zone`, `decimal` and `thousands` are those of `edgetrain.tables`.
    """

    name: Word
    kind: SiteKind
    words: Words = ()
    unit: str = Field(default="", max_length=MAX_WORD_LENGTH)
    parts: tuple[DatePart, ...] = Field(default=(), max_length=4)
    day_first: bool | None = optional()
    zone: Zone | None = optional()
    decimal: Mark | None = optional()
    thousands: Mark | None = optional()


class SiteColumns(Contract):
    """What a site says about its tables without a mask.

    A site with fewer than `min_group` rows has only empty columns.
    """

    columns: tuple[SiteColumn, ...] = Field(max_length=MAX_COLUMNS)
    min_group: int = Field(ge=1)
    has_header: bool = True
    shares_sums: bool = Field(
        default=False, exclude_if=lambda shares: not shares, description="Whether its policy allows the sums of trees."
    )
    counts_people: bool = Field(
        default=False,
        exclude_if=lambda counts: not counts,
        description="Whether it has found people with several rows, of which it describes only one.",
    )
    can_pool: bool = Field(
        default=False,
        exclude_if=lambda can: not can,
        description="Whether it would put small counts into a masked sum of the sites that were asked.",
    )

    @property
    def can_tally(self) -> bool:
        """True if the site has a column that is not empty.

        A site with too few rows has none, and would refuse a tally.
        """
        return any(column.kind != "empty" for column in self.columns)

    @model_validator(mode="after")
    def _is_small(self) -> Self:
        if len(self.model_dump_json().encode()) > MAX_BYTES:
            raise ValueError(f"the names and words are too long: expected at most {MAX_BYTES:,} bytes")
        return self


class ColumnQuestion(Contract):
    """What to count in a column: in all rows, or in the `group` with one of these spellings. Its part of a tally has:

    the `COUNTS`; with `sums`, the sum of its numbers and that of their squares (`edgetrain.federated.sums.wide_sums`);
    the lower bounds of the rows with each of `words`, and then the upper ones;
    with `probes`, how many numbers have a place, how many may be below each probe, and how many are not above each;
    and with `edges`, the numbers below the first, from each edge to below the next, and from the last.
    """

    name: Word
    group: Words | None = optional()
    sums: bool = False
    words: Words = ()
    probes: tuple[float, ...] = Field(default=(), max_length=MAX_EDGES, exclude_if=lambda probes: not probes)
    edges: tuple[float, ...] = Field(default=(), max_length=MAX_EDGES)

    @model_validator(mode="after")
    def _has_rising_edges(self) -> Self:
        if any(low >= high for low, high in pairwise(self.edges)):
            raise ValueError("expected rising edges")
        return self

    @property
    def sizes(self) -> tuple[int, int, int, int, int]:
        """Return the lengths of its counts, sums, words, ranks and bins."""
        # Each of the two sums takes `SUM_DIGITS` integers. n edges make n + 1 bins, and no edges make none.
        return (
            COUNTS,
            2 * limits.SUM_DIGITS * self.sums,
            2 * len(self.words),
            2 * len(self.probes) + bool(self.probes),
            len(self.edges) + bool(self.edges),
        )


class SurvivalQuestion(Contract):
    """The follow-up to count: a curve for each of the `groups`, or else one for all rows. A curve has:

    1 if the site hides it; 1 if the site has rounded its times; and then, for each of the `INTERVALS`, the events, the
    rows that are censored within it, and those that are censored exactly at its end. An interval includes its end.
    `codes` are those of a task's `event_codes`.
    """

    time: Word
    event: Word
    codes: dict[Word, bool] = Field(default_factory=dict, max_length=MAX_GROUPS)
    step: float = Field(ge=MIN_TIME_STEP, le=MAX_TIME_STEP)
    groups: tuple[Words, ...] = Field(default=(), max_length=MAX_GROUPS)

    @property
    def ends(self) -> list[float]:
        """Return the ends of all intervals but the last."""
        # Twelve digits remove the error of the multiplication, as in 0.30000000000000004.
        return [float(f"{self.step * at / INTERVALS_PER_STEP:.12g}") for at in range(1, INTERVALS)]

    @property
    def size(self) -> int:
        """Return the length of its part of a tally."""
        return max(1, len(self.groups)) * CURVE_NUMBERS


class TallyQuestion(Contract):
    """The layout of a tally of tables: the number of rows, the part of each column, and then that of `survival`.

    A site that lacks a column leaves zeros.
    """

    columns: tuple[ColumnQuestion, ...] = Field(max_length=MAX_COLUMNS)
    by: Word | None = optional("The column whose words divide the rows into groups.")
    survival: SurvivalQuestion | None = optional()
    is_pooled: bool | None = optional("Whether small counts go into the masked sum.")

    @model_validator(mode="after")
    def _fits_into_a_tally(self) -> Self:
        # An audit log may have questions without `is_pooled`, whose tallies were shorter than `size`.
        if self.is_pooled is not None and self.size > limits.TALLY_NUMBERS:
            raise ValueError(f"it asks for {self.size:,} numbers: expected at most {limits.TALLY_NUMBERS:,}")
        return self

    @property
    def size(self) -> int:
        """Return the length of the tally."""
        return 1 + sum(sum(column.sizes) for column in self.columns) + (self.survival.size if self.survival else 0)


class Bounds(NamedTuple):
    """The lowest and the highest number that a count can be. They are equal if it is exact."""

    low: int
    high: int

    @property
    def exact(self) -> int | None:
        """Return the count, or None if it is hidden."""
        return self.low if self.low == self.high else None


class HiddenCounts(Contract):
    """The bounds of those counts of a column that are hidden: the small ones, and those that would reveal them."""

    values: Bounds | None = optional()
    gaps: Bounds | None = optional()
    words: dict[str, Bounds] = Field(default_factory=dict)
    others: Bounds | None = optional()


class Quartile(Contract):
    """A quartile's `value` if it is exact. It always lies from `low` to `high`, of which null is an open end."""

    value: float | None
    low: float | None
    high: float | None


class PartialMoments(Contract):
    """The mean and the deviation of only some of a column's numbers, because sites have held back the others."""

    mean: float
    deviation: float


class ColumnDescription(Contract):
    """The statistics of a column, over all `sites` that have it. A figure that is not exact has a field of its own.

    It has `values` in some rows and `gaps` in others. `words` has the rows of each word or code, the most frequent
    first, and `others` those of all words that are not named. A count that is null or missing is in `hidden`.

    `mean` and `deviation` are those of all values. `deviation` divides by n, and `sample_deviation` by n - 1.
    If sites have held back values, there is `partial` instead. Either covers at least `numbers` values.
    Dates are measured in calendar years. `quartiles` are interpolated as in pandas.

    `bins` count roughly the numbers below, between and above the `edges`: sites move a row to its neighbours' bin.
    `zeros` are counted likewise, and only if the deviation exceeds the mean.
    `day_first` and `month_first` say that some site writes its dates so;
    `zone` and the marks are those that the sites agree on.
    """

    name: str
    kind: ColumnKind
    sites: int
    values: int | None
    gaps: int | None
    numbers: int = 0
    mean: float | None = optional()
    deviation: float | None = optional()
    sample_deviation: float | None = optional()
    partial: PartialMoments | None = optional()
    quartiles: tuple[Quartile, Quartile, Quartile] | None = optional()
    words: dict[str, int] = Field(default_factory=dict)
    others: int | None = 0
    hidden: HiddenCounts | None = optional()
    edges: tuple[float, ...] = ()
    bins: tuple[int, ...] = ()
    zeros: int = Field(default=0, exclude_if=lambda count: not count)
    unit: str = ""
    parts: tuple[DatePart, ...] = ()
    day_first: bool = False
    month_first: bool | None = optional()
    zone: Zone | None = optional()
    decimal: Mark | None = optional()
    thousands: Mark | None = optional()

    def bound(self, count: Literal["values", "gaps", "others"]) -> Bounds:
        """Return the bounds of one of the counts."""
        exact = getattr(self, count)
        return Bounds(*getattr(self.hidden, count)) if exact is None else Bounds(exact, exact)

    def get_moments(self) -> tuple[float, float]:
        """Return the mean and the deviation, as far as they are known."""
        if self.partial is not None:
            return self.partial.mean, self.partial.deviation
        # Without either, only one code is shown, or no number at all.
        code = next(iter(self.bound_words()), 0) if self.kind == "codes" else 0
        return float(code) if self.mean is None else self.mean, self.deviation or 0.0

    def bound_words(self) -> dict[str, Bounds]:
        """Return the bounds of all named words, the most frequent first."""
        exact = {word: Bounds(count, count) for word, count in self.words.items()}
        bounds = exact | (self.hidden.words if self.hidden else {})
        return dict(sorted(bounds.items(), key=lambda item: -item[1].low))


class GroupDescription(Contract):
    """The `rows` with one word in the column `by`. Unless it `is_complete`, it may lack some of the `ungrouped` rows.

    If it lacks all its rows, it has null for them, and no columns.
    """

    name: str
    rows: int | None
    is_complete: bool
    columns: tuple[ColumnDescription, ...]


class SurvivalPoint(Contract):
    """A Kaplan-Meier estimate with its 95 % interval. `at_risk` are the rows that are followed beyond the `time`.

    `events` are all until then.
    """

    time: float
    at_risk: int
    events: int
    survival: float
    low: float
    high: float


class SurvivalCurve(Contract):
    """The curve of a `group`, or of all rows. It has no points if it `is_hidden`."""

    group: str | None
    is_hidden: bool
    points: tuple[SurvivalPoint, ...]


class LogRankTest(Contract):
    """The test whether all groups have the same survival."""

    chi_square: float
    degrees_of_freedom: int
    p_value: float


class SurvivalDescription(Contract):
    """Kaplan-Meier curves at multiples of `step`, from the counts of events and censored rows in each `interval`.

    `hidden_times` are left out of all curves, because a curve has too few events before or after them.
    `is_rounded`: sites have counted events in blocks of `min_group`, each at its mean time.
    """

    time_column: str
    event_column: str
    event_codes: dict[str, bool] = Field(default_factory=dict, exclude_if=lambda codes: not codes)
    step: float
    interval: float
    is_rounded: bool
    hidden_times: tuple[float, ...]
    curves: tuple[SurvivalCurve, ...]
    log_rank: LogRankTest | None


class Description(Contract):
    """The tables of all sites together. `min_group` is the largest of the sites' limits for small groups.

    It applies to the total if the description `is_pooled`, and otherwise to each site.
    `ungrouped` rows are in none of the `groups`: those with a gap in the column `by`, those of a group that is small at
    their site, and as many others as hide them.
    `notes` name the columns that the sites seem to write differently.
    """

    sites: int
    rows: int
    min_group: int
    is_pooled: bool = False
    has_header: bool = True
    shares_sums: bool = Field(default=False, description="Whether every site's policy allows the sums of trees.")
    columns: tuple[ColumnDescription, ...]
    by: str | None = optional()
    groups: tuple[GroupDescription, ...] = Field(default=(), exclude_if=lambda groups: not groups)
    ungrouped: int | None = optional()
    survival: SurvivalDescription | None = optional()
    notes: tuple[str, ...] = ()
