"""The messages with which an operator gets statistics of the tables at all sites, without seeing any row.

1. Each site names its columns, with their kinds and frequent words (`SiteColumns`).
2. The operator asks all sites to count the same things (`TallyQuestion`).
3. Each answers with a *tally*, a vector of integers in the question's layout. Their sum gives the `Description`.

The first message is sent without a mask, so the operator can read each site's. A *gap* is an empty cell. `min_group` is
the smallest number of rows about which a site reports anything. *Edges* are the boundaries of a histogram's bins.
"""

from itertools import pairwise
from typing import Annotated, Final, Literal, Self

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
#: The counts with which a column's part of a tally begins: its values, its gaps, and those values that are numbers.
COUNTS: Final = 3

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
    """What to count in a column. Its part of a tally has, in this order:

    the `COUNTS`; with `sums`, the sum of its numbers and that of their squares (`edgetrain.federated.sums.wide_sums`);
    the rows with each of `words`; and with `edges`, the numbers below the first, from each edge to below the next,
    and from the last.
    """

    name: Word
    sums: bool = False
    words: Words = ()
    edges: tuple[float, ...] = Field(default=(), max_length=MAX_EDGES)

    @model_validator(mode="after")
    def _has_rising_edges(self) -> Self:
        if any(low >= high for low, high in pairwise(self.edges)):
            raise ValueError("expected rising edges")
        return self

    @property
    def sizes(self) -> tuple[int, int, int, int]:
        """Return the lengths of its counts, sums, words and bins."""
        # Each of the two sums takes `SUM_DIGITS` integers. n edges make n + 1 bins, and no edges make none.
        return COUNTS, 2 * limits.SUM_DIGITS * self.sums, len(self.words), len(self.edges) + bool(self.edges)


class TallyQuestion(Contract):
    """The layout of a tally of tables: the number of rows, then the part of each column.

    A site that lacks a column leaves zeros.
    """

    columns: tuple[ColumnQuestion, ...] = Field(max_length=MAX_COLUMNS)

    @model_validator(mode="after")
    def _fits_into_a_tally(self) -> Self:
        if self.size > limits.TALLY_NUMBERS:
            raise ValueError(f"it asks for {self.size:,} numbers: expected at most {limits.TALLY_NUMBERS:,}")
        return self

    @property
    def size(self) -> int:
        """Return the length of the tally."""
        return 1 + sum(sum(column.sizes) for column in self.columns)


class ColumnDescription(Contract):
    """The statistics of a column, over all `sites` that have it.

    It has `values` in some rows and `gaps` in others, and some of the values are `numbers`.

    `deviation` divides by the count. Dates are measured in calendar years.
    `words` has the rows of each word or code, the most frequent first; a site does not count a word that is rare there.
    `bins` count the numbers below, between and above the `edges`.
    `zeros` are counted only if the deviation exceeds the mean.
    `day_first` and `month_first` say that some site writes its dates so;
    `zone` and the marks are those that the sites agree on.
    """

    name: str
    kind: ColumnKind
    sites: int
    values: int
    gaps: int
    numbers: int = 0
    mean: float | None = optional()
    deviation: float | None = optional()
    words: dict[str, int] = Field(default_factory=dict)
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


class Description(Contract):
    """The tables of all sites together. `min_group` is the largest of the sites' limits for small groups.

    `notes` name the columns that the sites seem to write differently.
    """

    sites: int
    rows: int
    min_group: int
    has_header: bool = True
    shares_sums: bool = Field(default=False, description="Whether every site's policy allows the sums of trees.")
    columns: tuple[ColumnDescription, ...]
    notes: tuple[str, ...] = ()
