"""Refuse a new task's log if a column looks like time, but cannot be read as its clock.

The alternative would be to treat the rows as evenly spaced. That would hide their gaps, and would forecast a file with
the newest row first backwards (ADR 81).

A log's *clock* is the column, or the columns, that give each row its time. Its *channels* are the columns that the
model gets. `top` is always the log's first rows, and `place` a column's position.
"""

import re
import shlex
from collections.abc import Collection
from typing import Final

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.datasets.clock_finder import BIRTHDAY, DATE_NAME, YEAR_NAME
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.short_dates import expand_short_date, find_month
from edgetrain.inputs.logs.times import Notation
from edgetrain.inputs.tables.cells import FIRST_ROWS, distinct, read_cell_text
from edgetrain.inputs.tables.clocks import NAME
from edgetrain.inputs.tables.table import Table

EXPECTED_TIMES: Final = "times such as 2024-12-31 14:30, 20241231, 2024-12 or 2024 Q4"
#: The names under which whole numbers are a part of a date.
PART_NAME: Final = re.compile(r"year|quarter|month|week|day")
#: Text that is a time under any name: a year between other numbers and words, or a time of day.
TIME: Final = re.compile(r"(?<![\d.])(19|20)\d\d[\W_年]\d\d?[\W_月]|\b\d\d?\W\d\d?\W(19|20)\d\d\b|\b\d\d?:\d\d\b")
#: Longer text that has a time is a message.
MAX_CHARACTERS: Final = 45
#: The different cells that show what a column has.
MAX_CELLS: Final = 50


def refuse_unread_times(log: Table, taken: Collection[str], *, has_pace: bool) -> None:
    """Raise `DataFileInvalid` for the first column that looks like time.

    Args:
        log: The log.
        taken: The columns that have a role, and are not checked.
        has_pace: Whether another clock or `--rate` gives the rows their times. Numbers such as a month's then count as
            channels, and a column without a name may have dates.
    """
    top = log.rows(slice(FIRST_ROWS))
    others = {*map(plain, taken)}
    first_rows: dict[int, int] = {}
    for place, name in enumerate(map(plain, log.names)):
        if name in others or BIRTHDAY.search(name) or (has_pace and not name):
            continue
        if (row := _find_written_time(top, place)) is None and not has_pace:
            row = _find_part_of_date(top, place)
        if row is not None:
            first_rows[place] = row
    if not first_rows:
        return
    place, row = next(iter(first_rows.items()))
    if not log.names[place]:
        raise DataFileInvalid(
            f"{log.cell(row, place)}, which looks like a time, but cannot be the clock: expected {EXPECTED_TIMES}; "
            f"or {option('rate')} if the rows are evenly spaced and begin with the oldest"
        )
    ignoring = " and ".join(option("ignore_column", shlex.quote(log.names[at])) for at in first_rows if log.names[at])
    raise DataFileInvalid(
        f"{log.cell(row, place)}, which looks like a time, but cannot be the clock: expected {EXPECTED_TIMES}; "
        f"{option('time_column')} with the clock's columns, as in Year+Month; "
        f"or {ignoring} if the rows are evenly spaced and begin with the oldest"
    )


def list_unread_times(log: Table) -> list[str]:
    """Return the names of the columns whose text looks like times, but is no date and no time of day."""
    top = log.rows(slice(FIRST_ROWS))
    return [name for place, name in enumerate(log.names) if name and _find_written_time(top, place) is not None]


def _find_written_time(top: Table, place: int) -> int | None:
    """Return the first row with text, if most of a column's texts look like times that cannot be read."""
    name = plain(top.names[place])
    rows = np.flatnonzero(top.numbers(place).words)
    texts = [*map(read_cell_text, distinct(top.columns[place][rows])[0][:MAX_CELLS])]
    # A named column whose dates or times can be read is not meant here. `detect` judges by the first value: it returns
    # None if that is no time, and the default `Notation()` if it is a plain number.
    if len(texts) <= 1 or (name and Notation.detect(top, place) not in (None, Notation())):
        return None
    is_named = any(pattern.fullmatch(name) for pattern in (NAME, YEAR_NAME, DATE_NAME))
    times = sum(_resembles_time(text, is_named=is_named) for text in texts)
    return int(rows[0]) if 2 * times > len(texts) else None


def _resembles_time(text: str, *, is_named: bool) -> bool:
    """Return whether a text may be a time. In a column that `is_named` like a clock, any digit or month is enough."""
    if len(text) > MAX_CHARACTERS:
        return False
    has_digit = any(map(str.isdigit, text))
    has_month = any(map(find_month, re.findall(r"[A-Za-z]+", text)))
    if is_named:
        return has_digit or has_month
    return (has_digit and has_month) or TIME.search(text) is not None or expand_short_date(text) is not None


def _find_part_of_date(top: Table, place: int) -> int | None:
    """Return the first row with a number, if a column seems to be a part of a date, such as the month.

    It has to be named so, and to have whole numbers that change, but do not just count the rows.
    """
    if not PART_NAME.fullmatch(plain(top.names[place])):
        return None
    values = top.numbers(place).values
    rows = np.flatnonzero(~np.isnan(values))
    steps = np.diff(values[rows])
    is_measured = (values[rows] % 1).any()
    if is_measured or not steps.any() or (steps == 1).all():
        return None
    return int(rows[0])
