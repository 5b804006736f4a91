"""Clocks in several columns, which are named as in `Date+Time` or `year+month+day+hour`.

A log's *clock* is its column of times. This module joins several columns into one with texts that the readers of dates
understand. A *short date* is a period without a day, such as `1990 Q1` (`short_dates.py`). A `place` is the position of
a column.
"""

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from edgetrain.common.text.names import plain
from edgetrain.inputs.logs.short_dates import drop_zero_fraction
from edgetrain.inputs.logs.spec import BETWEEN_COLUMNS
from edgetrain.inputs.tables.cells import distinct, is_gap, read_cell_text
from edgetrain.inputs.tables.table import Table

PLUS: Final = "+"
PARTS: Final = ("year", "month", "day", "hour", "minute", "second")
#: The first three `PARTS` make a date.
DATE_PARTS: Final = 3
#: The names of columns that divide a year -> the letter before their numbers in a short date, as in `1990 Q1`.
PERIODS: Final = {"month": "M", "monat": "M", "quarter": "Q", "qtr": "Q", "quartal": "Q", "week": "W"}
YEAR: Final = re.compile(r"[0-9]{1,4}")


def list_clock_columns(table: Table, name: str | None) -> list[str]:
    """Return the names of the columns that make up a table's clock of this name; none unless there are several."""
    # The name is split at each plus sign, except in a time zone such as `UTC+1`.
    parts = [part.strip() for part in BETWEEN_COLUMNS.split(name or "")]
    # A column that has the whole name, plus sign included, is the clock by itself.
    is_split = 1 < len(parts) <= len(PARTS) and table.find(name or "") is None
    return parts if is_split and all(table.find(part) is not None for part in parts) else []


def join_clock(table: Table, name: str | None) -> Table:
    """Return the table with a further column for its clock, if that is in several columns.

    The new cell is empty in each row that lacks one of the parts.
    """
    if name is None or not (parts := list_clock_columns(table, name)):
        return table
    return join_columns(table, name, [table.place(part, "a part of the clock") for part in parts])


def join_columns(table: Table, name: str, places: Sequence[int]) -> Table:
    """Return the table with a further column of this name, which has the times that these columns have together."""
    columns = []
    for place in places:
        # Each different cell is converted once, and `codes` has each row's position among them. A gap is a cell without
        # a value. Dropping a zero fraction turns `2021.0` into `2021`.
        cells, codes = distinct(table.columns[place])
        texts = ["" if is_gap(cell, ()) else drop_zero_fraction(read_cell_text(cell)) for cell in cells]
        columns.append(np.array(texts, object)[codes])
    # The letter matters only for a year with its period, whose column is the second. With an unknown name, that column
    # is taken for months.
    letter = PERIODS.get(plain(table.names[places[1]]), "M")
    rows = zip(*columns, strict=True)
    times = np.array([_write_time(row, letter) if all(row) else "" for row in rows], np.dtypes.StringDType())
    # `units` would no longer have an entry for each column, and `_read` is the cache of parsed numbers.
    return replace(table, names=(*table.names, name), columns=[*table.columns, times], units=(), _read={})


def _write_time(parts: tuple[str, ...], letter: str) -> str:
    """Join the cells of one row's clock into one text.

    The cells are a year and its period, or a date, or a year, a month and a day. A time of day, or its hour, minute and
    second, may follow the date. `letter` says which period a number after a year is, as in `1990 Q1`.
    """
    if not YEAR.fullmatch(parts[0]):
        date = drop_midnight(parts[0])
        rest = parts[1:]
    elif len(parts) < DATE_PARTS:
        year, period = parts
        return f"{year} {letter if period.isdigit() else ''}{period}"
    else:
        date = "-".join(part.zfill(2) for part in parts[:DATE_PARTS])
        rest = parts[DATE_PARTS:]
    time = ":".join(part.zfill(2) for part in rest)
    # A bare hour gets its minutes, and a time such as `14.30.00` gets colons.
    if time.isdigit():
        time += ":00"
    elif ":" not in time:
        time = time.replace(".", ":", 2)
    return f"{date} {time}".strip()


def drop_midnight(date: str) -> str:
    """Return a date without the time that a workbook or a DataFrame gives it."""
    return date.removesuffix(" 00:00:00").removesuffix("T00:00:00")
