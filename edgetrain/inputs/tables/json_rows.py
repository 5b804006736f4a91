"""Read a table from JSON Lines, or from one JSON list of objects. Neither needs pyarrow, which devices lack.

A key may first appear in the last line, so the whole file is parsed before its names are known. Its cells wait in a
`Spool`. A key that a row lacks is a gap.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, count, takewhile
from types import NoneType
from typing import Any, Final, Self

import numpy as np
from pydantic_core import from_json

from edgetrain.common.array_types import Array
from edgetrain.common.phases import track
from edgetrain.common.spool import Spool, SpooledArray
from edgetrain.common.text.json_reading import JsonInvalid, check_names
from edgetrain.common.text.names import plain
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables import text_rows
from edgetrain.inputs.tables.blocks import MAX_WHOLE, Block, Row, encode_cells
from edgetrain.inputs.tables.clocks import NAME, are_unix_times
from edgetrain.inputs.tables.dates import DAY, MILLISECONDS
from edgetrain.inputs.tables.file_bytes import count_bytes
from edgetrain.inputs.tables.line_limits import TooWide
from edgetrain.inputs.tables.nested_json import Flattener, Route, name_route
from edgetrain.inputs.tables.text_rows import TextFile

EXPECTED: Final = "expected an object in each line, or one list of objects, as pandas writes with orient='records'"
#: The rows of a list that are flattened at once.
LISTED_ROWS: Final = 2**14
#: A table may have this many cells, or else this many for each byte of its file. Rows that each have keys of their own
#: would otherwise take time and memory in the square of their number.
FREE_CELLS: Final = 2**22
MAX_CELLS_PER_BYTE: Final = 4
#: The names of the columns that pandas reads as dates, besides those of clocks.
DATE_NAME: Final = re.compile(r".*_(at|time)|timestamp.*|modified")


@dataclass(frozen=True)
class JsonRows:
    """The rows of a file.

    Attributes:
        routes: where the values of each column are in a row.
        pieces: the numbers of consecutive rows, and the columns in which they have values.
        unit: what these numbers count.
        left_out: the reason for each column that is left out.
        dates: the columns whose numbers are milliseconds since 1970, and are read as dates.
    """

    routes: Sequence[Route]
    pieces: Sequence[tuple[Array, dict[Route, Array | SpooledArray]]]
    unit: str
    left_out: Mapping[str, str]
    dates: tuple[Route, ...] = ()

    def with_dates(self, known: Collection[str]) -> Self:
        """Return the rows with pandas' dates read as such. Of a `known` column, the task says what it is."""
        names = {*map(plain, known)}
        unknown = (route for route in self.routes if plain(name_route(route)) not in names)
        return replace(self, dates=tuple(filter(self._has_dates, unknown)))

    def number_from_zero(self) -> Self:
        """Return the rows with their positions as their numbers, as the instances of a request have them."""
        starts = accumulate((len(lines) for lines, _ in self.pieces), initial=0)
        numbered = zip(starts, self.pieces, strict=False)
        pieces = [(start + np.arange(len(lines)), columns) for start, (lines, columns) in numbered]
        return replace(self, pieces=pieces, unit="row")

    def read_rows(self) -> Iterator[Row]:
        """Yield the names as row 0, and then all rows."""
        yield 0, [*map(name_route, self.routes)]
        for block in self.read_blocks(0):
            # Most callers stop after a few rows.
            for begin in range(0, len(block), text_rows.MIN_BLOCK_LINES):
                yield from block[begin : begin + text_rows.MIN_BLOCK_LINES].list_rows()

    def read_blocks(self, _begin: int) -> Iterator[Block]:
        """Yield all rows. Nothing precedes them, so there is nothing to skip."""
        gaps = dict.fromkeys(self.routes, np.array(np.nan))
        for _, columns in self.pieces:
            gaps |= {route: np.array(b"") for route, cells in columns.items() if cells.dtype.kind in "ST"}
        for lines, columns in self.pieces:
            cells = {one: columns[one][:] if one in columns else np.full(len(lines), gaps[one]) for one in self.routes}
            yield Block(lines, [_spell_dates(cells[one]) if one in self.dates else cells[one] for one in self.routes])

    def _has_dates(self, route: Route) -> bool:
        """Return whether all values may be milliseconds, and their name or their round values show that they are."""
        stored = [columns[route] for _, columns in self.pieces if route in columns]
        name = plain(str(route[-1]))
        is_named = bool(NAME.fullmatch(name) or DATE_NAME.fullmatch(name))

        def are_dates(cells: Array) -> bool:
            values = cells[~np.isnan(cells)]
            if not ((values != 0) & (np.abs(values) < MILLISECONDS[1])).all():
                return False
            if not (values % (1000 * DAY)).any():
                return True
            is_likely = is_named or (are_unix_times(values) and not (values % 1000).any())
            return is_likely and bool(((np.abs(values) >= MILLISECONDS[0]) & (values % 1 == 0)).all())

        return bool(stored) and all(cells.dtype.kind == "f" and are_dates(cells[:]) for cells in stored)


def parse_json_rows(text: TextFile, spool: Spool, *, is_list: bool) -> JsonRows:
    """Parse a file of JSON Lines, or one that `is_list` of objects.

    Raises:
        TooWide: it has too many columns.
        DataFileInvalid: it is not JSON, or has something else than rows.
    """
    flattener = Flattener()
    size = count_bytes(text.path)
    max_cells = max(FREE_CELLS, MAX_CELLS_PER_BYTE * size)
    unit = "row" if is_list else "line"
    routes = dict[Route, None]()
    pieces = []
    rows = 0
    for numbers, records in _parse_list(text) if is_list else _parse_lines(text, size):
        if {*map(type, records)} != {dict}:
            number = next(number for number, one in zip(numbers, records, strict=True) if not isinstance(one, dict))
            raise DataFileInvalid(f"{text.path}, {unit} {number} is not an object: {EXPECTED}")
        rows += len(records)
        columns = {}
        for route, cells in flattener.flatten(records):
            routes[route] = None
            if len(routes) > text.max_columns:
                raise TooWide(str(text.path), len(routes), text.max_columns)
            if len(routes) * rows > max_cells:
                raise DataFileInvalid(
                    f"{text.path} has more than {len(routes):,} keys, which most of its rows lack: "
                    "expected the names of columns as keys"
                )
            if (array := _convert_to_array(cells)) is not None:
                columns[route] = spool.put(array)
        pieces.append((np.array(numbers), columns))
    if rows == 1 and not is_list and _are_whole_columns(records[0]):
        raise DataFileInvalid(f"{text.path} is one object without a single value: {EXPECTED}")
    left_out = {name_route(route): reason for route, reason in flattener.left_out.items()}
    return JsonRows([*filter(flattener.is_column, routes)], pieces, unit, left_out)


def _parse_lines(text: TextFile, size: int) -> Iterator[tuple[Sequence[int], Sequence[Any]]]:
    """Yield the numbers and the values of the lines that are not empty, in pieces."""
    line_numbers = count(1)
    with text.open() as file:
        # Parsed lines take ten times the memory of their text, and so the pieces are smaller than those of CSV.
        pieces = takewhile(bool, (file.readlines(text_rows.PIECE_CHARACTERS // 4) for _ in count()))
        for lines in track(f"Reading {text.path.name}", pieces, size, file.buffer.tell):
            numbers = []
            records = []
            for line, number in zip(lines, line_numbers, strict=False):
                if line.isspace():
                    continue
                try:
                    records.append(record := from_json(line))
                    # A flat row with as many names as keys has none twice.
                    if isinstance(record, dict) and line.count('":') != len(record):
                        check_names(line)
                except JsonInvalid as error:
                    raise DataFileInvalid(f"{text.path}, line {number}: {error}") from error
                except ValueError as error:
                    # The last five words are a position, in which each line is the first.
                    cause = str(error).rsplit(maxsplit=5)[0]
                    raise DataFileInvalid(f"{text.path}, line {number} is not JSON ({cause}): {EXPECTED}") from error
                numbers.append(number)
            if records:
                yield numbers, records


def _parse_list(text: TextFile) -> Iterator[tuple[Sequence[int], Sequence[Any]]]:
    """Yield the numbers, from 0, and the entries of the file's one list, in pieces."""
    with text.open() as file:
        try:
            entries = from_json(document := file.read())
            if document.count('":') != sum(len(entry) for entry in entries if isinstance(entry, dict)):
                check_names(document)
        except JsonInvalid as error:
            raise DataFileInvalid(f"{text.path}: {error}") from error
        except ValueError as error:
            raise DataFileInvalid(f"{text.path} is not JSON ({error}): {EXPECTED}") from error
    for begin in range(0, len(entries), LISTED_ROWS):
        piece = entries[begin : begin + LISTED_ROWS]
        yield range(begin, begin + len(piece)), piece


def _are_whole_columns(record: dict[str, Any]) -> bool:
    """Return whether an object is a table by column, as pandas writes by default, and so is not a row."""
    values = [*record.values()]
    are_lists = all(isinstance(value, list) for value in values)
    return are_lists or all(isinstance(value, dict) and value.keys() == values[0].keys() for value in values)


def _convert_to_array(cells: list[Any]) -> Array | None:
    """Return cells as the column of a `Block`, with the types that those of Parquet get; None if all are null."""
    types = {*map(type, cells)} - {NoneType}
    if not types:
        return None
    if types <= {str, bool}:
        return encode_cells(["" if cell is None else str(cell) for cell in cells])
    # As a float, a larger whole number would lose digits, or overflow.
    if int in types and any(type(cell) is int and abs(cell) >= MAX_WHOLE for cell in cells):
        return np.array([str(cell) if type(cell) is int else cell for cell in cells], object)
    return np.array(cells, np.float64 if types <= {int, float} else object)


def _spell_dates(milliseconds: Array) -> Array:
    """Return milliseconds since 1970 as ISO dates. They get no zone, because pandas writes local times as UTC."""
    texts = np.datetime_as_string(milliseconds.astype("datetime64[ms]"))
    return np.where(np.isnan(milliseconds), "", texts).astype("S")
