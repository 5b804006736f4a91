"""Propose the encoding of a column from its cells in all clients' tables, one table after the other.

`datasets/tables/survey.py` keeps a `ColumnSurvey` for each column while it generates a task. `add` collects what a
table's cells are: numbers, words, dates, or numbers with a unit. `proposal` then returns a `Number`, `Category`, `Date`
or `Text`, or else the reason why the column is left out.

A `place` is a column's position. A *gap* is a cell without a value, and a *word* is a cell that is neither a gap nor a
number. `plain` returns the form in which texts are compared, which ignores letter case and extra spaces. A *clock* is a
column that says when each row was recorded; it is left out, because later rows will have other times. Free text is
hashed into *buckets*, each of which is one input of the model.

A reason is a phrase about the column, such as "it is empty". Some are a `Note`: a string with a code, by which
`explain_left_out` chooses its advice.
"""

import math
import re
import shlex
from collections.abc import Iterable
from dataclasses import dataclass, field
from heapq import nsmallest
from typing import Final
from zlib import crc32

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import plain
from edgetrain.common.text.numbers import Cell
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.answers import one_spelling
from edgetrain.inputs.tables.cells import (
    FIRST_ROWS,
    TOO_LARGE_NUMBER,
    clip_to_float32,
    distinct,
    drop_gaps,
    find_too_large,
    is_number,
    list_codes,
    read_cell_text,
    spell_number,
)
from edgetrain.inputs.tables.clocks import IS_CLOCK, is_clock, is_in_order, measure_duration
from edgetrain.inputs.tables.columns import (
    BUCKETS,
    MAX_TEXT_INPUTS,
    TREND,
    Category,
    Column,
    Date,
    Number,
    Text,
    without_unit,
)
from edgetrain.inputs.tables.dates import DAY, YEAR, choose_zone, day_orders, may_have_zone, parse_moment
from edgetrain.inputs.tables.inputs import COUNTED, ID, not_measured
from edgetrain.inputs.tables.iso_times import read_iso_seconds
from edgetrain.inputs.tables.marks import WrittenMarks
from edgetrain.inputs.tables.packed import Cells
from edgetrain.inputs.tables.table import Table, index_words
from edgetrain.inputs.tables.values import DateRule, for_gaps, read_seconds, read_texts
from edgetrain.inputs.tables.words import are_sentences
from edgetrain.notes import Note, has_code

#: A column with more different words is not expanded into a network's inputs.
MAX_CATEGORIES: Final = 100
#: Up to this many different values are categories, even if some are numbers, or each occurs seldom.
FEW: Final = 20
#: Different words that a survey remembers.
REMEMBERED: Final = 1_000
#: If words are less than this fraction of a column's values, it is a column of numbers with mistakes.
STRAY: Final = 0.1
#: A number after a currency sign, which is group 1, or before a unit, which is group 2.
WITH_UNIT: Final = re.compile(r"[-(]?([$€£¥₹]) ?[-\d.,' ]+\)?|[-+\d.,' ]*\d ?([^\d\s.,:/+-][^\d\s]{0,7})")
#: A part of a date -> the days that the dates must cover for it to become an input, so that later dates resemble them.
#: `TREND` is the year.
SPANS: Final = {"weekday": 13, "season": 360, TREND: 720}
#: A log shows no daily cycle if all its times are within this many days, or if no recording lasts this many seconds.
MIN_LOGGED_DAYS: Final = 2
MIN_RECORDING: Final = DAY / 4
#: The variance that rounding alone can give equal numbers, relative to their square.
ROUNDING: Final = 1e-20
#: A mean and a standard deviation keep this many digits after the deviation's first digit.
DIGITS: Final = 3
#: This many numbers stay in the processor's cache between the steps of a calculation.
NUMBERS_AT_ONCE: Final = 2**16
#: The fewest buckets to which `choose_buckets` goes down.
MIN_BUCKETS: Final = 256
IS_TEXT: Final = Note("it looks like free text", "free_text")
#: A duration as pandas and Python write it.
DURATION: Final = re.compile(r"-?\d+ days?(,? \+?\d+:\d\d:[\d.]+)?")
HAS_DURATIONS: Final = Note(
    "it has durations: convert them to numbers, in pandas with .dt.total_seconds()", "unusable_column"
)
#: A list or a map that has given no columns (`nested.py`).
NESTED: Final = re.compile(r"\[.*\]|\{.*\}")
IS_NESTED: Final = Note(
    "it has maps, or lists that differ in length or have further lists or records: derive columns from them",
    "unusable_column",
)
MOSTLY_DIFFERENT: Final = Note("most of its values in the sample differ, as ids do", "mostly_different")
IS_EMPTY: Final = Note("it is empty", "unusable_column")
HAS_NO_NAME: Final = "it has no name"
TOO_MANY_VALUES: Final = Note(f"it has more than {REMEMBERED:,} different values", "too_many_values")


def _has_too_many_words(cells: Cells) -> bool:
    """Return whether the cells have more different words than a survey remembers. Spellings of one word count once."""
    return len({plain(read_cell_text(cell)) for cell in distinct(cells)[0]}) > REMEMBERED


def describe_wide_column(max_categories: int = MAX_CATEGORIES) -> str:
    """Return why a column with more categories is no input. The default is the limit of a network."""
    return Note(f"it has more than {max_categories:,} categories", "many_categories", amount=max_categories)


def explain_left_out(name: str, reason: str) -> str:
    """Return why a column is no input, with the option that makes it one, if there is any."""
    if has_code(reason, "free_text", "too_many_values"):
        return f"{reason} (use {option('text_column', shlex.quote(name))} to learn from its words)"
    if has_code(reason, "mostly_different"):
        return (
            f"{reason} (if they are categories, name all with {option('categories')}, or use {option('keep_column')})"
        )
    if has_code(reason, "unusable_column", "unnamed_column"):
        return reason
    return f"{reason} (use {option('keep_column')} to change it)"


def choose_buckets(cells: int) -> int:
    """Return the number of buckets for each column of text, if these columns have `cells` cells together.

    The default is halved until twice as many cells would fit into `MAX_TEXT_INPUTS`, so that the table can grow.
    """
    buckets = BUCKETS
    while buckets > MIN_BUCKETS and 2 * cells * buckets > MAX_TEXT_INPUTS:
        buckets //= 2
    return buckets


def choose_max_categories(surveys: Iterable["ColumnSurvey"], rows: int, *, has_trees: bool) -> int:
    """Return how many categories a column may have to become an input without `--keep-column`.

    A network has the fixed limit `MAX_CATEGORIES`. Trees split a column as one feature, so only memory limits them: the
    wide columns of all `rows` may have as many inputs together as text may have.
    """
    if not has_trees:
        return MAX_CATEGORIES
    # The wide columns of words are admitted from the narrowest on, until twice the rows would no longer fit.
    counts = [len(survey.texts) for survey in surveys if survey.word and not survey.dates and not survey.units]
    inputs = 0
    for count in sorted(count for count in counts if MAX_CATEGORIES < count <= REMEMBERED):
        inputs += count
        if 2 * rows * inputs > MAX_TEXT_INPUTS:
            return count - 1
    return REMEMBERED


def date_parts(days: float, *, has_times: bool) -> list[str]:
    """Return the parts that a model can learn from dates that cover this many days.

    `has_times` says that some of the dates have a time of day.
    """
    parts = [part for part, span in SPANS.items() if days >= span]
    return ["hour", *parts] if has_times else parts


def _list_date_forms(column: Cells) -> list[Cell]:
    """Return cells that show all orders and zones of a column's dates.

    The first cell is enough if all are in ISO 8601 with its zone. Otherwise every different cell is returned.
    """
    if (first := parse_moment(column[0], day_first=False)) is not None:
        offset = first.utcoffset()
        if read_iso_seconds(column, None if offset is None else choose_zone([offset.total_seconds()])) is not None:
            return [column[0]]
    return distinct(column)[0]


@dataclass
class Spread:
    """The running statistics of numbers that arrive one client at a time, without keeping the numbers.

    `squares` is the sum of the squared differences from the mean, and `zero_share` the share of exact zeros.
    """

    count: int = 0
    mean: float = 0.0
    squares: float = 0.0
    low: float = math.inf
    high: float = -math.inf
    zero_share: float = 0.0

    def add(self, numbers: Array) -> None:
        """Add a client's numbers, except NaN."""
        if len(numbers) > NUMBERS_AT_ONCE:
            for begin in range(0, len(numbers), NUMBERS_AT_ONCE):
                self.add(numbers[begin : begin + NUMBERS_AT_ONCE])
        elif len(numbers := drop_gaps(numbers)):
            numbers = clip_to_float32(numbers)
            mean = float(numbers.mean())
            total = self.count + len(numbers)
            apart = mean - self.mean
            # Chan's formula for joining two groups: both sums of squares, and a term for the distance of their means.
            self.squares += float(((numbers - mean) ** 2).sum()) + apart**2 * self.count * len(numbers) / total
            self.mean = self.mean + apart * len(numbers) / total
            self.zero_share = (self.zero_share * self.count + np.count_nonzero(numbers == 0)) / total
            self.count = total
            self.low = min(self.low, numbers.min())
            self.high = max(self.high, numbers.max())

    @property
    def is_mostly_zero(self) -> bool:
        """Return whether the median is 0, as with counts of rare events."""
        return bool(self.zero_share > 1 / 2)

    @property
    def is_non_negative(self) -> bool:
        """Return whether the lowest number is known, and is 0 or more."""
        return bool(0 <= self.low < math.inf)

    @property
    def is_constant(self) -> bool:
        """Return whether the numbers differ by no more than rounding."""
        return self.squares / self.count <= ROUNDING * self.mean**2

    @property
    def scale(self) -> tuple[float, float]:
        """Return the mean and the standard deviation, rounded. The deviation of equal numbers is given as 1."""
        # Both are rounded twice, so that the order of the sums does not decide a tie.
        deviation = 1.0 if self.is_constant else float(f"{math.sqrt(self.squares / self.count):.9g}")
        digits = DIGITS - math.floor(math.log10(deviation))
        # Adding 0.0 turns -0.0 into 0.0.
        return round(round(self.mean, digits + 5), digits) + 0.0, float(f"{deviation:.{DIGITS + 1}g}")


@dataclass
class ColumnSurvey:
    """Collects what the cells of one column are, over all tables.

    `is_kept` means that the user wants the column as an input (`--keep-column`), which overrides most reasons to leave
    it out. `is_text` means that the user wants it as free text (`--text-column`).
    """

    name: str
    is_kept: bool = False
    is_text: bool = False
    #: Whether the cells are only a sample, in which even measurements have few different values.
    is_sample: bool = False
    #: Whether numbers that only rise, such as a year or an age at each visit, are an input like any other.
    keeps_clock: bool = field(default=False, kw_only=True)
    #: Whether a table's type says that it has categories.
    is_categorical: bool = False
    #: Spellings such as `007` that are separate codes, although they equal another cell as numbers (`find_twins`). They
    #: are collected only from tables in which the column has no words.
    twins: list[str] = field(default_factory=list)
    #: The decimal marks and thousands separators of its numbers.
    marks: WrittenMarks = field(default_factory=WrittenMarks)
    # The numbers of its cells with a value, and of those without one.
    values: int = 0
    gaps: int = 0
    numbers: Spread = field(default_factory=Spread)
    #: Its different texts: the plain form -> the first spelling. At most `REMEMBERED` + 1 are kept.
    texts: dict[str, str] = field(default_factory=dict)
    #: The sum of each table's number of different texts. A text that is in two tables counts twice.
    different: int = 0
    #: The beginning of an error message about its first word, which names the file and the cell. Empty without words.
    word: str = ""
    #: An error message if its decimal mark is ambiguous, so that its numbers may have been misread.
    doubt: str = ""
    #: The beginning of a message about its first number that no model can take.
    too_large: str = ""
    #: For each table with enough rows and only numbers: why these are not measurements, as with ids, or else None.
    reasons: list[str | None] = field(default_factory=list)
    #: For each table whose words look like dates: a table with only this column, and the `clients` of `add`.
    dates: list[tuple[Table, Array | None]] = field(default_factory=list)
    #: A unit -> the statistics of the numbers with it, from the tables whose first word is a number with a unit.
    units: dict[str, Spread] = field(default_factory=dict)
    #: How many of its values are in tables in which the column is a clock of numbers.
    clock_values: int = 0
    #: Whether the proposal leaves out the year of its dates, because it only rises.
    drops_year: bool = False
    #: For free text: up to `REMEMBERED` of its different texts, drawn by their hashes.
    text_sample: list[str] = field(default_factory=list)

    def add(self, table: Table, place: int, clients: Array | None = None) -> None:
        """Add the cells of the column at `place`. If the table has several clients, `clients` numbers each row's."""
        numbers = table.numbers(place)
        words = numbers.words
        self.is_categorical = self.is_categorical or place in table.categorical
        gaps = np.count_nonzero(numbers.gaps)
        self.values = self.values + len(table) - int(gaps)
        self.gaps = self.gaps + int(gaps)
        if self.is_text:
            drawn = {*self.text_sample, *read_texts(table, place)} - {""}
            self.text_sample = nsmallest(REMEMBERED, drawn, key=lambda text: crc32(text.encode(errors="ignore")))
            return
        self.numbers.add(numbers.values)
        self._find_too_large(table, place)
        self.doubt = self.doubt or (numbers.doubt and f"{table.where}: {numbers.doubt}")
        # Both branches find the table's different `texts`. One more than `REMEMBERED` is enough to show that there are
        # too many.
        if not words.any():
            different = np.unique(drop_gaps(numbers.values[:FIRST_ROWS]))
            if len(table) > FIRST_ROWS and len(different) <= REMEMBERED:
                different = np.unique(drop_gaps(numbers.values))
            texts = [*map(spell_number, different[: REMEMBERED + 1].tolist())]
            if len(texts) <= MAX_CATEGORIES:
                texts = self._with_twins(table, place, texts)
            self.marks.add(table, place)
            self._count_clock(numbers.values, clients)
            if len(texts) and len(table) >= COUNTED:
                self.reasons.append(not_measured(table, place))
        else:
            # If the first rows of a large table already have too many different words, only these rows are searched.
            head = table.rows(slice(FIRST_ROWS))
            if len(table) <= FIRST_ROWS or not _has_too_many_words(head.columns[place][words[:FIRST_ROWS]]):
                head = table  # otherwise further texts would not be remembered anyway
            different_texts, codes = index_words(head, place)
            texts = [different_texts[code] for code in list_codes(codes, ~numbers.gaps[: len(head)])]
            self.word = self.word or table.cell(int(words.argmax()), place)
            self._add_words(
                table, place, [different_texts[code] for code in list_codes(codes, words[: len(head)])], clients
            )
        self.different += len(texts)
        for text in texts:
            if len(self.texts) > REMEMBERED:  # spellings of one word count once, so no fixed number of texts is enough
                break
            self.texts.setdefault(plain(text), " ".join(text.split()))

    def proposal(self, buckets: int = BUCKETS, max_categories: int = MAX_CATEGORIES) -> Column | str:
        """Return the column's encoding, or why it is left out. `buckets` are for text.

        Raises:
            DataFileInvalid: the cells do not show what the column is; the message names the options that decide.
        """
        # The first case that fits decides: text on request, empty, declared categories or codes, only numbers, dates,
        # numbers with a unit, numbers with mistakes, and else categories.
        words = self.values - self.numbers.count
        gaps = self.gaps > 0
        count = len(self.texts)
        if self.is_text:
            return Text(self.name, buckets)
        if not self.values:
            return IS_EMPTY
        if self.is_categorical or (self.twins and count <= (MAX_CATEGORIES if self.has_leading_zeros else FEW)):
            return self._category(max_categories)
        # The column is a clock if it was one in tables that have more than half of its values.
        clock = IS_CLOCK if 2 * self.clock_values > self.values and not (self.is_kept or self.keeps_clock) else None
        if not words:
            if self.doubt:
                raise DataFileInvalid(self.doubt)
            # A reason counts only if every table has given one.
            reason = self.reasons[0] if self.reasons and all(self.reasons) and not self.is_kept else None
            return reason or clock or Number(self.name, *self.numbers.scale, gaps, "", *self.marks.common)
        # The tables in which it looked like dates have enough rows for all its values.
        if sum(len(table) for table, _ in self.dates) >= self.values:
            return self._date()
        # There is a single unit, and every value is a number with it.
        if (count > FEW or self.is_sample) and [spread.count for spread in self.units.values()] == [self.values]:
            ((unit, spread),) = self.units.items()
            return clock or Number(self.name, *spread.scale, gaps, unit, *self.marks.common)
        # A few words among many different numbers are more likely gaps or typos than categories. The words are few if
        # they are under `STRAY` of the values, or if there are at most `COUNTED` different ones.
        mostly_differ = 2 * min(count, self.numbers.count) > self.values
        if (count > FEW or (self.is_sample and mostly_differ)) and (
            words < STRAY * self.values or sum(not is_number(text) for text in self.texts.values()) <= COUNTED
        ):
            raise DataFileInvalid(
                f"{self.word}, and most are numbers: expected a number{for_gaps()}, or {option('ignore_column')}"
            )
        return self._category(max_categories)

    @property
    def words(self) -> list[str]:
        """Return the column's different values, with one spelling of yes and one of no."""
        return [*dict.fromkeys(one_spelling(self.texts.values()).values())]

    @property
    def has_leading_zeros(self) -> bool:
        """Return whether one of its twins is written like `007`."""
        return any(re.match(r"0\d", text) for text in self.twins)

    def check_sizes(self) -> None:
        """Raise `DataFileInvalid` if a cell is too large for a column that is used as numbers."""
        if self.too_large:
            raise DataFileInvalid(f"{self.too_large}: {TOO_LARGE_NUMBER}{for_gaps()}")

    def _find_too_large(self, table: Table, place: int) -> None:
        """Remember the first cell whose number no model can take, for `check_sizes`."""
        rows = np.flatnonzero(find_too_large(table.numbers(place).values))
        if len(rows) and not self.too_large:
            self.too_large = table.cell(int(rows[0]), place)

    def _count_clock(self, values: Array, clients: Array | None) -> None:
        """Add a table's numbers to `clock_values` if they look like a clock."""
        if is_clock(self.name, values, clients):
            self.clock_values += int((~np.isnan(values)).sum())

    def _with_twins(self, table: Table, place: int, numbers: list[str]) -> list[str]:
        """Return the different texts of a column without words, and record its twins.

        `numbers` has one spelling of each different number. It is the result unless twins add further spellings.
        """
        different_texts, codes = index_words(table, place)
        texts = [*dict.fromkeys(different_texts[code] for code in list_codes(codes, ~table.numbers(place).gaps))]
        self.twins += [text for text in texts if text not in numbers]
        return texts if len(texts) > len(numbers) else numbers

    def _category(self, max_categories: int) -> Category | str:
        """Return the column as categories, or why its values are too many or too different for that."""
        count = len(self.texts)
        # Beyond what is remembered, the sum of the tables' own counts stands in. Values are "free" if all or most of
        # them differ.
        different = count if count <= REMEMBERED else self.different
        is_free = count == self.values > 1 or (count > FEW and 2 * different > self.values)
        if (is_free or count > MAX_CATEGORIES) and not self.is_kept and all(map(NESTED.fullmatch, self.texts.values())):
            return IS_NESTED
        if (is_free or count > MAX_CATEGORIES) and not self.is_kept and are_sentences(self.texts):
            return HAS_DURATIONS if all(map(DURATION.fullmatch, self.texts.values())) else IS_TEXT
        if count > REMEMBERED:
            return TOO_MANY_VALUES
        if not self.is_kept and (is_free or (count > FEW and ID.fullmatch(self.name))):
            return MOSTLY_DIFFERENT if self.is_sample and is_free else "it has ids or free text"
        if count > max_categories and not self.is_kept:
            return describe_wide_column(max_categories)
        are_numbers = self.numbers.count == self.values
        return Category(self.name, sorted(self.words, key=float if are_numbers else plain), self.gaps > 0)

    def _date(self) -> Date | str:
        """Return the column as dates, with the parts that they cover for long enough, or why it is left out."""
        # First find the order of day and month and the zone, then read all dates by these, and choose the parts by
        # their span.
        cells = [cell for table, _ in self.dates for cell in _list_date_forms(table.columns[0])]
        # `orders` has True if a date shows that the day is first, False if one shows that the month is, and None if one
        # can be read both ways. An order that the user has given (`day_first`) has precedence.
        orders = day_orders(cells).keys()
        day_first = self.dates[0][0].day_first
        if day_first is None and orders == {None}:
            raise DataFileInvalid(
                f"{self.word}, and no date shows whether the day is first: "
                f"expected {option('date_order', 'day-first')} or month-first"
            )
        if day_first is None and orders:
            day_first = True in orders
        moments = (parse_moment(cell, day_first=bool(day_first)) for cell in cells if may_have_zone(cell))
        offsets = {moment.utcoffset() for moment in moments if moment is not None}
        zone = choose_zone(offset.total_seconds() for offset in offsets if offset is not None)
        years = Spread()
        has_times = False
        # The rows of the tables whose dates are in order, and the longest time that a table's clients cover on average.
        ordered = 0
        longest = 0.0
        for table, clients in self.dates:
            seconds = read_seconds(table, 0, DateRule(day_first, zone))
            years.add(seconds / YEAR)
            has_times = has_times or bool((np.floor(seconds / DAY) * DAY < seconds).any())
            ordered += len(table) * is_in_order(seconds, clients)
            longest = max(longest, measure_duration(seconds, clients))
        days = (years.high - years.low) * YEAR / DAY
        parts = date_parts(math.inf if self.is_kept else days, has_times=has_times)
        # If most rows are in the order of their dates, the column is the clock of a log. Its cycles, such as the
        # weekday, come again in later rows, but its year does not.
        if 2 * ordered > self.values + self.gaps and not self.is_kept:
            if days < MIN_LOGGED_DAYS or longest < MIN_RECORDING:
                return IS_CLOCK
            self.drops_year = TREND in parts
            parts = [part for part in parts if part != TREND]
        mean, deviation = years.scale if TREND in parts else (0.0, 1.0)
        if not parts:
            return "its dates cover less than two weeks"
        return Date(self.name, parts, mean, deviation, day_first, self.gaps > 0, zone)

    def _add_words(self, table: Table, place: int, words: list[str], clients: Array | None) -> None:
        """Record a table's column as dates, or as numbers with a unit, if its first `words` look like that."""
        dated = [
            any(parse_moment(word, day_first=first) is not None for first in (False, True)) for word in words[:FEW]
        ]
        # The column is kept as a table of its own, because its dates can be read only when all tables have shown their
        # order.
        if 2 * sum(dated) > len(dated):
            cells = Table(
                table.where,
                table.name,
                (table.describe_column(place),),
                [table.columns[place]],
                table.lines,
                table.unit,
                missing=table.missing,
                day_first=table.day_first,
            )
            self.dates.append((cells, clients))
        elif (match := WITH_UNIT.fullmatch(words[0])) is not None:
            unit = match[1] or match[2]
            bare = without_unit(table, place, unit)
            self.units.setdefault(unit, Spread()).add(bare.numbers(place).values)
            self._find_too_large(bare, place)
            self.marks.add(bare, place)
            self._count_clock(bare.numbers(place).values, clients)
