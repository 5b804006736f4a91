"""Read the cells of one column as text, as gaps and as numbers."""

import math
import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from datetime import datetime
from itertools import count
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.common.text.classes import LONGEST
from edgetrain.common.text.numbers import Cell, Mark, number_in
from edgetrain.common.text.values import BOOLEANS

#: Cells without a value, in the notation of programs and spreadsheets, in lower case.
GAP: Final = re.compile(r"|[?.-]|--|[-+]?nan|nat|n/?a|n\.a\.|<na>|null|\\n|#(n/a|nv|[a-zäöü]+(/0)?[!?])")
#: Further ones in a column of numbers. Among words, they are words.
NO_NUMBER: Final = ("none", "nil")
#: Characters that no number has.
TEXT: Final = re.compile(r"[a-df-zA-DF-Z:/]")
#: A number that may be a whole one with a thousands separator.
THOUSANDS: Final = re.compile(r"[-+]?[1-9]\d{0,2}[.,]\d{3}")


@dataclass(frozen=True)
class Numbers:
    """A column's `values`, NaN where a cell has no number, and which cells are `gaps`. `doubt` says why the values may be wrong."""

    values: npt.NDArray[np.float64]
    gaps: npt.NDArray[np.bool_]
    doubt: str = ""
    #: The cell that the doubt is about.
    doubted: str | None = None

    @property
    def words(self) -> npt.NDArray[np.bool_]:
        """Return which cells are neither numbers nor gaps."""
        return np.isnan(self.values) & ~self.gaps


def read_cell_text(cell: Cell) -> str:
    """Return a cell's text without surrounding spaces. Parquet may store text as bytes, and a workbook stores 7 as 7.0."""
    if isinstance(cell, bytes):
        return cell.decode(errors="replace").strip()
    if isinstance(cell, float):
        return "" if math.isnan(cell) else f"{cell:.15g}"
    return "" if cell is None else str(cell).strip()


def quote_cell(cell: Cell) -> str:
    """Format a cell for an error message; long ones are shortened."""
    text = read_cell_text(cell)
    return repr(text if len(text) <= LONGEST else f"{text[:LONGEST]}...")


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


def distinct(cells: Array) -> tuple[list[Cell], npt.NDArray[np.intp]]:
    """Return the different cells in the order of their first occurrence, and each cell's position among them."""
    every = cells.tolist()
    places = dict(zip(dict.fromkeys(every), count(), strict=False))
    if cells.dtype == object and any(isinstance(cell, datetime) and cell.tzinfo for cell in places):
        return every, np.arange(len(every))  # one moment in two zones is equal, but has two times of day
    return [*places], np.fromiter(map(places.__getitem__, every), np.intp, len(every))


def proofs(cells: Iterable[Cell]) -> dict[Mark, str]:
    """Return each decimal mark that some cell can only be read with, and the first such cell."""
    found: dict[Mark, str] = {}
    for cell in cells:
        if isinstance(cell, str) and ("," in cell or ("." in cell and "." not in found)) and not TEXT.search(cell):
            with_point, with_comma = number_in(cell, "."), number_in(cell, ",")
            if (with_point is None) != (with_comma is None):
                found.setdefault("," if with_point is None else ".", cell)
    return found


def plain_numbers(cells: Array, missing: Collection[str]) -> Numbers | None:
    """Return a column whose cells are all empty or numbers as Python writes them, quickly; otherwise None."""
    try:
        values = (np.where(cells == "", "nan", cells) if cells.dtype.kind == "T" else cells).astype(np.float64)
    except (TypeError, ValueError):
        return None
    gaps = np.isnan(values) | np.isin(values, gap_numbers(missing))
    return None if np.isinf(values).any() else Numbers(np.where(gaps, np.nan, values), gaps)


def parse_numbers(cells: Array, mark: Mark, missing: Collection[str]) -> Numbers:
    """Return a column's numbers, read with this decimal mark."""
    different, codes = distinct(cells)
    values = np.array([number_with_mark(cell, mark) for cell in different], np.float64)
    gaps = np.isin(values, gap_numbers(missing))
    others = np.flatnonzero(np.isnan(values))
    gaps[others] = [is_gap(different[at], missing) for at in others]
    words = [at for at in others if not gaps[at]]
    if len(others) < len(values) and all(read_cell_text(different[at]).lower() in NO_NUMBER for at in words):
        gaps[words] = True
    return Numbers(np.where(gaps, np.nan, values)[codes], gaps[codes])


def number_with_mark(cell: Cell, mark: Mark) -> float | None:
    """Return a cell's finite number with this decimal mark, or None."""
    cell = read_cell_text(cell) if isinstance(cell, bytes) else cell
    if isinstance(cell, str) and TEXT.search(cell) and cell.strip().lower() not in BOOLEANS:
        return None
    if isinstance(cell, str) and (mark == "." or "." not in cell):
        try:  # ten times as fast
            value = float(cell if mark == "." else cell.replace(",", "."))
        except ValueError:
            return number_in(cell, mark)
        return value if math.isfinite(value) else None
    return number_in(cell, mark)
