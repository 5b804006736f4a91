"""Read dates and times of day."""

import re
from collections.abc import Iterable
from datetime import date, datetime, time
from typing import Final

from edgetrain.tables.cells import text_of
from edgetrain.text.numbers import Cell

#: The day of a time without a date, and the beginning of all counts. It is a Saturday.
START: Final = datetime(2000, 1, 1)
DAY: Final = 86_400
YEAR: Final = 365.2425 * DAY
MONTH: Final = r"(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?"
DAYS: Final = rf"\d{{4}}([-/.])\d\d?\2\d\d?|\d\d?[-/.]\d\d?[-/.]\d\d(\d\d)?|\d\d?[ -]{MONTH}[ -]\d\d(\d\d)?|{MONTH} \d\d?,? \d{{4}}"
CLOCK: Final = r"\d\d?:\d\d(:\d\d([.,]\d+)?)? ?([ap]m)? ?(z|utc|[-+]\d\d:?\d\d)?"
WRITTEN: Final = re.compile(rf"({DAYS})(,?[ t]{CLOCK})?|{CLOCK}", re.IGNORECASE)
#: A date whose first two numbers are the day and the month, in some order.
UNORDERED: Final = re.compile(r"(\d\d?)([-/.])(\d\d?)[-/.]\d\d")
MONTHS: Final = 12


def seconds_of(cell: Cell, *, day_first: bool) -> float | None:
    """Return the seconds since the year 2000, or None if the cell is not a date or a time. A time zone is not converted."""
    if isinstance(cell, time):
        cell = datetime.combine(START, cell)
    if not isinstance(cell, date):
        cell = _parsed(text_of(cell), day_first=day_first)
    if cell is None:
        return None
    moment = cell.replace(tzinfo=None) if isinstance(cell, datetime) else datetime.combine(cell, time())
    return (moment - START).total_seconds()


def day_orders(cells: Iterable[Cell]) -> dict[bool | None, str]:
    """Return what dates show, each with an example: True that the day is first, False that the month is, None that either may be."""
    orders: dict[bool | None, str] = {}
    for text in map(text_of, cells):
        if match := UNORDERED.match(text):
            first, second = int(match[1]), int(match[3])
            orders.setdefault(False if second > MONTHS else True if first > MONTHS or match[2] == "." else None, text)
    return orders


def _parsed(text: str, *, day_first: bool) -> datetime | None:
    from dateutil import parser

    if not WRITTEN.fullmatch(text):
        return None
    unordered = UNORDERED.match(text)
    if unordered and int(unordered[3 if day_first else 1]) > MONTHS:  # the parser would take the other order
        return None
    try:
        return datetime.fromisoformat(text)  # fifty times as fast
    except ValueError:
        pass
    try:
        moment: datetime = parser.parse(
            text, default=START, dayfirst=day_first and unordered is not None, ignoretz=True
        )
    except (ValueError, OverflowError):
        return None
    return moment
