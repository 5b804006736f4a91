"""Find the line with a table's column names, and the columns that are meant."""

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final

from edgetrain.datasets.tables.sheets import Sheet
from edgetrain.text.classes import LONGEST, SHOWN, plain
from edgetrain.text.numbers import Cell, number_in

#: Rows among which the names are searched: a title, comments, or names of groups may precede them.
TOP: Final = 100
#: Fewest rows that show whether a column counts them.
COUNTED: Final = 3
#: pandas' name for an index without a name.
INDEX: Final = re.compile(r"__index_level_\d+__|Unnamed: \d+(\.\d+)*")


@dataclass(frozen=True)
class Header:
    """The names of a table's columns (empty if a column has none), and the columns with the name of the labels."""

    line: int
    names: tuple[str, ...]
    labels: tuple[int, ...]

    @property
    def filled(self) -> int:
        """Return how many columns have a name."""
        return len(self.names) - self.names.count("")

    def called(self, column: int) -> str:
        """Return a column's name for an error message."""
        return self.names[column] or f"column {column + 1} (without a name)"


def listed(names: Sequence[str]) -> str:
    """List names for an error message; of many only the first ones."""
    return ", ".join(names[:SHOWN]) + (", ..." if len(names) > SHOWN else "")


def shown(cell: Cell) -> str:
    """Format a cell for an error message; long ones are shortened."""
    text = "" if cell is None else str(cell)
    return repr(text if len(text) <= LONGEST else f"{text[:LONGEST]}...")


def text_of(cell: Cell) -> str:
    """Return a cell's text without surrounding spaces. Parquet may store text as bytes."""
    if isinstance(cell, bytes):
        return cell.decode(errors="replace").strip()
    return "" if cell is None else str(cell).strip()


def find_header(sheet: Sheet, label: str, inputs: int) -> Header:
    """Find the row with the name of the label column. If there is none, return the row with the most names."""
    best = Header(0, (), ())
    is_number = number_in(label, ".") is not None
    for line, cells in islice(sheet.rows(), TOP):
        header = _header(line, cells, label)
        if is_number and header.filled <= best.filled:  # an example that contains this number
            continue
        if (bool(header.labels), header.filled) > (bool(best.labels), best.filled):
            best = header
        if best.labels and best.filled > inputs:
            break
    return best


def rows_below(sheet: Sheet, header: Header) -> Iterator[Sequence[Cell]]:
    """Yield the rows below the names, except empty ones."""
    return (cells for line, cells in sheet.rows() if line > header.line and any(map(text_of, cells)))


def with_row_names(sheet: Sheet, header: Header) -> Header:
    """Add the column of row numbers, for which R's `write.table` writes no name.

    Rows then have one cell more than there are names, and begin with 1, 2, 3. With commas as separators the cause may be a decimal comma
    instead.
    """
    first = [*islice(rows_below(sheet, header), COUNTED)]
    numbers = [text_of(cells[0]) for cells in first if len(cells) == len(header.names) + 1 and text_of(cells[-1])]
    if sheet.separator in ("", ",") or len(numbers) < 2 or numbers != [str(at) for at in range(1, len(first) + 1)]:
        return header
    return Header(header.line, ("", *header.names), tuple(column + 1 for column in header.labels))


def _header(line: int, cells: Sequence[Cell], label: str) -> Header:
    # NumPy's savetxt writes the names as a comment.
    names = tuple(INDEX.sub("", text_of(cell).lstrip("# \ufeff" if not at else "")) for at, cell in enumerate(cells))
    same = [at for at, name in enumerate(names) if plain(name) == plain(label)]
    exact = [at for at in same if names[at] == label]
    return Header(line, names, tuple(exact if len(exact) == 1 else same))


def ordered(names: Sequence[str], wanted: Sequence[str]) -> list[int] | None:
    """Return the positions of the wanted names among others, in any order. None: one is missing, or occurs twice."""
    key = _key(wanted)
    if [*map(key, names)] == [*map(key, wanted)]:
        return list(range(len(wanted)))
    positions = {key(name): at for at, name in enumerate(names)}
    places = [positions.get(key(name)) for name in wanted]
    if len(positions) < len(names) or len(set(places)) < len(wanted) or None in places or "" in wanted:
        return None
    return [place for place in places if place is not None]


def without(names: Sequence[str], others: Collection[str]) -> list[str]:
    """Return the names that are not among others."""
    known = {plain(name) for name in others}
    return [name for name in names if plain(name) not in known]


def _key(names: Sequence[str]) -> Callable[[str], str]:
    """Return the function that compares names: it ignores letter case unless that is the only difference between some of them."""
    return plain if len({plain(name) for name in names}) == len({*names}) else str
