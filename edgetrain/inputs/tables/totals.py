"""Find rows of totals. A word such as `Total` or `average` makes a row a candidate, and only its numbers can prove it."""

import re
from collections.abc import Iterator
from typing import Final, Literal

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import distinct
from edgetrain.inputs.tables.table import Table

#: What happens to a last row that may be a total.
Totals = Literal["skip", "keep"]
WORDS: Final = re.compile(
    r"((grand |sub ?)?totals?|sum|average|avg|mean|median|min|max|std|count|summe|gesamt(summe)?|mittelwert|durchschnitt|somme|moyenne|"
    r"suma|promedio|media|totale|totaal|итого|сумма|среднее|合计|总计|平均|合計|합계|평균):?",
    re.IGNORECASE,
)
#: Last rows that may be totals.
MOST: Final = 10
#: Fewest rows, and numbers, for which a last row without a word is suspected of being the sum of the others.
SUMMED_ROWS: Final = 4
SUMMED_NUMBERS: Final = 12
#: Most decimals to which a total may be rounded, and the relative error of a sum of rounded numbers.
DECIMALS: Final = 7
ROUNDED: Final = 1e-3


def without_totals(table: Table, choice: Totals | None) -> Table:
    """Return a table without its subtotals, and without last rows that are a statistic of those above.

    Raises:
        DataFileInvalid: a last row may be a total, and there is no `choice`.
    """
    if choice == "keep" or len(table) < 3:  # a row, another, their total
        return table
    columns = [
        numbers.values for numbers in map(table.numbers, range(len(table.names))) if not np.isnan(numbers.values).all()
    ]
    totals, counts = np.zeros(len(table), np.bool_), np.zeros(len(table), np.int64)
    for rows in _rows_by_word(table):
        counts[rows] = len(rows)
        totals[rows] = len(rows) > 1 and _are_subtotals(columns, rows)
    first = len(table) - next(
        (count for count in range(min(MOST, len(table))) if not counts[-1 - count]), min(MOST, len(table))
    )
    for row in range(max(first, 1), len(table)):
        above = np.flatnonzero(~totals[:row])
        totals[row] |= counts[row] <= 2 and any(  # a name, a total
            _equals(columns, row, found) for found in _statistics(columns, above)
        )
        if not totals[row] and counts[row] == 1:
            totals[row] = _require_choice(table, row, choice, "may be a total, by its word")
    if first == len(table) >= SUMMED_ROWS and len(table) * len(columns) >= SUMMED_NUMBERS:
        pairs = [(np.nansum(column[:-1]), column[-1]) for column in columns if not np.isnan(column[-1])]
        is_sum = [bool(np.isclose(own, total, rtol=ROUNDED, atol=0)) for total, own in pairs if total]
        if (
            sum(is_sum) >= max(2, len(is_sum) - 1) and len(table) * sum(is_sum) >= SUMMED_NUMBERS
        ):  # a label is not summed
            totals[-1] = _require_choice(table, len(table) - 1, choice, "is the sum of all rows above it")
    return table.drop_rows(totals, "Skipped rows with totals")


def _rows_by_word(table: Table) -> Iterator[Array]:
    """Yield the rows of each word of totals in each column."""
    for place, column in enumerate(table.columns):
        if table.numbers(place).words.any():
            cells, codes = distinct(column)
            yield from (
                np.flatnonzero(codes == at)
                for at, cell in enumerate(cells)
                if isinstance(cell, str) and WORDS.fullmatch(cell.strip())
            )


def _are_subtotals(columns: list[Array], rows: Array) -> bool:
    """Return whether each of these rows is the sum of those since the one before. The last may be the sum of all."""
    for begin, row in zip([0, *(rows[:-1] + 1)], rows, strict=True):
        parts = np.arange(begin, row) if row > begin else np.setdiff1d(np.arange(row), rows)
        if not len(parts) or not _equals(columns, row, [np.nansum(column[parts]) for column in columns]):
            return False
    return True


def _statistics(columns: list[Array], rows: Array) -> Iterator[list[float]]:
    values = [part[~np.isnan(part)] for part in (column[rows] for column in columns)]
    for statistic in (np.sum, np.mean, np.median, np.min, np.max, lambda part: np.std(part, ddof=1), len):
        yield [float(statistic(part)) if len(part) > 1 else np.nan for part in values]


def _equals(columns: list[Array], row: int, found: list[float]) -> bool:
    """Return whether a row has numbers that are not 0, and all of them are these, perhaps rounded."""
    pairs = [(column[row], value) for column, value in zip(columns, found, strict=True) if not np.isnan(column[row])]
    return any(own for own, _ in pairs) and all(
        np.isclose(own, value, rtol=1e-9, atol=0) or any(own == np.round(value, digits) for digits in range(DECIMALS))
        for own, value in pairs
    )


def _require_choice(table: Table, row: int, choice: Totals | None, why: str) -> bool:
    if choice is None:
        raise DataFileInvalid(
            f"{table.where}, {table.unit} {table.lines[row]} {why}: expected "
            f"{option('totals', 'skip')}, or {option('totals', 'keep')} for an example"
        )
    return True
