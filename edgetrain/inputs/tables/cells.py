"""Read the cells of one column as text, as gaps and as numbers.

A gap is a cell without a value, and a word is a cell that is neither a gap nor a number. A mark is the decimal mark,
`.` or `,`. A cell such as `1,5` proves a mark, because it can be read with only one of them, whereas `1,250` proves
nothing. Most readers call `distinct` first, so that a repeated text is parsed only once.

`Cells` is a column: a NumPy array, or a `PackedColumn`, which keeps a large file's cells as bytes in pieces, with the
values of plain numbers already parsed. A packed column knows its `content`: "unmarked" for numbers without a mark, "."
or "," for numbers with that mark, "codes" for words with digits, or None if it is mixed or unknown. `missing` are the
user's further texts for a gap, in lower case.
"""

import math
import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from itertools import count
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.numbers import Cell, Mark, number_in
from edgetrain.common.text.values import BOOLEANS
from edgetrain.inputs.classes import MAX_SHOWN_LENGTH
from edgetrain.inputs.tables.blocks import Repeated, decode_cells, view_bytes
from edgetrain.inputs.tables.packed import Cells, PackedColumn

#: Cells without a value, in the notation of programs and spreadsheets, in lower case.
GAP: Final = re.compile(r"|[?.-]|--|[-+]?nan|nat|n/?a|n\.a\.|<na>|null|\\n|#(n/a|nv|[a-zäöü]+(/0)?[!?])")
#: Further texts for a gap, but only in a column of numbers. Among words, they are words.
NO_NUMBER: Final = ("none", "nil")
#: Characters that no number has. The letter e is missing, because exponents have it.
TEXT: Final = re.compile(r"[a-df-zA-DF-Z:/]")
#: A number that may be a whole one with a thousands separator.
THOUSANDS: Final = re.compile(r"[-+]?[1-9]\d{0,2}[.,]\d{3}")
#: How many rows of a large column are looked at first. They usually show what it contains.
FIRST_ROWS: Final = 10_000
#: Models compute in float32, which has no larger number.
MAX_NUMBER: Final = float(np.finfo(np.float32).max)
TOO_LARGE_NUMBER: Final = "expected a number that float32 has"
#: The rows of a piece in which its different cells are expected.
INDEXED_FIRST: Final = 2048
#: A packed column remembers its different cells if their positions fit into 16 bits.
MAX_INDEXED: Final = 2**16


@dataclass(frozen=True)
class Numbers:
    """A column's `values`, NaN where a cell has no number, and which cells are `gaps`.

    `doubt` is a message if the decimal mark is ambiguous or inconsistent, so that the values may be wrong.
    """

    values: npt.NDArray[np.float64]
    gaps: npt.NDArray[np.bool_]
    doubt: str = ""
    #: The cell that the doubt is about.
    doubted: str | None = None

    @cached_property
    def words(self) -> npt.NDArray[np.bool_]:
        """Return which cells are neither numbers nor gaps."""
        return np.isnan(self.values) & ~self.gaps


def read_cell_text(cell: Cell) -> str:
    """Return a cell's text without surrounding spaces.

    Parquet may store text as bytes, and a workbook stores 7 as 7.0.
    """
    if isinstance(cell, bytes):
        return cell.decode(errors="replace").strip()
    if isinstance(cell, float):
        return "" if math.isnan(cell) else f"{cell:.15g}"
    return "" if cell is None else str(cell).strip()


def spell_number(value: float) -> str:
    """Return the text of a number as a category or a class. Adding 0.0 turns -0.0 into 0.0."""
    return read_cell_text(value + 0.0)


def quote_cell(cell: Cell) -> str:
    """Format a cell for an error message; long ones are shortened."""
    text = read_cell_text(cell)
    return repr(text if len(text) <= MAX_SHOWN_LENGTH else f"{text[:MAX_SHOWN_LENGTH]}...")


def is_gap(cell: Cell, missing: Collection[str] = ()) -> bool:
    """Return whether a cell has no value. `missing` are further texts that mean this, in lower case."""
    text = (cell.strip() if isinstance(cell, str) else read_cell_text(cell)).lower()
    return text in missing or GAP.fullmatch(text) is not None


def gap_numbers(missing: Collection[str]) -> list[float]:
    """Return the numbers among the texts that stand for a gap."""
    return [value for text in missing if (value := number_in(text, ".")) is not None]


def is_number(cell: Cell) -> bool:
    """Return whether a cell is a number with either decimal mark."""
    return number_in(cell, ".") is not None or number_in(cell, ",") is not None


def clip_to_float32(values: Array) -> Array:
    """Return numbers whose differences and squares cannot overflow.

    Examples refuse larger ones, but an unused column may have them.
    """
    return values if is_within(values, MAX_NUMBER) else np.asarray(np.clip(values, -MAX_NUMBER, MAX_NUMBER))


def is_within(values: Array, bound: float) -> bool:
    """Return whether no number is further from 0 than the bound. Unlike a comparison, this makes no further array."""
    # `fmin` and `fmax` ignore NaN.
    return not values.size or not (np.fmin.reduce(values, None) < -bound or np.fmax.reduce(values, None) > bound)


def drop_gaps(values: Array) -> Array:
    """Return numbers without NaN, and copy them only if they have any."""
    gaps = np.isnan(values)
    return values[~gaps] if gaps.any() else values


def list_codes(codes: Array, is_counted: Array) -> Sequence[int]:
    """Return the different positions of a result of `distinct` that the marked rows have, in rising order."""
    if is_counted.all():
        return range(codes.max(initial=-1) + 1)
    return [*np.flatnonzero(np.bincount(codes[is_counted])).tolist()]


def find_too_large(values: Array) -> Array:
    """Return which numbers would be infinite in float32.

    They are converted, and not compared with `MAX_NUMBER`: the usual spelling of that number, `3.4028235e38`, is
    slightly larger than it, but still rounds to it.
    """
    if is_within(values, MAX_NUMBER):
        return np.zeros(values.shape, np.bool_)
    with np.errstate(over="ignore"):
        return np.asarray(np.isinf(values.astype(np.float32)))


def distinct(cells: Cells) -> tuple[list[Cell], npt.NDArray[np.intp]]:
    """Return the different cells in the order of their first occurrence, and each cell's position among them."""
    if isinstance(cells, PackedColumn):
        different, codes = cells.indexed or _index_pieces(cells)
        return [*different], codes.astype(np.intp, copy=False)
    all_cells = cells.tolist()
    places = dict(zip(dict.fromkeys(all_cells), count(), strict=False))
    if cells.dtype == object and any(isinstance(cell, datetime) and cell.tzinfo for cell in places):
        return all_cells, np.arange(len(all_cells))  # one moment in two zones is equal, but has two times of day
    return [*places], np.fromiter(map(places.__getitem__, all_cells), np.intp, len(all_cells))


def _index_pieces(cells: PackedColumn) -> tuple[list[Cell], Array]:
    """Compute `distinct` piece by piece, and let the column remember a small result."""
    places: dict[Cell, int] = {}
    codes = np.empty(len(cells), np.intp)
    begin = 0
    for part in cells.read_coded_parts():
        if part.dtype == object:
            return distinct(np.array(cells.tolist(), object))
        coded = part if isinstance(part, Repeated) else _find_repeats(part)
        part_codes = coded.codes[:].astype(np.intp, copy=False)
        # `order` has the part's different cells by their first rows, without those that its rows lack.
        firsts = np.full(len(coded.different), len(part))
        np.minimum.at(firsts, part_codes, np.arange(len(part)))
        order = np.argsort(firsts)[: np.count_nonzero(firsts < len(part))]
        in_column = np.empty(len(firsts), np.intp)
        different = decode_cells(coded.different[order]).tolist()
        in_column[order] = [places.setdefault(cell, len(places)) for cell in different]
        in_column.take(part_codes, out=codes[begin : begin + len(part)], mode="clip")
        begin += len(part)
    if len(places) < MAX_INDEXED:
        cells.indexed = [*places], codes.astype(np.min_scalar_type(len(places)))
    return [*places], codes


def _find_repeats(cells: Array) -> Repeated:
    """Return the different cells of an array, and each row's position among them."""
    # Cells of up to eight bytes are compared as integers, which is faster.
    keys = cells.astype("S8").view(np.uint64) if cells.dtype.kind == "S" and cells.itemsize <= 8 else cells
    # Mostly the first rows have all different cells, and looking the others up is faster than sorting them.
    different, firsts = np.unique(keys[:INDEXED_FIRST], return_index=True)
    if 2 * len(different) < INDEXED_FIRST < len(keys):
        codes = np.searchsorted(different, keys).clip(max=len(different) - 1)
        if (different[codes] == keys).all():
            return Repeated(cells[firsts], codes)
    # The labels of logs stay for many rows, so only the first cell of each run is sorted.
    is_new = np.append(True, keys[1:] != keys[:-1])
    _, firsts, codes = np.unique(keys[is_new], return_index=True, return_inverse=True)
    return Repeated(cells[is_new][firsts], codes[is_new.cumsum() - 1])


def get_content(cells: Cells) -> str | None:
    """Return the `content` of a packed column, and None for any other."""
    return cells.content if isinstance(cells, PackedColumn) else None


def find_proven_marks(cells: Cells) -> dict[Mark, str]:
    """Return the decimal marks that a column's cells prove, each with an example (see `proofs`)."""
    content = get_content(cells)
    if content in ("unmarked", "codes"):
        return {}
    # All cells of such a column have the same mark, so the first proof is enough.
    if content is not None and (first := next(filter(None, (proofs([one]) for one in cells[:FIRST_ROWS])), None)):
        return first
    return proofs(distinct(cells)[0])


def proofs(cells: Iterable[Cell]) -> dict[Mark, str]:
    """Return each decimal mark that some cell can only be read with, and the first such cell."""
    cell_by_mark: dict[Mark, str] = {}
    for cell in cells:
        if (
            isinstance(cell, str)
            # Once the point is proven, only a cell with a comma can add anything.
            and ("," in cell or ("." in cell and "." not in cell_by_mark))
            and not TEXT.search(cell)
        ):
            with_point = number_in(cell, ".")
            with_comma = number_in(cell, ",")
            if (with_point is None) != (with_comma is None):
                cell_by_mark.setdefault("," if with_point is None else ".", cell)
    return cell_by_mark


def plain_numbers(cells: Cells, missing: Collection[str], mark: Mark | None = ".") -> Numbers | None:
    """Return a column's numbers by the fast path, or None if it needs `parse_numbers`.

    The fast path takes only cells that are all empty or plain numbers with this decimal mark.
    """
    if isinstance(cells, PackedColumn):
        if cells.content is None or cells.content not in ("unmarked", mark):
            return None
        values = cells.read_values()
        # Here `codes` are numbers that stand for a gap, such as -999.
        if codes := gap_numbers(missing):
            values[np.isin(values, codes)] = np.nan
        return Numbers(values, np.isnan(values))
    if mark != ".":
        return None
    try:
        # The kind "T" is NumPy's type for strings of any length.
        values = (np.where(cells == "", "nan", cells) if cells.dtype.kind == "T" else cells).astype(np.float64)
    except TypeError, ValueError:
        return None
    gaps = np.isnan(values) | np.isin(values, gap_numbers(missing))
    return None if np.isinf(values).any() else Numbers(np.where(gaps, np.nan, values), gaps)


def parse_numbers(cells: Cells, mark: Mark, missing: Collection[str]) -> Numbers:
    """Return a column's numbers, read with this decimal mark."""
    if isinstance(cells, PackedColumn):
        if (quick := plain_numbers(cells, missing, mark)) is not None:
            return quick
        # Codes are never numbers, so only the empty cells are gaps, unless one of the user's texts for gaps may be a
        # code, too.
        if cells.content == "codes" and not any(TEXT.search(text) and re.search(r"\d", text) for text in missing):
            # Cells are padded with zero bytes, so one that begins with a zero byte is empty.
            gaps = np.concatenate([view_bytes(part)[:, 0] == 0 for part in cells.read_parts()])
            return Numbers(np.broadcast_to(np.nan, len(cells)), gaps)
    different, codes = distinct(cells)
    values = np.array([number_with_mark(cell, mark) for cell in different], np.float64)
    gaps = np.isin(values, gap_numbers(missing))
    non_numbers = np.flatnonzero(np.isnan(values))
    gaps[non_numbers] = [is_gap(different[position], missing) for position in non_numbers]
    words = [position for position in non_numbers if not gaps[position]]
    # `none` and `nil` are gaps only if the column has numbers, and no other words.
    if len(non_numbers) < len(values) and all(
        read_cell_text(different[position]).lower() in NO_NUMBER for position in words
    ):
        gaps[words] = True
    is_gap_by_row = gaps[codes] if gaps.any() else np.zeros(len(codes), np.bool_)
    if len(non_numbers) == len(values):
        # The column has no number. The broadcast takes no memory for its rows.
        return Numbers(np.broadcast_to(np.nan, len(codes)), is_gap_by_row)
    return Numbers(np.where(gaps, np.nan, values)[codes], is_gap_by_row)


def number_with_mark(cell: Cell, mark: Mark) -> float | None:
    """Return a cell's finite number with this decimal mark, or None."""
    cell = read_cell_text(cell) if isinstance(cell, bytes) else cell
    if isinstance(cell, str) and TEXT.search(cell) and cell.strip().lower() not in BOOLEANS:
        return None
    if isinstance(cell, str) and (mark == "." or "." not in cell):
        try:  # `float` is ten times as fast as `number_in`
            value = float(cell if mark == "." else cell.replace(",", "."))
        except ValueError:
            return number_in(cell, mark)
        return value if math.isfinite(value) else None
    return number_in(cell, mark)
