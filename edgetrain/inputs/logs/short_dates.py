"""Short dates: periods without a day, such as `1949-01` and `1990 Q1`, and dates in digits, such as `20210101`.

They are rewritten in ISO 8601, a period as its first day, so that all further code reads them like other dates.

`place` is a column's position in a table. A *gap* is a cell without a value.
"""

import re
from dataclasses import replace
from datetime import date
from typing import Final

import numpy as np

from edgetrain.inputs.tables.cells import distinct, is_gap, is_number, read_cell_text
from edgetrain.inputs.tables.table import Table

MONTH_NAMES: Final = (
    *("january", "february", "march", "april", "may", "june"),
    *("july", "august", "september", "october", "november", "december"),
)
YEAR: Final = r"(?P<year>[12]\d{3})"
MONTH_NAME: Final = r"(?P<name>[a-z]{3,9})\.?"
QUARTER: Final = r"(?:q|qtr|quarter) ?(?P<quarter>[1-4])"
#: A date in eight digits. The form that appends a time in digits accepts only years that begin with 19 or 20, because
#: it would otherwise match today's Unix times, which begin with 17 or 18.
DIGITS: Final = rf"{YEAR}(?P<month>\d\d)(?P<day>\d\d)"
#: In turn: 2021010114, 20210101, 202101 and 2021, 1949-01 and 1949M01, 01/1949, Jan 1949, 1949 Jan, 1990Q1,
#: Q1 1990, 2020-W05.
FORMS: Final = tuple(
    re.compile(form, re.IGNORECASE | re.ASCII)
    for form in (
        rf"(?=19|20){DIGITS}[ t:_-]?(?P<hour>\d\d)(?:(?P<minute>\d\d)(?P<second>\d\d)?)?(?P<zone>z?)",
        rf"{DIGITS}(?:[ t](?P<time>\d\d?:.+))?",
        rf"{YEAR}(?P<month>\d\d)?",
        rf"{YEAR}(?:[-/]|[ -]?m)(?P<month>\d\d?)",
        rf"(?P<month>\d\d?)[-/]{YEAR}",
        rf"{MONTH_NAME},?[ /-]?{YEAR}",
        rf"{YEAR}[ /-]?{MONTH_NAME}(?:[ /-](?P<day>\d\d?)(?: (?P<time>\d\d?:.+))?)?",
        rf"{YEAR}[ /:-]?{QUARTER}",
        rf"{QUARTER}[ /-]?{YEAR}",
        rf"{YEAR}[ -]?w(?P<week>\d\d?)",
    )
)


def expand_short_date(text: str) -> str | None:
    """Return a short date in ISO 8601, or None for any other text.

    The result may be impossible, as that of `20210230` is.
    """
    text = drop_zero_fraction(text)
    match = next(filter(None, (form.fullmatch(text) for form in FORMS)), None)
    if match is None:
        return None
    parts = {name: value for name, value in match.groupdict().items() if value}
    if "week" in parts:
        return _find_monday(int(parts["year"]), int(parts["week"]))
    if (month := _read_month(parts)) is None:
        return None
    day = f"{parts['year']}-{month:02}-{int(parts.get('day', 1)):02}"
    if "hour" in parts:
        return (
            f"{day} "
            f"{parts['hour']}:{parts.get('minute', '00')}:{parts.get('second', '00')}{parts.get('zone', '').upper()}"
        )
    return f"{day} {parts.get('time', '00:00:00')}"


def drop_zero_fraction(text: str) -> str:
    """Return `1990` for `1990.0`, and any other text as it is. Pandas writes whole numbers so in a column with gaps."""
    whole = text.removesuffix(".0")
    return whole if whole.isdecimal() else text


def starts_with_short_date(table: Table, place: int, *, reads_digits: bool) -> bool:
    """Return whether a column's first value is a short date.

    A number is one only if the caller `reads_digits` as dates.
    """
    first = next((cell for cell in table.columns[place] if not is_gap(cell, table.missing)), None)
    return (reads_digits or not is_number(first)) and expand_short_date(read_cell_text(first)) is not None


def expand_short_dates(table: Table, place: int, *, reads_digits: bool) -> Table:
    """Return the table with a column in ISO 8601 if that `starts_with_short_date`. Its other cells stay as they are."""
    if not starts_with_short_date(table, place, reads_digits=reads_digits):
        return table
    cells, codes = distinct(table.columns[place])
    texts = ["" if is_gap(cell, table.missing) else read_cell_text(cell) for cell in cells]
    columns = [*table.columns]
    columns[place] = np.array([*map(_expand_if_valid, texts)], np.dtypes.StringDType())[codes]
    # `_read` caches the parsed numbers of the old cells, so it is emptied.
    return replace(table, columns=columns, _read={})


def _expand_if_valid(text: str) -> str:
    """Return a valid short date in ISO 8601. Keep any other text, so that an error quotes what the file has."""
    expanded = expand_short_date(text) or text
    try:
        date.fromisoformat(expanded[: len("2024-12-31")])
    except ValueError:
        return text
    return expanded


def find_month(name: str) -> int | None:
    """Return the number of the month with this English name, of which three letters are enough."""
    starts = (len(name) >= len("jan") and month.startswith(name.lower()) for month in MONTH_NAMES)
    return next((number for number, fits in enumerate(starts, 1) if fits), None)


def _read_month(parts: dict[str, str]) -> int | None:
    """Return the month in which a period begins, or None if its name is not that of a month."""
    if "name" in parts:
        return find_month(parts["name"])
    if "quarter" in parts:
        # The first month of the quarter.
        return 3 * int(parts["quarter"]) - 2
    return int(parts.get("month", 1))


def _find_monday(year: int, week: int) -> str | None:
    """Return the beginning of a week of ISO 8601, or None if the year has no such week."""
    try:
        return f"{date.fromisocalendar(year, week, 1)} 00:00:00"
    except ValueError:
        return None
