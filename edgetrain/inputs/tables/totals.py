"""Find the rows of totals that people add to spreadsheets, which are not examples.

A word such as `Total` or `average` makes a row a candidate. It may also be a class, so only the row's numbers can prove
that it is a total. If they do not, the user has to choose with `--totals` (ADR 54).
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, Literal

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.cells import distinct, get_content
from edgetrain.inputs.tables.table import Table

#: What happens to a last row that may be a total.
Totals = Literal["skip", "keep"]
WORDS: Final = re.compile(
    r"((grand |sub ?)?totals?|sum|average|avg|mean|median|min|max|std|count|"
    r"summe|gesamt(summe)?|mittelwert|durchschnitt|somme|moyenne|"
    r"suma|promedio|media|totale|totaal|итого|сумма|среднее|合计|总计|平均|合計|합계|평균):?",
    re.IGNORECASE,
)
#: Last rows that may be totals.
MAX_TOTAL_ROWS: Final = 10
#: Fewest rows, and numbers, for which a last row without a word is suspected of being the sum of the others.
SUMMED_ROWS: Final = 4
SUMMED_NUMBERS: Final = 12
#: Most decimals to which a total may be rounded, and the relative error of a sum of rounded numbers.
DECIMALS: Final = 7
ROUNDED: Final = 1e-3


# The sum of huge numbers is infinite, and then equals no cell.
@np.errstate(over="ignore", invalid="ignore")
def without_totals(table: Table, choice: Totals | None) -> Table:
    """Return a table without its subtotals, and without last rows that are a statistic of those above.

    Raises:
        DataFileInvalid: a last row may be a total, and there is no `choice`.
    """
    if choice == "keep" or len(table) < 3:  # a row, another, their total
        return table
    columns = _NumberColumns(table)
    totals = np.zeros(len(table), np.bool_)
    # For each row with such a word, the number of rows that have this word in that column.
    counts = np.zeros(len(table), np.int32)
    # First, a word that recurs in a column marks subtotals if each of its rows is the sum of those before it.
    for rows in _rows_by_word(table):
        counts[rows] = len(rows)
        totals[rows] = len(rows) > 1 and _are_subtotals(columns, rows)
    # The candidates for other statistics are the last rows, as far back as each has such a word.
    max_candidates = min(MAX_TOTAL_ROWS, len(table))
    candidates = next((count for count in range(max_candidates) if not counts[-1 - count]), max_candidates)
    first = len(table) - candidates
    for row in range(max(first, 1), len(table)):
        above = np.flatnonzero(~totals[:row])
        # The word may occur twice: once as a name, such as Max, and once for the total. One that occurs more often is
        # probably a class. One that occurs only here needs the user's choice, unless the numbers prove it.
        totals[row] |= counts[row] <= 2 and _is_statistic(columns, row, above)
        if not totals[row] and counts[row] == 1:
            totals[row] = _require_choice(table, row, choice, "may be a total, by its word")
    # Finally, a last row without such a word may still be the sum of all others.
    if first == len(table) >= SUMMED_ROWS and _ends_with_sum(columns):
        totals[-1] = _require_choice(table, len(table) - 1, choice, "is the sum of all rows above it")
    return table.drop_rows(totals, "Skipped rows with totals")


@dataclass(frozen=True)
class _NumberColumns:
    """The values of a table's columns that have any number.
    They are read one by one, because all may not fit into memory.
    """

    table: Table

    def __iter__(self) -> Iterator[Array]:
        for place, column in enumerate(self.table.columns):
            # "codes" are words with digits, such as times and ids, which need not be parsed to know that they are not
            # numbers.
            if get_content(column) != "codes" and not np.isnan(values := self.table.numbers(place).values).all():
                yield values


def _ends_with_sum(columns: _NumberColumns) -> bool:
    """Return whether the last row is the sum of the others, in all columns but one: a label is not summed."""
    sums = others = 0
    for column in columns:
        if np.isnan(column[-1]) or not (total := np.nansum(column[:-1])):
            continue
        if np.isclose(column[-1], total, rtol=ROUNDED, atol=0):
            sums += 1
        elif (others := others + 1) > 1:
            return False
    return sums > 1 and len(columns.table) * sums >= SUMMED_NUMBERS


def _rows_by_word(table: Table) -> Iterator[Array]:
    """Yield the rows of each word of totals in each column."""
    for place, column in enumerate(table.columns):
        # A column with a known content has only numbers or codes. `words` marks the cells that are neither numbers nor
        # empty.
        if get_content(column) is None and table.numbers(place).words.any():
            cells, codes = distinct(column)
            yield from (
                np.flatnonzero(codes == code)
                for code, cell in enumerate(cells)
                if isinstance(cell, str) and WORDS.fullmatch(cell.strip())
            )


def _are_subtotals(columns: _NumberColumns, rows: Array) -> bool:
    """Return whether each of these rows is the sum of those since the one before. The last may be the sum of all."""
    has_number = np.zeros(len(rows), np.bool_)
    for column in columns:
        for begin, row in zip(np.append(0, rows[:-1] + 1), rows, strict=True):
            if np.isnan(column[row]):
                continue
            # A total directly after a subtotal is the grand total, of all rows that are no totals.
            parts = np.arange(begin, row) if row > begin else np.setdiff1d(np.arange(row), rows)
            if not len(parts) or not _is_rounded(column[row], np.nansum(column[parts])):
                return False
        # Zeros add up by chance, so each row needs another number in some column.
        has_number |= np.nan_to_num(column[rows]) != 0
    return bool(has_number.all())


def _is_statistic(columns: _NumberColumns, row: int, above: Array) -> bool:
    """Return whether a row has numbers that are not 0, and all of them are the same statistic of the rows `above`."""
    candidates: list[Callable[[Array], Any]] = [
        np.sum,
        np.mean,
        np.median,
        np.min,
        np.max,
        partial(np.std, ddof=1),
        len,
    ]
    has_number = False
    for column in columns:
        if not np.isnan(written := column[row]):
            part = column[above]
            part = part[~np.isnan(part)]
            candidates = [
                statistic for statistic in candidates if len(part) > 1 and _is_rounded(written, float(statistic(part)))
            ]
            has_number |= bool(written)
    return has_number and bool(candidates)


def _is_rounded(written: float, exact: float) -> bool:
    """Return whether a number is the exact one, perhaps rounded."""
    if np.isclose(written, exact, rtol=1e-9, atol=0):
        return True
    return any(written == np.round(exact, digits) for digits in range(DECIMALS))


def _require_choice(table: Table, row: int, choice: Totals | None, why: str) -> bool:
    """Return True, which skips a doubtful row, or raise `DataFileInvalid` if the user has made no `choice`."""
    if choice is None:
        raise DataFileInvalid(
            f"{table.where}, {table.unit} {table.lines[row]} {why}: expected "
            f"{option('totals', 'skip')}, or {option('totals', 'keep')} for an example"
        )
    return True
