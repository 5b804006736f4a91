"""Read dates and times of day from single cells.

Times are counted in seconds since `START`. A text has to match `WRITTEN` before it reaches dateutil's parser, which
would also make a date of a bare number. `values.read_seconds` applies these functions to a column.

The surveys of tables and logs also use them, to find a column's order of day and month, and its time zone. A `Cell` is
text, or a typed value from a workbook or a Parquet file. A *moment* is a `datetime`. A *zone* is a fixed offset from
UTC, and a task stores it as a text such as `+09:00`.
"""

import re
from collections.abc import Iterable
from datetime import UTC, date, datetime, time, timedelta
from functools import lru_cache
from typing import Final

from edgetrain.common.text.numbers import Cell
from edgetrain.common.text.values import number_of
from edgetrain.inputs.tables.cells import read_cell_text

#: The moment from which seconds are counted, and the date that a time without one gets. It is a Saturday.
START: Final = datetime(2000, 1, 1)
# Durations in seconds. `YEAR` is the mean Gregorian year. `MONTH` below is not a duration, but a pattern for a name.
HOUR: Final = 3_600
DAY: Final = 86_400
YEAR: Final = 365.2425 * DAY
MONTH: Final = r"(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?"
#: The forms of a date: 2024-12-31, 31/12/24, 31 Dec 2024 and Dec 31, 2024. The `\2` repeats the first separator. It
#: counts the group that `WRITTEN` puts around this pattern.
DAYS: Final = (
    rf"\d{{4}}([-/.])\d\d?\2\d\d?|\d\d?[-/.]\d\d?[-/.]\d\d(\d\d)?|"
    rf"\d\d?[ -]{MONTH}[ -]\d\d(\d\d)?|{MONTH} \d\d?,? \d{{4}}"
)
#: A time of day, perhaps with seconds, AM or PM, and a zone.
CLOCK: Final = r"\d\d?:\d\d(:\d\d([.,]\d+)?)? ?([ap]m)? ?(z|utc|[-+]([01]\d|2[0-3])(:?[0-5]\d)?)?"
#: All that is read as a moment: a date, a date with a time, or only a time.
WRITTEN: Final = re.compile(rf"({DAYS})(,?[ t]{CLOCK})?|{CLOCK}", re.IGNORECASE)
ONLY_CLOCK: Final = re.compile(CLOCK, re.IGNORECASE)
#: A time that is followed by a sign, a Z, or the C of UTC.
ZONED: Final = re.compile(r":\d\d.*[-+zZcC]")
#: A date whose first two numbers are the day and the month, in some order.
UNORDERED: Final = re.compile(r"(\d\d?)([-/.])(\d\d?)[-/.]\d\d")
#: The midnight that ends a day, as ISO 8601 and grid operators write it.
END_OF_DAY: Final = re.compile(r"(?<![^ tT])24(?=:00(:00([.,]0+)?)? ?(z|utc|[-+][\d:]+)?$)", re.IGNORECASE)
#: The place between AM or PM and a zone. It gets a space, because dateutil takes `10:00PMZ` for a time in the zone PMZ.
ZONE_AFTER_HALF: Final = re.compile(r"(?<=[AP]M)(?=Z|UTC)")
MONTHS: Final = 12
#: A longer text is not a date.
MAX_CHARACTERS: Final = 60
#: The number of texts whose moments are remembered. The series of a long table repeat the same times.
PARSED_TEXTS: Final = 4096
#: The name of the zone of times that were written without one.
LOCAL: Final = "local"
#: The form of every other zone. The groups are its sign, hours and minutes.
ZONE: Final = re.compile(r"([-+])([01]\d|2[0-3]):([0-5]\d)")
#: The range of numbers that are taken for milliseconds since 1970, as pandas' `to_json` writes them. Smaller numbers
#: may be seconds, and larger ones microseconds.
MILLISECONDS: Final = (1e11, 1e14)


def parse_moment(cell: Cell, *, day_first: bool) -> datetime | None:
    """Return a cell's date and time, with its zone if it names one; None if it is neither a date nor a time.

    `day_first` says how to read a date such as 01/02/2024. A date without a time is at midnight.
    """
    if isinstance(cell, time):
        return datetime.combine(START, cell)
    if isinstance(cell, date):
        return cell if isinstance(cell, datetime) else datetime.combine(cell, time())
    return _parse_text(read_cell_text(cell), day_first=day_first)


def parse_milliseconds(cell: Cell) -> datetime | None:
    """Return the moment of a number that can only be the milliseconds since 1970, or None."""
    number = number_of(read_cell_text(cell))
    # Zero, text and numbers above the range are refused. A number below the range counts only if it is a whole number
    # of days, as a date near 1970 is.
    if not number or abs(number) >= MILLISECONDS[1] or (abs(number) < MILLISECONDS[0] and number % (1000 * DAY)):
        return None
    try:
        return datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=number)
    except OverflowError:
        return None


def has_only_time(cell: Cell) -> bool:
    """Return whether a cell is a time of day without a date."""
    return isinstance(cell, time) or (isinstance(cell, str) and ONLY_CLOCK.fullmatch(cell.strip()) is not None)


def may_have_zone(cell: Cell) -> bool:
    """Return whether a cell may name a zone. This quick test saves parsing most of the cells that do not."""
    return ZONED.search(cell) is not None if isinstance(cell, str) else isinstance(cell, datetime | time)


def count_seconds(moment: datetime, zone: float | None) -> float:
    """Return the seconds since the year 2000, as the clocks of a zone show them.

    `zone` is in seconds east of UTC. If it is None, or the moment has no zone, the time is taken as it is written.
    """
    seconds = (moment.replace(tzinfo=None) - START).total_seconds()
    offset = moment.utcoffset()
    return seconds if zone is None or offset is None else seconds + zone - offset.total_seconds()


def parse_zone(zone: str | None) -> float | None:
    """Return the seconds east of UTC of a zone such as `+09:00`, and None for anything else."""
    match = ZONE.fullmatch(zone or "")
    if match is None:
        return None
    sign = -1 if match[1] == "-" else 1
    return sign * (HOUR * int(match[2]) + 60 * int(match[3]))


def choose_zone(offsets: Iterable[float]) -> str | None:
    """Return the common zone of times with these seconds east of UTC, or `LOCAL` if there are no offsets.

    If they differ only as summer time does, this is the standard time. Times from further apart have no common zone
    (None), because their local hour is what a model can learn from.
    """
    ordered = sorted(offsets)
    if not ordered:
        return LOCAL
    # Standard time has the smaller offset.
    hours, minutes = divmod(round(abs(ordered[0]) / 60), 60)
    sign = "-" if ordered[0] < 0 else "+"
    return f"{sign}{hours:02}:{minutes:02}" if ordered[-1] - ordered[0] <= HOUR else None


def day_orders(cells: Iterable[Cell]) -> dict[bool | None, str]:
    """Return the orders of day and month that the dates among the cells show, each with the first date as an example.

    The key is True if the day is first, False if the month is, and None if either may be. A number above 12 must be the
    day. Other dates with dots are taken to begin with the day.
    """
    orders: dict[bool | None, str] = {}
    for text in map(read_cell_text, cells):
        if match := UNORDERED.match(text):
            first = int(match[1])
            second = int(match[3])
            day_first = None
            if second > MONTHS:
                day_first = False
            elif first > MONTHS or match[2] == ".":
                day_first = True
            orders.setdefault(day_first, text)
    return orders


@lru_cache(PARSED_TEXTS)
def _parse_text(text: str, *, day_first: bool) -> datetime | None:
    """Return the moment that a text means, or None if it is not a valid one with this order of day and month."""
    from dateutil import parser

    if len(text) > MAX_CHARACTERS or not WRITTEN.fullmatch(text):
        return None
    unordered = UNORDERED.match(text)
    # Groups 1 and 3 are the date's first two numbers. If the one that should be the month is above 12, dateutil would
    # silently take the other order.
    if unordered and int(unordered[3 if day_first else 1]) > MONTHS:
        return None
    # 24:00 is read as 00:00 of the next day.
    if "24:00" in text and END_OF_DAY.search(text):
        return _add_day(_parse_text(END_OF_DAY.sub("00", text), day_first=day_first))
    try:
        return datetime.fromisoformat(text)  # fifty times as fast as dateutil
    except ValueError:
        pass
    try:
        # With `tzinfos`, UTC is never taken for the name of this machine's own zone.
        moment: datetime = parser.parse(
            ZONE_AFTER_HALF.sub(" ", text.upper()),
            default=START,
            # Only an ambiguous date may have its day first. The parser would otherwise read 2024/01/02 as the first of
            # February.
            dayfirst=day_first and unordered is not None,
            tzinfos={"UTC": 0},
        )
    except ValueError, OverflowError:
        return None
    return moment


def _add_day(moment: datetime | None) -> datetime | None:
    if moment is None or moment.date() == date.max:
        return None
    return moment + timedelta(days=1)
