"""A table: named columns of cells, and what was left out while it was read.

Every reader of files, DataFrames and JSON returns a `Table`. Its cells stay as they were written, and `Table.numbers`
parses a column when it is first needed. A `place` is the position of a column. Each row keeps its line in the file, so
that messages can name a cell after other rows have been dropped.

A *gap* is a cell without a value, and a *word* is a cell that is neither a gap nor a number. A *mark* is the decimal
mark, `.` or `,`. A column is a NumPy array, or for a large file a `PackedColumn`, which keeps its cells as bytes.
`distinct` returns a column's different cells, and each row's position among them (`codes`). In prose, a *code* is
digits that name something, such as a postal code.
"""

import math
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import groupby
from pathlib import Path
from typing import Any, Final, Self

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.numbers import Cell, Mark, number_in
from edgetrain.common.text.option_words import or_option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.answers import answers_among
from edgetrain.inputs.tables.cells import (
    FIRST_ROWS,
    THOUSANDS,
    Numbers,
    distinct,
    find_proven_marks,
    get_content,
    is_number,
    list_codes,
    parse_numbers,
    plain_numbers,
    quote_cell,
    read_cell_text,
    spell_number,
)
from edgetrain.inputs.tables.packed import Cells, PackedColumn, select_cells
from edgetrain.notes import Note

#: `CODE` matches a number that may be a code. `ZEROS` matches a fraction of only zeros, as in `250.0`.
CODE: Final = re.compile(r"[0-9]+(\.[0-9]+)?")
ZEROS: Final = re.compile(r"\.0+$")
#: A bound on memory: `numbers` caches about this many cells of packed columns, and `split` loads at most this many for
#: groups that it reads together.
MAX_HELD_CELLS: Final = 2**23


@dataclass(frozen=True)
class Table:
    """Columns of cells. Its fields are frozen, but readers add to its `notes`.

    Attributes:
        where: the beginning of error messages, such as the file's path.
        name: the table's name in notes.
        names: the columns' names. One is empty if its column has none. Without a header they are 1, 2, and so on.
        columns: the cells of each column.
        lines: each row's number in the file.
        unit: what these numbers count: "line" or "row".
        missing: further texts for gaps, in lower case.
        notes: pairs of a remark and what it concerns.
    """

    where: str
    name: str
    names: tuple[str, ...]
    columns: Sequence[Cells]
    lines: npt.NDArray[np.int64]
    unit: str = "row"
    has_header: bool = True
    #: The separator between the cells of a text file; empty for a workbook.
    separator: str = ","
    missing: Collection[str] = ()
    #: The decimal mark and the order of dates, if the user names them.
    decimal: Mark | None = None
    day_first: bool | None = None
    #: The columns' units, if a row below the names has them.
    units: tuple[str, ...] = ()
    #: The positions of the columns whose type says that they have categories, even if these are numbers.
    categorical: Collection[int] = ()
    #: The names of the columns that come from the names of folders.
    partitions: tuple[str, ...] = ()
    #: If it is read from a folder: the files, each with the number of its rows, through which `lines` count from 1.
    parts: Sequence[tuple[Path, int]] = ()
    notes: list[tuple[str, str]] = field(default_factory=list)
    #: A remark about a guessed encoding, for the end of error messages.
    doubt: str = ""
    #: Whether Edgetrain has written its file from a program's rows (`edgetrain.inputs.tables.typed_csv`).
    is_typed_csv: bool = False
    #: The reason for each nested column of its file that has given no columns.
    left_out: Mapping[str, str] = field(default_factory=dict)
    #: If it is set, it collects the `lines` that have a category which the task lacks.
    unknown_lines: set[int] | None = None
    #: If it is set, it counts the rows with each category that may be a rare one, by column, in place of a note.
    rare_words: defaultdict[str, Counter[str]] | None = None
    #: The results of `numbers`, by place. A copy with other cells or options has to start with an empty one.
    _read: dict[int, Numbers] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.lines)

    def rows(self, rows: slice | Array) -> "Table":
        """Return a table with some of the rows."""
        return replace(self, columns=select_cells(self.columns, rows), lines=self.lines[rows], _read={})

    def split(self, groups: Sequence[Array]) -> Iterator["Table"]:
        """Yield a table for each group, which is an array of row positions in rising order.

        Small groups are loaded together. Their rows may alternate, so each alone would unpack the same parts again.
        """
        # Each turn takes as many groups as fit into `max_rows`, and at least one. Their rows are loaded together, in
        # one pass.
        max_rows = MAX_HELD_CELLS // len(self.columns)
        ends = np.cumsum([*map(len, groups)])
        begin = 0
        while begin < len(groups):
            end = max(begin + 1, int(np.searchsorted(ends, ends[begin] - len(groups[begin]) + max_rows)))
            if end == begin + 1:
                yield self.rows(groups[begin])
            else:
                rows = np.sort(np.concatenate(groups[begin:end]))
                part = self.rows(rows)
                loaded = [column.load() if isinstance(column, PackedColumn) else column for column in part.columns]
                part = replace(part, columns=loaded)
                yield from (part.rows(np.searchsorted(rows, group)) for group in groups[begin:end])
            begin = end

    def find_parts(self) -> Array:
        """Return the file of each row of a table that has `parts`."""
        files, counts = zip(*self.parts, strict=True)
        return np.array(files, object)[np.searchsorted(np.cumsum(counts), self.lines)]

    def name_column(self, place: int) -> str:
        """Return a column's name for a message in which the word "column" precedes it."""
        return self.names[place] or f"{place + 1} (without a name)"

    def describe_column(self, place: int) -> str:
        """Return a column's name for a message."""
        if self.has_header and self.names[place]:
            return self.names[place]
        return f"column {self.name_column(place)}"

    def cell(self, row: int, place: int) -> str:
        """Return the beginning of an error message about a cell."""
        return (
            f"{self.where}, {self.unit} {self.lines[row]}: "
            f"{self.describe_column(place)} is {quote_cell(self.columns[place][row])}"
        )

    def find(self, name: str) -> int | None:
        """Return the position of the column with this name, in any letter case unless several differ only in that.

        A column without a name is called by its number, from 1, as messages call it.

        Raises:
            DataFileInvalid: several have it.
        """
        same = self._places_by_name.get(name) or self._places_by_plain_name.get(plain(name), [])
        if len(same) > 1:
            raise DataFileInvalid(f"{self.where}: {len(same)} columns are named {name}: expected only one")
        return same[0] if same else self._unnamed_places.get(name)

    @cached_property
    def _unnamed_places(self) -> dict[str, int]:
        return {str(place + 1): place for place, name in enumerate(self.names) if not name}

    @cached_property
    def _places_by_name(self) -> dict[str, list[int]]:
        """The positions of each name. Searching all names for each column would take minutes for a wide table."""
        places: dict[str, list[int]] = {}
        for place, name in enumerate(self.names):
            places.setdefault(name, []).append(place)
        return places

    @cached_property
    def _places_by_plain_name(self) -> dict[str, list[int]]:
        places: dict[str, list[int]] = {}
        for place, name in enumerate(self.names):
            if name:
                places.setdefault(plain(name), []).append(place)
        return places

    def place(self, name: str, remedy: str) -> int:
        """Return the position of a column that has to exist (see `find`).

        Raises:
            DataFileInvalid: there is no such column; the message has the `remedy`.
        """
        place = self.find(name)
        if place is None:
            if self.has_header:
                found = f"found {listed([*filter(None, self.names)]) or 'no names'}"
            else:
                found = f"the file has no header, so its columns are called 1 to {len(self.names)}"
            raise DataFileInvalid(f"{self.where}: there is no column {name}: expected {remedy}; {found}{self.doubt}")
        return place

    def numbers(self, place: int) -> Numbers:
        """Return a column's numbers.

        Its decimal mark is the user's, or the one that its own cells prove, or else the other columns'.
        """
        if place not in self._read:
            # The cache of a large table is emptied when it grows too big. Its columns can be parsed again.
            if len(self._read) * len(self) > MAX_HELD_CELLS and isinstance(self.columns[place], PackedColumn):
                self._read.clear()
            # The fast path expects a decimal point, and returns None unless all cells are empty or plain numbers.
            is_plain = self.decimal == "." or (self.decimal is None and self.separator == ",")
            quick = plain_numbers(self.columns[place], self.missing) if is_plain else None
            self._read[place] = quick or self._with_a_mark(place)
        return self._read[place]

    def flags(self, place: int) -> Numbers | None:
        """Return a column as 1 and 0 if it has words, and all its values mean yes or no."""
        numbers = self.numbers(place)
        if not numbers.words.any():
            return None
        texts, codes = index_words(self, place)
        answers = answers_among(texts[code] for code in list_codes(codes, ~numbers.gaps))
        values = np.array([answers.get(plain(text), np.nan) for text in texts], np.float64)[codes]
        flags = Numbers(np.where(numbers.gaps, np.nan, values), numbers.gaps)
        return None if flags.words.any() else flags

    def require_numbers(self, place: int, remedy: str = "") -> Numbers:
        """Return a column that has only numbers and gaps.

        Raises:
            DataFileInvalid: a cell is something else, or its value depends on a decimal mark that is uncertain.
        """
        numbers = self.numbers(place)
        if numbers.doubt:
            cells = self.columns[place].tolist()
            is_there = numbers.doubted is not None and numbers.doubted in cells
            where = self.cell(cells.index(numbers.doubted), place) if is_there else self.where
            raise DataFileInvalid(f"{where}: {numbers.doubt}")
        if numbers.words.any():
            raise DataFileInvalid(f"{self.cell(int(numbers.words.argmax()), place)}: expected a number{remedy}")
        return numbers

    def note(self, remark: str, rows: npt.NDArray[np.bool_]) -> None:
        """Add a remark about the rows for which the mask `rows` is True, if there are any."""
        if rows.any():
            self.notes.append((remark, describe_rows(self.name, self.unit, self.lines[rows].tolist())))

    def drop_rows(self, rows: npt.NDArray[np.bool_], remark: str) -> Self:
        """Return the table without the rows for which the mask `rows` is True, and note them under the remark."""
        if not rows.any():
            return self
        self.note(remark, rows)
        # Parsed numbers are kept, except for a column that loses a word, because the other cells may then be read
        # differently.
        read = {
            place: replace(old, values=old.values[~rows], gaps=old.gaps[~rows])
            for place, old in self._read.items()
            if not old.words[rows].any()
        }
        return replace(self, columns=select_cells(self.columns, ~rows), lines=self.lines[~rows], _read=read)

    def _with_a_mark(self, place: int) -> Numbers:
        """Parse a column whose decimal mark has to be found first. If that is uncertain, the result has a `doubt`."""
        if self.decimal is not None:
            return parse_numbers(self.columns[place], self.decimal, self.missing)
        # A packed column knows if it has only numbers without a mark, or only words with digits, such as times. The
        # mark then makes no difference.
        if get_content(self.columns[place]) in ("unmarked", "codes"):
            return parse_numbers(self.columns[place], ".", self.missing)
        name = self.describe_column(place)
        # A cell such as `1,5` proves a mark, because it can be read with only one. Two proven marks contradict each
        # other.
        proven = find_proven_marks(self.columns[place])
        if proven:
            doubt = (
                f"{name} has {proven['.']!r} and {proven[',']!r}: expected one decimal mark" if len(proven) > 1 else ""
            )
            return replace(
                parse_numbers(self.columns[place], next(iter(proven)), self.missing),
                doubt=doubt,
                doubted=[*proven.values()][-1],
            )
        # `marked` is a cell such as `1.250`, whose mark may also separate thousands. The messages advise a fourth
        # decimal, as in `1.2500`, which removes the doubt.
        cells = distinct(self.columns[place])[0]
        marked = next((cell for cell in cells if isinstance(cell, str) and THOUSANDS.fullmatch(cell.strip())), None)
        # Between commas, a point is taken as the decimal mark without further evidence.
        if marked is None or (self.separator == "," and "." in marked):
            return parse_numbers(self.columns[place], ".", self.missing)
        # The column has only cells such as `1.250`, so the other columns have to decide.
        marks: set[Mark] = {mark for column in self.columns for mark in _proofs_of_numbers(column)}
        mark: Mark = "," if marks == {","} else "."
        numbers = parse_numbers(self.columns[place], mark, self.missing)
        doubt = ""
        if len(marks) != 1:
            low, high = sorted(number_in(marked, candidate) or 0 for candidate in (".", ","))
            doubt = (
                f"{marked!r} may be {low:.10g} or {high:.10g}, and no other number decides which: "
                f"expected '{marked}0' or '{high:.10g}'{or_decimal_mark()}"
            )
        # Whole numbers with three digits next to `1.250` suggest that it is 1250, whatever the other columns have.
        elif mark in marked and any(
            isinstance(cell, str) and len(cell) == len("100") and cell.isdigit() for cell in cells
        ):
            doubt = (
                f"{name} has whole numbers and {marked!r}, which may have a separator between thousands: "
                f"expected '{marked}0' if it is a fraction, or whole numbers without separators{or_decimal_mark()}"
            )
        return replace(numbers, doubt=doubt, doubted=marked)


def table_of_frame(name: str, frame: Any) -> Table:
    """Return a DataFrame of pandas as a table, whose rows count from 0."""
    series = [frame.iloc[:, place] for place in range(frame.shape[1])]
    columns = [
        column.to_numpy(np.float64, na_value=np.nan)
        if column.dtype.kind in "fiu"
        else column.astype(object).to_numpy(na_value=None)
        for column in series
    ]
    is_typed = any(column.dtype.kind in "fiu" for column in series)  # otherwise it may have been read as text
    # Digits that a typed frame keeps as text are meant as categories.
    categorical = {
        place
        for place, (column, cells) in enumerate(zip(series, columns, strict=True))
        if column.dtype.name == "category" or (is_typed and cells.dtype == object and _are_codes(cells))
    }
    return Table(name, name, tuple(map(str, frame.columns)), columns, np.arange(len(frame)), categorical=categorical)


def _are_codes(cells: Array) -> bool:
    """Return whether all values are digits that are kept as text, such as postal codes."""
    return all(cell is None or (isinstance(cell, str) and cell.isdecimal()) for cell in cells)


def index_words(table: Table, place: int) -> tuple[list[str], Array]:
    """Return a column's different texts, and each cell's position among them.

    Equal numbers get the same text, so `1` and `1.0` count as one, except for those that `find_twins` returns. The list
    can therefore have a text twice.
    """
    cells, codes = distinct(table.columns[place])
    values = np.full(len(cells), np.nan)
    # Each different cell gets the number of its rows, which all have the same. Mostly the first rows have all cells.
    rows = slice(FIRST_ROWS if codes[:FIRST_ROWS].max(initial=-1) + 1 == len(cells) else None)
    values[codes[rows]] = table.numbers(place).values[rows]
    twins = find_twins(cells, values.tolist(), has_words=bool(table.numbers(place).words.any()))
    return [
        read_cell_text(cell) if math.isnan(value) or cell in twins else spell_number(value)
        for cell, value in zip(cells, values.tolist(), strict=True)
    ], codes


def count_words(table: Table, place: int, rows: npt.NDArray[np.bool_]) -> Counter[str]:
    """Count a column's texts in some rows."""
    if not rows.any():
        return Counter()
    texts, codes = index_words(table, place)
    return Counter(texts[code] for code in codes[rows].tolist())


def find_twins(cells: Sequence[Cell], values: Sequence[float], *, has_words: bool) -> set[Cell]:
    """Return the cells that are different codes, although they are equal as numbers.

    Examples are `007` and `7`, or `250.1` and `250.10`. Programs write whole numbers both as `250` and as `250.0`, so
    these differ only in a column that `has_words` and also fractions such as `250.1`.
    """
    spellings: dict[float, list[str]] = {}
    for cell, value in zip(cells, values, strict=True):
        if isinstance(cell, str) and not math.isnan(value) and CODE.fullmatch(cell.strip()):
            spellings.setdefault(value, []).append(cell)
    twins: set[Cell] = set()
    counts_zeros = has_words and any(value % 1 for value in spellings)
    for same in spellings.values():
        if len(same) > 1 and len({cell.strip() if counts_zeros else ZEROS.sub("", cell.strip()) for cell in same}) > 1:
            twins.update(same)
    return twins


def or_decimal_mark() -> str:
    """Return the option that decides between a number's two readings, for the end of a message."""
    return or_option("decimal_mark", "point", "comma")


def describe_rows(table_name: str, unit: str, lines: Sequence[int]) -> Note:
    """Return the place that a remark is about, such as `soil.csv, lines 4, 7-9`."""
    return Note(f"{table_name}, {format_lines(unit, lines)}", "rows", amount=len(lines))


def format_lines(unit: str, lines: Sequence[int]) -> str:
    """Format rising numbers of lines, such as `lines 4, 7-9`."""
    # Within a run of consecutive lines, a line minus its index is constant.
    runs = ([line for _, line in run] for _, run in groupby(enumerate(lines), lambda pair: pair[1] - pair[0]))
    noun = f"{unit}s" if len(lines) > 1 else unit
    return f"{noun} " + ", ".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else str(run[0]) for run in runs)


def _proofs_of_numbers(column: Cells) -> dict[Mark, str]:
    """Return the decimal marks of a column that has mostly numbers."""
    # The first hundred different cells decide. The whole column is searched for them only if its first rows have fewer.
    if len(cells := distinct(column[:FIRST_ROWS])[0][:100]) < 100:
        cells = distinct(column)[0][:100]
    return find_proven_marks(column) if 2 * sum(map(is_number, cells)) > len(cells) else {}
