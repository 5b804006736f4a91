"""Check the order of day and month against the dates of a clock, so that it is never guessed against them.

`05/10/2016 23:00` and `06/10/2016 00:00` are an hour apart if the day is first, and otherwise a month. The order that
is *assumed* is the user's, or else the task's, or else for dates with dots the day first. If the rows are regular only
in the other order, they are refused, or with the user's order noted. Rows that fit both orders, or neither, pass.

An order is True if the day is first. A *link* is a date that another one follows without a gap. Dates are compared
regardless of their rows' series and positions, so the pieces in which they arrive make no difference.
"""

import re
from bisect import bisect_left
from collections.abc import Sequence
from copy import copy
from datetime import date
from itertools import islice, pairwise
from typing import Any, Final, NamedTuple, Self

from edgetrain.common.text.option_words import option, or_option
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.spec import Windows
from edgetrain.inputs.logs.split_clocks import join_columns
from edgetrain.inputs.tables.cells import distinct, is_gap, read_cell_text
from edgetrain.inputs.tables.dates import DAY, HOUR, parse_moment
from edgetrain.inputs.tables.table import Table

#: A date that begins with its day and its month in some order, and the hour, minute and half of the day after it.
DATED: Final = re.compile(r"(\d\d?[-/.]\d\d?[-/.]\d\d(?:\d\d)?)(?:,?[ t](\d\d?):(\d\d)[\d:.,]* ?([ap]m)?)?", re.I)
#: The number of a table's first times among which one has to have that form.
FIRST_TIMES: Final = 16
#: A step between dates may differ from the expected one by this fraction, as months do.
TOLERANCE: Final = 0.15
#: Rows on both sides of midnight are linked if they are at most this far apart, or as far as the task's windows allow.
MIDNIGHT_SECONDS: Final = 3 * HOUR
#: An order -> its value for the option `date_order`, and the part that it has first.
NAMES: Final = {True: ("day-first", "day"), False: ("month-first", "month")}


class _Day(NamedTuple):
    """A date as it is written: its meaning in each valid order, and the seconds of its first and last row that day."""

    dates: dict[bool, date]
    first: float
    last: float
    #: Its first cell, for messages.
    cell: str


class DateEvidence:
    """What the dates of a clock have shown so far.

    Args:
        day_first: The task's order, if it has one.
        step: The seconds between two rows, or None for a table that need not have a pace.
        max_gap: The most steps between two rows that are no gap.
    """

    def __init__(self, day_first: bool | None, step: float | None = None, max_gap: int = 1) -> None:
        self._day_first = day_first
        self._step = step
        self._reach = max(MIDNIGHT_SECONDS, max_gap * (step or 0))
        #: The user's order.
        self._given: bool | None = None
        #: By their texts, in the order of their first rows. It is replaced and never changed, so copies may share it.
        self._days: dict[str, _Day] = {}
        #: Whether a date has been valid only in the assumed order. That settles it, and no more dates are kept.
        self._is_proven = False

    @classmethod
    def from_settings(cls, settings: Windows) -> Self:
        """Return the evidence for a task's log, before its first row."""
        return cls(settings.day_first, 1 / settings.rate, settings.max_gap)

    def __deepcopy__(self, _memo: dict[int, Any]) -> Self:
        return copy(self)

    def continue_with(self, settings: Windows) -> Self:
        """Return the evidence of the same dates for another version's settings."""
        other = self.from_settings(settings)
        other._given = self._given
        other._days = self._days
        other._is_proven = any(day.dates.keys() == {other._assumed} for day in self._days.values())
        return other

    @property
    def _assumed(self) -> bool:
        return next(order for order in (self._given, self._day_first, True) if order is not None)

    def add(self, table: Table, places: Sequence[int]) -> None:
        """Add the rows of a table whose clock has the columns at `places`. Cells that are no dates are passed over."""
        if self._is_proven or not places:
            return
        self._given = table.day_first
        times = (cell for cell in table.columns[places[0]] if not is_gap(cell, table.missing))
        if not any(DATED.match(read_cell_text(cell)) for cell in islice(times, FIRST_TIMES)):
            return
        place = places[0]
        if len(places) > 1:
            place = len(table.names)
            table = join_columns(table, table.names[places[0]], places)
        cells, codes = distinct(table.columns[place])
        self._days = days = dict(self._days)
        for code, cell in enumerate(cells):
            if (match := DATED.match(read_cell_text(cell))) is None:
                continue
            text = match[1]
            seconds = _count_seconds(*match.groups()[1:])
            if (day := days.get(text)) is None:
                dates = {order: one.date() for order in NAMES if (one := parse_moment(text, day_first=order))}
                days[text] = _Day(dates, seconds, seconds, table.cell(int((codes == code).argmax()), place))
                if dates.keys() == {self._assumed}:
                    self._is_proven = True
                    return
            elif not day.first <= seconds <= day.last:
                days[text] = day._replace(first=min(day.first, seconds), last=max(day.last, seconds))

    def check(self, *, doubts_dots: bool = False) -> list[tuple[str, str]]:
        """Return a remark with its cell if the dates contradict the user's order.

        Args:
            doubts_dots: Whether dates with dots have to show that they begin with the month, if the task assumes that.

        Raises:
            DataFileInvalid: they contradict an order that the user has not given.
        """
        open_days = ((text, day) for text, day in self._days.items() if len({*day.dates.values()}) > 1)
        if self._is_proven or (first := next(open_days, None)) is None:
            return []
        text, day = first
        assumed = self._assumed
        # Other dates that may be read both ways are refused when they are parsed.
        if self._given is None and self._day_first is None and "." not in text:
            return []
        value, part = NAMES[not assumed]
        if self._shows(not assumed):
            if self._given is not None:
                given = option("date_order", NAMES[assumed][0])
                return [(f"Dates are read by {given}, although they are regular only with the {part} first", day.cell)]
            remedy = option("date_order", value)
            raise DataFileInvalid(
                f"{day.cell}, which would be read as {day.dates[assumed]}, but the dates are regular only with the "
                f"{part} first: expected {f'{remedy}, or ' if remedy else ''}dates such as {day.dates[not assumed]}"
            )
        if doubts_dots and "." in text and self._given is None and not assumed and not self._shows(assumed):
            raise DataFileInvalid(
                f"{day.cell}, which may begin with the day or the month: "
                f"expected {day.dates[True]} or {day.dates[False]}{or_option('date_order', 'day-first', 'month-first')}"
            )
        return []

    def _shows(self, order: bool) -> bool:
        """Return whether the dates are regular in this order, and not in the other."""
        days = [*self._days.values()]
        links, other_links = (self._count_links(one) for one in (order, not order))
        # A single date that is valid only in this order may be a damaged one, so it has to outweigh the other's links.
        if proofs := sum(day.dates.keys() == {order} for day in days):
            return links + proofs > other_links
        days = [day for day in days if len(day.dates) == len(NAMES)]
        has_times = any(day.first < day.last for day in days)
        dates, others = ([day.dates[one] for day in days] for one in (order, not order))
        if not has_times and _are_months(dates) != _are_months(others):
            return _are_months(dates)
        # Without a pace and without times, days that follow each other are no likelier than months.
        if not other_links and (has_times or self._step is not None):
            return links > 0
        return links > other_links and _is_sorted(dates) and not _is_sorted(others)

    def _count_links(self, order: bool) -> int:
        """Return the number of dates that another one follows without a gap, in this order."""
        days = {day.dates[order].toordinal(): day for day in self._days.values() if order in day.dates}
        has_times = any(day.first < day.last for day in days.values())
        step = (self._step or (HOUR if has_times else DAY)) / DAY
        if step < 1 - TOLERANCE:
            return sum(days[at + 1].first + DAY - days[at].last <= self._reach for at in days if at + 1 in days)
        numbers = sorted(days)
        return sum(
            bisect_left(numbers, at + step * (1 - TOLERANCE)) < bisect_left(numbers, at + step * (1 + TOLERANCE))
            for at in numbers
        )


def check_date_order(evidence: DateEvidence, table: Table, places: Sequence[int], *, doubts_dots: bool = False) -> None:
    """Add a table to the evidence. Add the remark of `DateEvidence.check` to its notes, or raise as that does."""
    evidence.add(table, places)
    table.notes.extend(evidence.check(doubts_dots=doubts_dots))


def _count_seconds(hour: str | None, minute: str | None, half: str | None) -> float:
    """Return the seconds since midnight of a time of day, which may be missing."""
    hours = int(hour or 0)
    if half is not None:
        hours = hours % 12 + 12 * (half.lower() == "pm")
    return hours * HOUR + 60 * int(minute or 0)


def _are_months(dates: Sequence[date]) -> bool:
    """Return whether the dates keep one day of the month, and pass a new year without a longer step than usual.

    In the other order, they are the first days of one month in each year.
    """
    steps: dict[bool, list[int]] = {True: [], False: []}
    for before, after in pairwise(sorted({*dates})):
        steps[before.year < after.year].append((after - before).days)
    if len({one.day for one in dates}) > 1 or not all(steps.values()):
        return False
    return min(steps[True]) <= (1 + TOLERANCE) * max(steps[False])


def _is_sorted(dates: list[date]) -> bool:
    """Return whether the dates only rise, or only fall."""
    return sorted(dates) in (dates, dates[::-1])
