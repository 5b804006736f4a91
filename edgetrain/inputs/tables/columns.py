"""The encoding of a table's columns as an example's numbers. It is part of a task, and of its `task.json`.

Each of `Number`, `Category`, `Date` and `Text` turns the cells of one column into one or more inputs. With `gaps=True`,
a further input follows them, which is 1 where the cell has no value. `Columns` puts all inputs into one vector, in the
order of the columns, and then the tokens of its texts if it has a tokenizer. The numbers are not standardised here:
the model does that with `Columns.means` and `Columns.variances`.

Users write these classes in a task's file, as `edgetrain.tables`. Imports and predictions both call `Columns.encode`,
so a row gives the same inputs in training and in use. A *gap* is a cell without a value, and a `place` is a column's
position in a `Table`. A *mark* is the `.` or `,` in a number, except in "the mark of gaps", which is that further
input. The cells themselves are parsed in `values.py`.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import MISSING, dataclass, fields, replace
from typing import Any, Final, Literal, Self

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.phases import track
from edgetrain.contracts.columns import (
    IGNORED,
    NO_TOKEN,
    QUICK_DRAWS,
    SOURCE_COLUMN,
    WITH_RARE,
    column_entries,
    columns_document,
)
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import TOO_LARGE_NUMBER, distinct, find_proven_marks
from edgetrain.inputs.tables.dates import DAY, LOCAL, YEAR, parse_zone
from edgetrain.inputs.tables.marks import MarkRule
from edgetrain.inputs.tables.table import Table, table_of_frame
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.inputs.tables.values import (
    DateRule,
    for_gaps,
    read_categories,
    read_numbers,
    read_seconds,
    read_texts,
    read_words,
)
from edgetrain.notes import Note

#: Parts of a date that repeat -> their length in seconds. Each becomes a sine and a cosine.
CYCLES: Final = {"hour": DAY, "weekday": 7 * DAY, "season": YEAR}
#: The part of a date that does not repeat: the years since 2000.
TREND: Final = "year"
#: The end of the note on gaps that the model cannot tell from values. Comparisons find that note by its code.
UNMARKED_GAPS: Final = "are filled, but the task has no input that marks them"
#: The number of inputs for a column of text: by default, and at most.
BUCKETS = 4096
MAX_BUCKETS = 65_536
#: The most inputs for text in all rows of a table: 2 GiB.
MAX_TEXT_INPUTS: Final = 2**29
#: Encoded columns wait until they have this many bytes in a row, and are then written this many rows at a time.
MAX_WAITING_BYTES: Final = 64
FILLED_ROWS: Final = 2048


@dataclass(frozen=True)
class Number:
    """A column of numbers, which are inputs as they are. `unit` is text around each, such as `$` or `kg`.

    A gap becomes the `mean`; without one it is refused. With `gaps`, a further input is 1 for a gap. Yes and no are 1
    and 0, unless the mean is outside this range. `decimal` and `thousands` are the marks of the training data,
    `.` or `,`, which decide whether `1.250` is 1.25 or 1250.
    """

    name: str
    mean: float | None = None
    deviation: float = 1.0
    gaps: bool = False
    unit: str = ""
    decimal: Literal[".", ","] | None = None
    thousands: Literal[".", ","] | None = None

    def __post_init__(self) -> None:
        # The chained comparison means that both are set, and equal.
        if not {self.decimal, self.thousands} <= {None, ".", ","} or self.decimal == self.thousands is not None:
            raise ValueError(
                f"{self.name} has decimal={self.decimal!r} and thousands={self.thousands!r}: "
                "expected '.' for one and ',' for the other"
            )

    @property
    def scales(self) -> list[tuple[float, float]]:
        """Return the mean and the standard deviation of each input, except for the mark of gaps."""
        return [(self.mean or 0.0, self.deviation)]

    def encoded(self, table: Table, place: int, *, alone: bool = False) -> tuple[Array, Array]:
        """Return the column's inputs [rows, n], and which rows are gaps.

        Args:
            table: A table that has been read.
            place: The column's position in it.
            alone: Read each cell as it would be without the other rows, as a prediction does.
        """
        bare = without_unit(table, place, self.unit)
        remedy = "" if self.mean is None else for_gaps()
        rule = MarkRule(table.decimal, table.separator, self.decimal, self.thousands, self.mean, self.deviation)
        # *Flags* are yes and no, read as 1 and 0. They fit only a column whose mean is in that range.
        takes_flags = 0 <= (self.mean or 0) <= 1
        # A prediction reads each cell by the task's rule, so that its answer does not depend on the batch. An import
        # prefers the decimal mark that the column's own cells prove (ADR 54).
        if alone or ((self.decimal or self.thousands) and not find_proven_marks(bare.columns[place])):
            numbers = read_numbers(bare, place, rule, remedy, takes_flags=takes_flags)
        else:
            numbers = (bare.flags(place) if takes_flags else None) or bare.require_numbers(place, remedy)
        if self.mean is None and numbers.gaps.any():
            raise DataFileInvalid(
                f"{table.cell(int(numbers.gaps.argmax()), place)}: expected a number, or a task that fills gaps: "
                "a new task name generates one, whose `columns` you can copy (docs/tables.md#what-becomes-of-a-column)"
            )
        values = np.where(numbers.gaps, self.mean or 0.0, numbers.values) if numbers.gaps.any() else numbers.values
        return values[:, None], numbers.gaps


@dataclass(frozen=True)
class Category:
    """A column of words: each of `values` has an input that is 1 for it. Any other word sets none.
    For `gaps` see `Number`.
    """

    name: str
    values: Sequence[str]
    gaps: bool = False

    @property
    def scales(self) -> list[tuple[float, float]]:
        """See `Number`."""
        # Each input has the mean 0 and the standard deviation 1, so that the model leaves it unscaled.
        return [(0.0, 1.0)] * len(self.values)

    def encoded(self, table: Table, place: int, *, alone: bool = False, has_rare: bool = False) -> tuple[Array, Array]:
        """Return an input for each value, which is 1 in the rows that have it, and which rows are gaps.

        Args:
            table: A table that has been read.
            place: The column's position in it.
            alone: Read each cell as it would be without the other rows, as a prediction does.
            has_rare: Expect rare categories besides `values`, and make no note on them.
        """
        chosen, gaps = read_categories(table, place, [*map(str, self.values)], alone=alone, has_rare=has_rare)
        # `chosen` is negative for a gap or an unknown word, which therefore sets no input.
        rows = np.flatnonzero(chosen >= 0)
        inputs = np.zeros((len(chosen), len(self.values)), np.bool_)
        inputs[rows, chosen[rows]] = True
        return inputs, gaps


@dataclass(frozen=True)
class Date:
    """A column of dates or times, of which these `parts` are inputs: `hour`, `weekday`, `season`, `year`.

    `mean` and `deviation` are those of the year, counted from 2000. `day_first` is the order of `01/02/2024`,
    if it is known. Times of other zones are converted to the `zone` of the training data, such as `+09:00`;
    it is `local` if they named none. For `gaps` see `Number`.
    """

    name: str
    parts: Sequence[str]
    mean: float = 0.0
    deviation: float = 1.0
    day_first: bool | None = None
    gaps: bool = False
    zone: str | None = None

    def __post_init__(self) -> None:
        if not set(self.parts) <= {*CYCLES, TREND}:
            raise ValueError(
                f"the parts of {self.name} are {self.parts!r}: expected a list of {', '.join(CYCLES)} or {TREND}"
            )
        if self.zone not in (None, LOCAL) and parse_zone(self.zone) is None:
            raise ValueError(f"the zone of {self.name} is {self.zone!r}: expected one such as '+09:00', or {LOCAL!r}")

    @property
    def scales(self) -> list[tuple[float, float]]:
        """See `Number`."""
        # The mean and the standard deviation of each input. Only the year is scaled.
        scales = []
        for part in self.parts:
            if part == TREND:
                scales.append((self.mean, self.deviation))
            else:
                scales += [(0.0, 1.0)] * 2  # the sine and the cosine
        return scales

    def encoded(self, table: Table, place: int, *, alone: bool = False) -> tuple[Array, Array]:
        """Return the inputs [rows, n] for the date's `parts`, and which rows are gaps.

        Args:
            table: A table that has been read.
            place: The column's position in it.
            alone: Read each cell as it would be without the other rows, as a prediction does.
        """
        rule = DateRule(self.day_first, self.zone, needs_day=set(self.parts) != {"hour"}, alone=alone)
        seconds = read_seconds(table, place, rule)
        gaps = np.isnan(seconds)
        # In a table of days, a date stays for many rows, and is encoded once.
        starts = np.flatnonzero(np.append(True, seconds[1:] != seconds[:-1])[: len(seconds)])
        seconds = seconds[starts]
        inputs = list[Array]()
        for part in self.parts:
            if part == TREND:
                inputs.append(seconds / YEAR)
            else:
                # As a point on a circle, the end of a cycle is next to its beginning.
                angle = 2 * math.pi * seconds / CYCLES[part]
                inputs += [np.sin(angle), np.cos(angle)]
        # A gap gets each input's mean. For a cycle that is (0, 0), which no angle gives.
        filled = np.where(gaps[starts, None], [mean for mean, _ in self.scales], np.stack(inputs, 1))
        return filled.repeat(np.diff(starts, append=len(gaps)), 0), gaps


@dataclass(frozen=True)
class Text:
    """A column of free text. Each word sets one of `buckets` inputs, chosen by its hash.
    A gap sets none; for `gaps` see `Number`. If the `Columns` have a tokenizer, `buckets` may be 0.
    """

    name: str
    buckets: int = BUCKETS
    gaps: bool = False

    def __post_init__(self) -> None:
        if type(self.buckets) is not int or not (self.buckets == 0 or 1 < self.buckets <= MAX_BUCKETS):
            raise ValueError(
                f"{self.name} has buckets={self.buckets!r}: expected a whole number from 2 to {MAX_BUCKETS:,}"
            )

    @property
    def scales(self) -> list[tuple[float, float]]:
        """See `Number`."""
        # Each bucket has the mean 0 and the standard deviation 1, so that the model leaves it unscaled.
        return [(0.0, 1.0)] * self.buckets

    def encoded(self, table: Table, place: int, *, alone: bool = False) -> tuple[Array, Array]:  # noqa: ARG002
        """Return the inputs [rows, buckets] for the hashed words, and which rows are gaps.

        Args:
            table: A table that has been read.
            place: The column's position in it.
            alone: It makes no difference, because each cell of text is always read by itself.
        """
        return read_words(table, place, self.buckets)


Column = Number | Category | Date | Text
KINDS: Final[Mapping[str, type[Column]]] = {"number": Number, "category": Category, "date": Date, "text": Text}


class Columns:
    """The columns that a model gets, and how they are encoded.

    Args:
        *columns: A `Number`, `Category`, `Date` or `Text` for each column, in the order of the model's inputs.
        missing: Further texts that stand for a gap, such as `-999`.
        added: What the task got after its first version: columns, and categories as `COLUMN=VALUE`. They have no part
            in choosing test rows, and tables with labels may lack such a column.
        ignored: Columns that are left out on purpose, and so get no note in a prediction.
        with_rare: Columns whose rare categories are left out on purpose, and so get no note either.
        sources: The column of ids, such as a patient's, whose rows are all trained on or all tested.
        quick_draws: Draw the test rows of imports and simulations by a quicker hash, as tasks that are generated from
            large tables do. A change chooses other rows, so a model that was saved before may have trained on them.
        tokenizer: Gives each `Text` the ids of its tokens as further inputs. They follow all others: the first token
            of each such column, then the second of each, and so on.
    """

    added: tuple[str, ...] = ()
    ignored: tuple[str, ...] = ()
    with_rare: tuple[str, ...] = ()
    sources: str | None = None
    quick_draws: bool = False
    tokenizer: Tokenizer | None = None

    def __init__(
        self,
        *columns: Column,
        missing: Sequence[str] = (),
        added: Sequence[str] = (),
        ignored: Sequence[str] = (),
        with_rare: Sequence[str] = (),
        sources: str | None = None,
        quick_draws: bool = False,
        tokenizer: Tokenizer | None = None,
    ) -> None:
        if not columns or not all(isinstance(column, Column) for column in columns):
            raise TypeError("Columns takes at least one Number, Category, Date or Text")
        texts = [column for column in columns if isinstance(column, Text)]
        if tokenizer is not None and not (isinstance(tokenizer, Tokenizer) and texts):
            raise TypeError("the `tokenizer` of Columns has to be a Tokenizer, and needs a Text among the columns")
        if tokenizer is None and (empty := [text.name for text in texts if not text.buckets]):
            raise ValueError(f"{empty[0]} has buckets=0: expected at least 2, or Columns with a `tokenizer`")
        self.columns = columns
        self.tokenizer = tokenizer
        self.missing = tuple(map(str, missing))
        self.added = (added,) if isinstance(added, str) else tuple(map(str, added))
        self.ignored = (ignored,) if isinstance(ignored, str) else tuple(map(str, ignored))
        self.with_rare = (with_rare,) if isinstance(with_rare, str) else tuple(map(str, with_rare))
        self.sources = None if sources is None else str(sources)
        self.quick_draws = bool(quick_draws)
        self.names = tuple(column.name for column in columns)
        scales: list[tuple[float, float]] = []
        for column in columns:
            scales += column.scales
            if column.gaps:
                scales.append((0.0, 1.0))
        scales += [(0.0, 1.0)] * self.token_inputs
        #: For a model's first layers: the number of inputs, and what `keras.layers.Normalization` needs.
        self.width = len(scales)
        self.means = [mean for mean, _ in scales]
        self.variances = [scale**2 for _, scale in scales]

    @classmethod
    def of_json(cls, document: Mapping[str, Any]) -> Self:
        """Return the columns that `to_json` has described.

        Args:
            document: The result of `to_json`.
        """
        columns = (
            KINDS[entry["kind"]](**{key: entry[key] for key in entry.keys() - {"kind"}})
            for entry in column_entries(document)
        )
        added = document.get("added", ())
        ignored = document.get(IGNORED, ())
        with_rare = document.get(WITH_RARE, ())
        return cls(
            *columns,
            missing=document["missing"],
            added=added,
            ignored=ignored,
            with_rare=with_rare,
            sources=document.get(SOURCE_COLUMN),
            quick_draws=document.get(QUICK_DRAWS, False),
            tokenizer=Tokenizer.from_json(document),
        )

    def to_json(self) -> dict[str, Any]:
        """Describe the columns, without the fields that have their defaults."""
        named = {"added": self.added, IGNORED: self.ignored, WITH_RARE: self.with_rare}
        lists = {key: [*names] for key, names in named.items() if names}
        sources = {SOURCE_COLUMN: self.sources} if self.sources else {}
        draws = {QUICK_DRAWS: True} if self.quick_draws else {}
        tokens = {} if self.tokenizer is None else self.tokenizer.to_json()
        return columns_document([*map(describe_column, self.columns)], self.missing) | lists | sources | draws | tokens

    @property
    def texts(self) -> list[Text]:
        """Return the columns of free text."""
        return [column for column in self.columns if isinstance(column, Text)]

    @property
    def token_inputs(self) -> int:
        """Return how many inputs are the ids of tokens. They are the last ones."""
        return 0 if self.tokenizer is None else len(self.texts) * self.tokenizer.length

    @property
    def text_inputs(self) -> int:
        """Return how many inputs are hashed words or tokens."""
        return sum(text.buckets for text in self.texts) + self.token_inputs

    def locate_numbers(self) -> dict[int, Number]:
        """Return the columns of numbers by their position among the inputs."""
        numbers: dict[int, Number] = {}
        place = 0
        for column in self.columns:
            if isinstance(column, Number):
                numbers[place] = column
            # `gaps` counts as 1 for the input that marks them.
            place += len(column.scales) + column.gaps
        return numbers

    def drop_added(self, x: Array) -> Array:
        """Return the inputs by which test rows are drawn: those of the task's first version.

        Tokens count only for a text without hashed words, so that a tokenizer does not change the test rows.
        The result is `x` itself if all inputs count, or none.

        Args:
            x: Examples as `encode` returns them.
        """
        added = {*self.added}
        # `kept` has a flag for each input, in the order of an example. It stays empty if all of them count.
        kept = list[bool]()
        for column in self.columns if added or self.tokenizer else ():
            are_old = [True] * len(column.scales)
            if isinstance(column, Category):
                are_old = [name_category(column.name, value) not in added for value in column.values]
            kept += [is_old and column.name not in added for is_old in are_old]
            if column.gaps:
                kept.append(column.name not in added)
        if self.tokenizer is not None:
            kept += [not text.buckets and text.name not in added for text in self.texts] * self.tokenizer.length
        return x.reshape(len(x), self.width)[:, kept] if any(kept) and not all(kept) else x

    def fill_added(self, table: Table) -> Table:
        """Return a table with gaps for the added columns that it lacks, and note them.

        Args:
            table: A table that has been read. It gets the notes.
        """
        lacking = [name for name in self.names if name in self.added and table.find(name) is None]
        if not lacking:
            return table
        table.notes.extend(
            (f"Tables without the added column {name}, which counts as gaps", table.name) for name in lacking
        )
        return replace(
            table,
            names=(*table.names, *lacking),
            columns=[*table.columns, *[np.full(len(table), "", object)] * len(lacking)],
            units=table.units and (*table.units, *[""] * len(lacking)),
            # `_read` caches the parsed columns, so a table with other cells starts without it.
            _read={},
        )

    def encode(
        self, table: Table | Any, places: Sequence[int] | None = None, *, alone: bool = False
    ) -> npt.NDArray[np.float32]:
        """Return the examples [rows, width].

        `edgetrain.encode` takes a model's folder instead of its columns, and also files and dicts.

        Args:
            table: A DataFrame, or a table that an import has read.
            places: The positions of the columns in the table. By default they are found by their names.
            alone: Read each row as it would be without the others, as a prediction does. A DataFrame is always read in
                this way.

        Raises:
            DataFileInvalid: a column is missing, a cell does not fit its column, or there are too many rows of text.
        """
        if not isinstance(table, Table):
            return self.encode(self._read_frame(table), places, alone=True)
        places = places or [table.place(name, "all of the task's columns") for name in self.names]
        if len(table) * self.text_inputs > MAX_TEXT_INPUTS:
            raise DataFileInvalid(
                f"{table.where} has {len(table):,} rows, each with {self.text_inputs:,} inputs for its text: "
                f"expected at most {MAX_TEXT_INPUTS // self.text_inputs:,} rows; "
                "divide the table, or train a task whose Text has fewer `buckets`"
            )
        x = np.empty((len(table), self.width), np.float32)
        # `waiting` are the inputs from position `begin` on. `track` shows the progress of an import.
        waiting = list[Array]()
        begin = 0
        pairs = zip(self.columns, places, strict=True)
        for column, place in pairs if alone else track(f"Encoding {table.name}", pairs, len(places)):
            if isinstance(column, Category):
                inputs, gaps = column.encoded(table, place, alone=alone, has_rare=column.name in self.with_rare)
            else:
                inputs, gaps = column.encoded(table, place, alone=alone)
            # An empty text is no loss, because it simply has no words.
            if not column.gaps and not isinstance(column, Text):
                table.note(describe_unmarked_gaps(f"Gaps in {table.describe_column(place)}", column.name), gaps)
            if inputs.dtype == np.float64:
                with np.errstate(over="ignore"):  # values too large for float32 become infinite and are refused
                    inputs = inputs.astype(np.float32)
                # Only a number can overflow, and it is its column's first input.
                if not (finite := np.isfinite(inputs[:, 0])).all():
                    raise DataFileInvalid(f"{table.cell(int(finite.argmin()), place)}: {TOO_LARGE_NUMBER}")
            waiting += [inputs, gaps[:, None]] if column.gaps else [inputs]
            if sum(part.itemsize * part.shape[1] for part in waiting) >= MAX_WAITING_BYTES:
                begin = _fill(x, begin, waiting)
                waiting = []
        begin = _fill(x, begin, waiting)
        if self.tokenizer is not None:
            of_texts = [place for one, place in zip(self.columns, places, strict=True) if isinstance(one, Text)]
            for number, place in enumerate(of_texts):
                texts = read_texts(table, place)
                ids = x[:, begin + number :: len(of_texts)] = self.tokenizer.encode(texts)
                if alone:
                    name = table.describe_column(place)
                    table.note(f"Empty texts in {name}", np.array([not text for text in texts], bool))
                    table.note(f"Texts in {name} that reach the limit of {ids.shape[1]} tokens", ids[:, -1] != NO_TOKEN)
        return x

    def _read_frame(self, frame: Any) -> Table:
        """Return a DataFrame as a table in which the task's `missing` texts count as gaps."""
        if not hasattr(frame, "columns") or not hasattr(frame, "iloc"):
            raise DataFileInvalid(
                f"the rows are {type(frame).__name__}: expected a DataFrame; `edgetrain.encode` takes other forms"
            )
        return replace(table_of_frame("the DataFrame", frame), missing={text.lower() for text in self.missing})


def _fill(x: Array, begin: int, parts: Sequence[Array]) -> int:
    """Write inputs side by side into the examples `x`, from the position `begin`, and return where they end."""
    end = begin + sum(part.shape[1] for part in parts)
    # Few rows at a time stay in the processor's cache. Whole columns would each pass through all of `x`.
    for first in range(0, len(x), FILLED_ROWS) if parts else ():
        rows = slice(first, first + FILLED_ROWS)
        np.concatenate([part[rows] for part in parts], 1, out=x[rows, begin:end])
    return end


def replace_columns(old: Columns, columns: Sequence[Column]) -> Columns:
    """Return an encoding with the settings of `old` for these columns, which are some or all of its own."""
    removed = {*old.names} - {one.name for one in columns}
    return Columns(
        *columns,
        missing=old.missing,
        added=[name for name in old.added if name not in removed],
        ignored=old.ignored,
        with_rare=[name for name in old.with_rare if name not in removed],
        sources=old.sources,
        quick_draws=old.quick_draws,
        tokenizer=old.tokenizer if any(isinstance(one, Text) for one in columns) else None,
    )


def name_category(column: str, value: str) -> str:
    """Return a category as an entry of `Columns.added`."""
    return f"{column}={value}"


def describe_unmarked_gaps(gaps: str, column: str = "") -> Note:
    """Return the note on gaps that cannot be told from values once they are filled. `gaps` is its first words."""
    return Note(f"{gaps} {UNMARKED_GAPS}", "unmarked_gaps", subject=column)


def describe_column(column: Column) -> dict[str, Any]:
    """Return a column's kind, and those of its fields that do not have their defaults. `buckets` are always stated."""
    values = {
        field.name: getattr(column, field.name)
        for field in fields(column)
        if field.default is MISSING or field.name == "buckets" or getattr(column, field.name) != field.default
    }
    lists = {name: [*map(str, value)] for name, value in values.items() if isinstance(value, list | tuple)}
    return {"kind": type(column).__name__.lower(), **values, **lists}


def without_unit(table: Table, place: int, unit: str) -> Table:
    """Return a table in which a column's cells have lost the first occurrence of the unit."""
    if not unit:
        return table
    cells, codes = distinct(table.columns[place])
    bare = np.array([cell.replace(unit, "", 1).strip() if isinstance(cell, str) else cell for cell in cells], object)
    return replace(
        table,
        columns=[bare[codes] if position == place else old for position, old in enumerate(table.columns)],
        _read={},
    )
