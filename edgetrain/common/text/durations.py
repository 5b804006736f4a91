"""Read and write durations such as `90s`, `10m`, `2h`, `1d` and `1w`."""

import re
from collections.abc import Mapping
from datetime import timedelta
from typing import Final, Literal

from edgetrain.common.text.names import plain
from edgetrain.errors import UsageError

TimeUnit = Literal["s", "ms", "us", "ns", "min", "h", "d"]
SECONDS: Final[Mapping[TimeUnit, float]] = {
    "s": 1,
    "ms": 1e-3,
    "us": 1e-6,
    "ns": 1e-9,
    "min": 60,
    "h": 3600,
    "d": 86_400,
}
#: Each unit -> a regular expression for the ways to write it, in lower case.
SPELLINGS: Final[Mapping[TimeUnit, str]] = {
    "ms": "ms(ecs?)?|millis(econds?)?",
    "us": "[uμ]s(ecs?)?|micros(econds?)?",
    "ns": "ns(ecs?)?|nanos(econds?)?",
    "s": "s|secs?|seconds?",
    "min": "mins?|minutes?",
    "h": "h|hours?",
    "d": "d|days?",
}
DAY: Final = SECONDS["d"]
WEEK: Final = 7 * DAY
#: The mean year and month of the Gregorian calendar, which are whole seconds.
YEAR: Final = 31_556_952
MONTH: Final = YEAR // 12
WEEKS: Final = re.compile("w|wks?|weeks?")
#: The spellings of periods that have no fixed length -> their months.
PERIODS: Final = {"mos?|months?": 1, "q|quarters?": 3, "y|yrs?|years?": 12}
#: `describe_duration` uses a unit for a number with a fraction only from this number on: `20.5 min`, but `90 s`.
MIN_FRACTIONAL: Final = 20
#: A number and a word. A comma before three digits may separate thousands, so it is not read.
QUANTITY: Final = re.compile(r"(\d{1,12}(?:\.\d*|,\d\d?)?|\.\d+) ?([a-zμ]*)")


def split_quantity(given: object) -> tuple[float, str]:
    """Return the number and the unit of a text such as `2.5 kHz`, or (0, "") if it is no such text."""
    # `plain` converts to lower case, and removes extra spaces. So the unit is returned in lower case.
    match = QUANTITY.fullmatch(plain(str(given)))
    return (float(match[1].replace(",", ".")), match[2]) if match else (0, "")


def find_seconds(given: object) -> float | None:
    """Return the seconds of a number with a unit of time, or None."""
    number, word = split_quantity(given)
    # In a duration, `m` means minutes, and not months.
    word = "min" if word == "m" else word
    if WEEKS.fullmatch(word):
        return number * WEEK
    return next((number * SECONDS[unit] for unit, pattern in SPELLINGS.items() if re.fullmatch(pattern, word)), None)


def find_months(given: object) -> float | None:
    """Return the months of a text such as `3months`, `1q` or `2 years`, or None."""
    number, word = split_quantity(given)
    return next((number * months for pattern, months in PERIODS.items() if re.fullmatch(pattern, word)), None)


def parse_duration(given: object, name: str = "the duration", *, at_least: int = 0) -> float:
    """Return the seconds of a `timedelta`, or of a text such as `2.56s`.

    A bare number might mean rows, so it is refused.

    Raises:
        UsageError: it is no positive duration, or has fewer seconds than `at_least`. The message begins with `name`.
    """
    seconds = given.total_seconds() if isinstance(given, timedelta) else find_seconds(given)
    if seconds is None or seconds <= 0:
        raise UsageError(f"{name} is {given!r}: expected a duration with its unit, such as 2.56s, 10min, 2h or 1d")
    if seconds < at_least:
        raise UsageError(f"{name} is {given!r}: expected at least {format_duration(at_least)}")
    return seconds


def format_duration(seconds: int) -> str:
    """Format seconds in the largest unit that divides them, as `parse_duration` reads them."""
    units: tuple[TimeUnit, ...] = ("d", "h", "min", "s")
    return next(f"{seconds // SECONDS[unit]:.0f}{unit}" for unit in units if seconds % SECONDS[unit] == 0)


def describe_duration(seconds: float, space: str = " ") -> str:
    """Return seconds for a reader, such as `2.56 s`, `15 min` or `7 d`. Without a `space`, an option takes the text."""
    units: tuple[TimeUnit, ...] = ("d", "h", "min")
    for unit in units:
        number = round(seconds / SECONDS[unit], 6)
        # Up to and including one minute, a duration is given in seconds.
        if seconds > SECONDS["min"] and (number.is_integer() or number >= MIN_FRACTIONAL):
            return f"{number:g}{space}{unit}"
    return f"{seconds:g}{space}s"
