"""Schedules such as `rate(5 minutes)` and `cron(0 12 ? * MON-FRI *)`, in UTC, with a resolution of one minute.

These are the schedules of EventBridge's rules. `read_schedule` parses one, and the event bus (`bus.py`) calls its
`latest` again and again, to start the rule's targets once for each due time. The syntax is that of AWS:
https://docs.aws.amazon.com/eventbridge/latest/userguide/eb-create-rule-schedule.html
"""

import calendar
import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from functools import lru_cache
from typing import Final, Protocol

RATE: Final = re.compile(r"rate\((?P<count>[1-9]\d*)\s+(?P<unit>minute|hour|day)(?P<plural>s?)\)")
CRON: Final = re.compile(r"cron\((.*)\)")
#: Examples: `1-5/2`, `*/10`, `7`.
RANGE: Final = re.compile(r"(?P<first>\*|\w+)(?:-(?P<last>\w+))?(?:/(?P<step>[1-9]\d*))?")
MONTHS: Final = ("JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC")
DAYS: Final = ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT")
DAY_OF_WEEK: Final = rf"[1-7]|{'|'.join(DAYS)}"
#: Stands in the field for the day of the month or of the week, to leave the choice of days to the other one.
ANY: Final = "?"


class ScheduleInvalid(ValueError):
    """A text is not a valid schedule; the message says why."""


class Schedule(Protocol):
    """The schedule of a rule."""

    def latest(self, now: datetime, since: datetime) -> datetime | None:
        """Return the last due time up to `now`, or None if that is a minute or more ago.

        `since` is when the rule was created. No time before that is due.
        """
        ...


@dataclass(frozen=True)
class Rate:
    """A fixed interval, which begins when the rule is created."""

    period: timedelta

    def latest(self, now: datetime, since: datetime) -> datetime | None:
        # The whole periods since the rule's creation. It is first due after one period, and not at once.
        count = (now - since) // self.period
        due = since + count * self.period
        return due if count > 0 and now - due < timedelta(minutes=1) else None


@dataclass(frozen=True)
class Cron:
    """Due when all fields match. `is_day` checks the days of the month and of the week."""

    minutes: frozenset[int]
    hours: frozenset[int]
    months: frozenset[int]
    years: frozenset[int]
    is_day: Callable[[date], bool]

    def latest(self, now: datetime, since: datetime) -> datetime | None:
        due = now.replace(second=0, microsecond=0)
        is_due = (
            due.minute in self.minutes
            and due.hour in self.hours
            and due.month in self.months
            and due.year in self.years
            and self.is_day(due.date())
        )
        return due if is_due and due >= since else None


@lru_cache(maxsize=1024)
def read_schedule(text: str) -> Schedule:
    """Parse the schedule expression of a rule.

    Raises:
        ScheduleInvalid: the expression is invalid.
    """
    if match := RATE.fullmatch(text):
        count = int(match["count"])
        # `rate(1 minute)` and `rate(5 minutes)` are valid, but `rate(1 minutes)` and `rate(5 minute)` are not.
        if (count == 1) == bool(match["plural"]):
            raise ScheduleInvalid("of 1 the unit is singular, and of more it is plural")
        try:
            return Rate(count * timedelta(**{f"{match['unit']}s": 1}))
        except OverflowError as error:
            raise ScheduleInvalid("it is too long") from error
    if match := CRON.fullmatch(text):
        return _cron(match[1].split())
    raise ScheduleInvalid("expected rate(VALUE UNIT) or cron(FIELDS)")


def _cron(fields: list[str]) -> Cron:
    """Parse the six fields of a cron expression, or raise `ScheduleInvalid`."""
    if len(fields) != 6:
        raise ScheduleInvalid(
            f"cron has {len(fields)} fields: expected minutes, hours, day of month, month, day of week, year"
        )
    minutes, hours, day_of_month, months, day_of_week, years = fields
    if (day_of_month == ANY) == (day_of_week == ANY):
        raise ScheduleInvalid("one of day of month and day of week must be ?, and the other must not")
    return Cron(
        minutes=_numbers(minutes, 0, 59, "minutes"),
        hours=_numbers(hours, 0, 23, "hours"),
        months=_numbers(months, 1, 12, "month", MONTHS),
        years=_numbers(years, 1970, 2199, "year"),
        is_day=_of_month(day_of_month) if day_of_week == ANY else _of_week(day_of_week),
    )


def _numbers(text: str, least: int, most: int, field: str, names: tuple[str, ...] = ()) -> frozenset[int]:
    """Return the numbers of a field such as `1,3-5,*/10`. A range whose end is before its start wraps around.

    `least` and `most` are the field's bounds, `field` is its name for messages, and `names` may stand for its numbers.
    """
    numbers: set[int] = set()
    for part in text.split(","):
        written = RANGE.fullmatch(part)
        if written is None or (written["first"] == "*" and written["last"]):
            raise ScheduleInvalid(f"{field} has {part!r}, which is not supported")
        step = int(written["step"] or 1)
        if written["first"] == "*":
            first = least
            last = most
        else:
            first = _number(written["first"], least, most, field, names)
            if written["last"]:
                last = _number(written["last"], least, most, field, names)
            elif written["step"]:  # `5/10` runs from 5 to the end of the field's range
                last = most
            else:
                last = first
        # Both lines count modulo the size of the field, so the hours `22-2` are 22, 23, 0, 1 and 2.
        span = (last - first) % (most - least + 1)
        numbers |= {least + (first - least + offset) % (most - least + 1) for offset in range(0, span + 1, step)}
    return frozenset(numbers)


def _number(text: str, least: int, most: int, field: str, names: tuple[str, ...]) -> int:
    """Return the number that a text gives, as digits or as one of `names`, which count from 1."""
    if text.upper() in names:
        number = names.index(text.upper()) + 1
    elif text.isdecimal():
        number = int(text)
    else:
        number = -1  # outside every range, so it is refused below
    if not least <= number <= most:
        raise ScheduleInvalid(f"{field} has {text!r}: expected {least} to {most}")
    return number


def _of_month(text: str) -> Callable[[date], bool]:
    """Parse days of the month: numbers, `L` (the last day), `15W` (the weekday nearest to the 15th)."""
    if text == "L":
        return lambda day: day.day == _length(day)
    if nearest := re.fullmatch(r"(\d{1,2})W", text):
        wanted = _number(nearest[1], 1, 31, "day of month", ())
        return lambda day: wanted <= _length(day) and day == _nearest_weekday(day.replace(day=wanted))
    numbers = _numbers(text, 1, 31, "day of month")
    return lambda day: day.day in numbers


def _of_week(text: str) -> Callable[[date], bool]:
    """Parse the field for the day of the week.

    It has numbers from Sunday, names, `L` (Saturday), `6L` (the last Friday), or `3#2` (the second Tuesday).
    """
    if last := re.fullmatch(rf"({DAY_OF_WEEK})L", text, re.IGNORECASE):
        wanted = _number(last[1], 1, 7, "day of week", DAYS)
        return lambda day: _weekday(day) == wanted and day.day + 7 > _length(day)
    if counted := re.fullmatch(rf"({DAY_OF_WEEK})#([1-5])", text, re.IGNORECASE):
        wanted = _number(counted[1], 1, 7, "day of week", DAYS)
        which = int(counted[2])
        return lambda day: _weekday(day) == wanted and (day.day - 1) // 7 + 1 == which
    numbers = _numbers("7" if text == "L" else text, 1, 7, "day of week", DAYS)
    return lambda day: _weekday(day) in numbers


def _weekday(day: date) -> int:
    """Return the day of the week; 1 is Sunday."""
    return day.isoweekday() % 7 + 1


def _length(day: date) -> int:
    """Return the number of days in a date's month."""
    return calendar.monthrange(day.year, day.month)[1]


def _nearest_weekday(day: date) -> date:
    """Return the nearest day from Monday to Friday in the same month."""
    # A Saturday moves to Friday, and a Sunday to Monday. If that is in another month, it moves the other way.
    if day.isoweekday() == 6:
        return day + timedelta(days=2 if day.day == 1 else -1)
    if day.isoweekday() == 7:
        return day + timedelta(days=-2 if day.day == _length(day) else 1)
    return day
