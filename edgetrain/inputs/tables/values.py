"""Read a column's cells as the numbers, categories, words or dates that a task expects.

The classes of `columns.py` call these readers with what the task knows from its training data. A reader mostly parses
each different cell once (`_read_each`), and `codes` then maps the rows to these cells. For a prediction, cells are read
`alone`: no other row may influence the result, so that it is the same in any batch (ADR 54).

A `place` is a column's position in the table. A *gap* is a cell without a value, and `table.missing` has the user's
further texts for one, such as `-999`. Those that are numbers are called `codes_of_gaps`. A *mark* is the `.` or `,` in
a number, and a cell such as `1.250` has two *readings*, 1.25 and 1250, between which a `MarkRule` chooses. An *answer*,
or *flag*, is a spelling of yes or no, and `EVERY` maps all of them to booleans. `plain` removes differences of letter
case and spacing. `table.note` records a remark for the user about some rows.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.names import SHOWN, listed, plain
from edgetrain.common.text.numbers import Cell
from edgetrain.common.text.option_words import option, or_option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.answers import EVERY, answers_among, place_answers, same_answers
from edgetrain.inputs.tables.cells import (
    NO_NUMBER,
    THOUSANDS,
    Numbers,
    distinct,
    gap_numbers,
    is_gap,
    list_codes,
    plain_numbers,
    proofs,
    read_cell_text,
    spell_number,
)
from edgetrain.inputs.tables.dates import (
    LOCAL,
    MONTHS,
    UNORDERED,
    count_seconds,
    day_orders,
    has_only_time,
    parse_milliseconds,
    parse_moment,
    parse_zone,
)
from edgetrain.inputs.tables.iso_times import read_iso_seconds
from edgetrain.inputs.tables.marks import MarkRule, find_readings
from edgetrain.inputs.tables.table import Table, count_words, index_words, or_decimal_mark
from edgetrain.inputs.tables.totals import WORDS as TOTALS
from edgetrain.inputs.tables.words import hash_words, spell_text
from edgetrain.notes import Note

#: What `read_categories` returns in place of a category's position, for a word that the task lacks and for a gap.
UNKNOWN = -1
GAP = -2
#: The end of the note on times whose zone is ignored, by the zone that the task has for their column.
ZONE_NOTES: Final = {
    None: "are taken as they are written, because the task has no zone",
    LOCAL: "are taken as they are written, because those of the training data had no zone",
}
UNKNOWN_CATEGORIES: Final = "that the task does not know count as none of its own"


class _CellInvalid(Exception):
    """A cell does not fit its column. The argument is the end of the message."""


def for_gaps() -> str:
    """Return the remedy for a text that may stand for a gap, for the end of a message."""
    return f", or {option('missing')} with this text if it stands for a gap"


def read_numbers(table: Table, place: int, rule: MarkRule, remedy: str, *, takes_flags: bool) -> Numbers:
    """Return a column's numbers, each by its own cell and the `rule`. If it `takes_flags`, yes and no are 1 and 0.

    Raises:
        DataFileInvalid: a cell has two readings, or none; then the message ends with the `remedy`.
    """
    column = table.columns[place]
    codes_of_gaps = gap_numbers(table.missing)
    # The fast path needs a mark that no cell can contradict. With None, it takes only whole numbers of a *packed*
    # column, which is how a large file's cells are kept as bytes.
    certain_mark = rule.given or rule.decimal
    if column.dtype.kind == "f" or rule.has_points:
        certain_mark = "."
    if (quick := plain_numbers(column, table.missing, certain_mark)) is not None:
        return quick

    def read(cell: Cell) -> float:
        # The rule returns None for a cell without a number, and NaN for one with two readings.
        value = rule.read(cell)
        if value is None:
            if _is_empty(cell, table):
                return math.nan
            if takes_flags and (flag := EVERY.get(plain(read_cell_text(cell)))) is not None:
                return float(flag)
            mark = {None: "", ".": " with a decimal point", ",": " with a decimal comma"}[rule.given]
            raise _CellInvalid(f": expected a number{mark}{remedy}")
        if math.isnan(value):
            smaller, larger = find_readings(cell)
            raise _CellInvalid(
                f", which may be {smaller:.10g} or {larger:.10g}: "
                f"expected '{smaller:.4f}' or '{larger:.10g}'{or_decimal_mark()}"
            )
        return math.nan if value in codes_of_gaps else value

    cells, codes = distinct(column)
    values = _read_each(table, place, cells, codes, read)
    _note_other_marks(table, place, rule, cells, codes, values)
    if takes_flags:
        # An F may also be a sex or a grade, so its reading as false is reported.
        are_letters = np.array([cell in ("F", "f") for cell in map(read_cell_text, cells)], np.bool_)
        table.note(f"F in {table.describe_column(place)} is read as false, which is 0", are_letters[codes])
    return Numbers(values[codes], np.isnan(values)[codes])


def read_categories(
    table: Table, place: int, values: Sequence[str], *, alone: bool, has_rare: bool = False
) -> tuple[Array, Array]:
    """Return each row's position among the task's categories `values`, or `UNKNOWN` or `GAP`, and which rows are gaps.

    Other spellings of yes and no are mapped to the task's. Unless cells are read `alone`, the column's other cells may
    show that `F` or `1` does not mean no or yes. If the task `has_rare` categories that it does not name, only frequent
    unknown ones get a note.

    Raises:
        DataFileInvalid: a cell's number equals several categories, such as `007` and `7`, and is spelled like none.
    """
    by_text = {plain(value): position for position, value in enumerate(values)}
    # The categories that are numbers, by their usual spelling. Several may have the same, as `007` and `7` do.
    by_number = dict[str, list[int]]()
    for position, value in enumerate(values):
        for number in find_readings(value)[:1]:
            by_number.setdefault(read_cell_text(number), []).append(position)
    cells, codes = distinct(table.columns[place])
    codes_of_gaps = gap_numbers(table.missing)
    answers = place_answers(values) if alone else _answers_together(table, place, values)
    # If all categories are numbers, the words in `NO_NUMBER`, such as `none`, are gaps and not unknown categories.
    are_numbers = sum(map(len, by_number.values())) == len(values)
    by_number.setdefault("-0", by_number.get("0", []))  # a task may have both as categories

    def read(cell: Cell) -> float:
        # A category's own text is tried before the usual words for gaps, so that `NA` can be a category.
        text = read_cell_text(cell)
        numbers = find_readings(cell)
        if not text or text.lower() in table.missing or (numbers and numbers[0] in codes_of_gaps):
            return GAP
        if (word := plain(text)) in by_text:
            return by_text[word]
        same = [position for number in numbers for position in by_number.get(read_cell_text(number), ())]
        if len(same) > 1:
            raise _CellInvalid(
                f": expected one of {listed([values[position] for position in same])}, spelled like this"
            )
        if same:
            return same[0]
        if is_gap(cell) or (are_numbers and word in NO_NUMBER):
            return GAP
        # What is left may be another spelling of yes or no, such as `true` or `1.0`.
        if word in answers:
            return answers[word]
        return answers.get(spell_number(numbers[0]), UNKNOWN) if numbers else UNKNOWN

    places = _read_each(table, place, cells, codes, read).astype(np.int64)
    column = table.describe_column(place)
    is_noted = places == UNKNOWN
    if has_rare and table.rare_words is not None:
        table.rare_words[column].update(count_words(table, place, is_noted[codes]))
        is_noted[:] = False
    elif has_rare:
        # In a request of a few rows, a word that all of them have is noted too, because it may be a typo.
        is_noted &= np.bincount(codes, minlength=len(cells)) >= min(limits.MIN_GROUP, len(table))
    # One name more than is shown lets `listed` indicate that there are further ones.
    names = [read_cell_text(cells[position]) for position in np.flatnonzero(is_noted)[: SHOWN + 1]]
    if names:
        table.note(describe_unknown_categories(column, names), is_noted[codes])
        if table.unknown_lines is not None:
            table.unknown_lines.update(table.lines[is_noted[codes]].tolist())
    chosen = places[codes]
    return chosen, chosen == GAP


def describe_unknown_categories(column: str, names: Sequence[str]) -> Note:
    """Return the note on categories of a column that the task lacks."""
    return Note(f"Categories of {column} {UNKNOWN_CATEGORIES} ({listed(names)})", "unknown_categories", subject=column)


def read_words(table: Table, place: int, buckets: int) -> tuple[Array, Array]:
    """Return the hashed words of each cell, [rows, buckets], and which cells are gaps.

    Each row has the Euclidean length 1, or is all zeros if its cell has no words.
    """
    x = np.zeros((len(table), buckets), np.float32)
    gaps = np.zeros(len(table), np.bool_)
    for row, cell in enumerate(table.columns[place].tolist()):
        gaps[row] = _is_empty(cell, table)
        if buckets and not gaps[row] and (set_buckets := hash_words(cell, buckets)):
            x[row, [*set_buckets]] = 1 / math.sqrt(len(set_buckets))
    return x, gaps


def read_texts(table: Table, place: int) -> list[str]:
    """Return each cell as free text, which is empty for a gap."""
    return ["" if _is_empty(cell, table) else spell_text(cell) for cell in table.columns[place].tolist()]


def _answers_together(table: Table, place: int, values: Sequence[str]) -> dict[str, int]:
    """Map a column's spellings of yes and no to the positions of the categories with the same meaning.

    Unlike `place_answers`, this looks at all of the column's cells to decide whether a spelling is an answer.
    """
    if not answers_among(values):
        return {}
    texts, codes = index_words(table, place)
    same = same_answers(values, [texts[code] for code in list_codes(codes, ~table.numbers(place).gaps)])
    return {plain(text): at for text, at in same.items()}


@dataclass(frozen=True)
class DateRule:
    """What is known about a column of dates (`edgetrain.tables.Date`).

    `day_first` is the order of day and month in the training data, and `zone` their time zone, or `LOCAL` if they named
    none. With `needs_day`, a time without a date is refused. Unless cells are read `alone`, the column's other dates
    may show the order.
    """

    day_first: bool | None = None
    zone: str | None = None
    needs_day: bool = False
    alone: bool = False


def read_seconds(table: Table, place: int, rule: DateRule) -> npt.NDArray[np.float64]:
    """Return a column's dates as the seconds since the year 2000, and NaN for gaps.

    Raises:
        DataFileInvalid: a cell is something else, or has two readings.
    """
    # The fast path does not know the user's texts for gaps, and one with two hyphens may be a valid date.
    has_dates_as_gaps = any(text.count("-") > 1 for text in table.missing)
    if not has_dates_as_gaps and (quick := read_iso_seconds(table.columns[place], rule.zone)) is not None:
        return quick
    cells, codes = distinct(table.columns[place])
    zone = parse_zone(rule.zone)
    # `order` is True if the day is first. The user's option wins, then the task's order, then what the cells show.
    order = rule.day_first if table.day_first is None else table.day_first
    if order is None and not rule.alone and (shown := day_orders(cells).keys() - {None}):
        order = True in shown
    # An import takes dates with dots to begin with the day. So if the task has the month first, a prediction refuses
    # such a date if it is ambiguous, unless the user names the order.
    doubts_dots = rule.alone and table.day_first is None and order is False
    # The cells that get a note: times whose zone is ignored, and numbers that are taken as milliseconds.
    unconverted = set[Cell]()
    counted = set[Cell]()

    def read(cell: Cell) -> float:
        if _is_empty(cell, table):
            return math.nan
        if (moment := parse_milliseconds(cell)) is not None:
            counted.add(cell)
            return count_seconds(moment, zone)
        moment = _read_moment(cell, order, doubts_dots=doubts_dots)
        if rule.needs_day and has_only_time(cell):
            raise _CellInvalid(": expected a date with this time, such as 2024-12-31 14:30")
        if zone is None and moment.tzinfo is not None:
            # Converting is impossible without the training data's zone. A prediction accepts only UTC, as it is
            # written, and refuses any other offset.
            if rule.alone and rule.zone == LOCAL and moment.utcoffset():
                raise _CellInvalid(
                    ", and the times of the training data had no zone: expected what their clocks would show, "
                    "without a zone"
                )
            unconverted.add(cell)
        return count_seconds(moment, zone)

    seconds = _read_each(table, place, cells, codes, read)
    for remark, noted in (
        (f"Times of {table.describe_column(place)} with a zone {ZONE_NOTES.get(rule.zone)}", unconverted),
        (f"Numbers in {table.describe_column(place)} are read as milliseconds since 1970 in UTC", counted),
    ):
        if noted:
            table.note(remark, np.array([cell in noted for cell in cells])[codes])
    return np.asarray(seconds[codes])


def _read_moment(cell: Cell, order: bool | None, *, doubts_dots: bool) -> datetime:
    """Return a cell's date and time, or raise `_CellInvalid`.

    `order` is True if the day is first, and False if the month is. With None, the cell itself has to show the order.
    """
    text = read_cell_text(cell)
    unordered = UNORDERED.match(text)
    # Groups 1 and 3 are the date's first two numbers, and group 2 is its separator. Dots mean that the day is first,
    # unless `doubts_dots` is set.
    if unordered and (order is None or (doubts_dots and unordered[2] == ".")):
        first = int(unordered[1])
        second = int(unordered[3])
        is_ambiguous = first != second and max(first, second) <= MONTHS and (unordered[2] != "." or doubts_dots)
        as_day, as_month = (parse_moment(text, day_first=day_first) for day_first in (True, False))
        if is_ambiguous and as_day and as_month:
            raise _CellInvalid(
                f", which may begin with the day or the month: expected {as_day.date()} or {as_month.date()}"
                + or_option("date_order", "day-first", "month-first")
            )
        moment = as_day or as_month
    else:
        moment = parse_moment(cell, day_first=bool(order))
    if moment is None:
        wanted = " such as 2024-12-31 14:30" if order is None else f", {'day' if order else 'month'} first"
        remedy = or_option("date_order", "day-first", "month-first") if unordered and order is not None else ""
        raise _CellInvalid(f": expected a date{wanted}{remedy}{for_gaps()}")
    return moment


def _is_empty(cell: Cell, table: Table) -> bool:
    """Return whether a cell is a gap in a column of numbers, dates or free text."""
    if is_gap(cell, table.missing) or read_cell_text(cell).lower() in NO_NUMBER:
        return True
    return bool(table.missing) and any(number in gap_numbers(table.missing) for number in find_readings(cell)[:1])


def _read_each(
    table: Table, place: int, cells: Sequence[Cell], codes: Array, read: Callable[[Cell], float]
) -> npt.NDArray[np.float64]:
    """Return the result of `read` for each of a column's different `cells`.

    `codes` has each row's position in `cells`. If `read` refuses a cell, `DataFileInvalid` names its first row.
    """
    values = np.empty(len(cells))
    for code, cell in enumerate(cells):
        try:
            values[code] = read(cell)
        except _CellInvalid as error:
            ending = ": remove this row if it is a total" if TOTALS.fullmatch(read_cell_text(cell)) else error
            raise DataFileInvalid(f"{table.cell(int((codes == code).argmax()), place)}{ending}") from None
    return values


def _note_other_marks(
    table: Table, place: int, rule: MarkRule, cells: Sequence[Cell], codes: Array, values: Array
) -> None:
    """Add a note if cells such as `1.250` were read with another decimal mark than other cells of the column prove."""
    # A cell *proves* a mark if it is a number only with that one. `THOUSANDS` matches the cells with two readings.
    for mark in proofs(cells) if rule.given is None else ():
        proven = replace(rule, given=mark)
        differs = np.array(
            [
                isinstance(cell, str) and THOUSANDS.fullmatch(cell.strip()) is not None and proven.read(cell) != value
                for cell, value in zip(cells, values.tolist(), strict=True)
            ]
        ) & ~np.isnan(values)
        if differs.any():
            at = int(differs.argmax())
            table.note(
                f"{read_cell_text(cells[at])!r} in {table.describe_column(place)} is read as {values[at]:.10g}, "
                f"although other rows have the decimal mark {mark!r}",
                differs[codes],
            )
