"""Units of time, in options and in the names of columns.

A log's *samples* are the evenly spaced steps to which its rows are resampled. A `Calendar` gives their `rate` in a
second, and knows about months and working days.
"""

import re
from typing import Final, NamedTuple

from edgetrain import limits
from edgetrain.common.text.durations import (
    DAY,
    MONTH,
    SPELLINGS,
    TimeUnit,
    find_months,
    find_seconds,
    parse_duration,
    split_quantity,
)
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError
from edgetrain.inputs.logs.steps import Calendar

#: The unit after a rate's number -> its factor. A number without a unit is in hertz.
HERTZ: Final = {"": 1, "hz": 1, "khz": 1000}
ROWS: Final = re.compile("(row|sample|step)s?")


class Length(NamedTuple):
    """A duration that a user gives either in `seconds` or in `rows`. The other field is 0.

    If it was given in `months`, `seconds` has that many months of mean length.
    """

    seconds: float = 0
    rows: int = 0
    months: float = 0

    def count_samples(self, calendar: Calendar) -> int:
        """Return the number of samples that this duration spans.

        If samples are less than a day apart, months are rounded to whole days, so that the duration ends at the time of
        day at which it begins.
        """
        if self.months and calendar.rate * DAY > 1:
            return calendar.count_steps(round(self.seconds / DAY) * DAY)
        return self.rows or calendar.count_steps(self.seconds)


def parse_length(given: object, name: str) -> Length:
    """Return the value of the option of this name, such as `2.56s` or `30rows`, or raise `UsageError`."""
    number, word = split_quantity(given)
    if ROWS.fullmatch(word) and number >= 1 and number == int(number):
        return Length(rows=int(number))
    if months := find_months(given):
        return Length(seconds=months * MONTH, months=months)
    try:
        return Length(seconds=parse_duration(given, option(name)))
    except UsageError as error:
        raise UsageError(f"{error}; or 1w, 1month, or whole rows, such as 30rows") from None


def find_named_unit(name: str) -> TimeUnit | None:
    """Return the unit in a name such as `time_ms`, `timeMs` or `Time (s)`."""
    # Split a name such as `timeMs` at its capital. Two small letters have to precede it, so `mS` stays one word.
    words = re.findall(r"[a-zμ]+", plain(re.sub(r"(?<=[a-z]{2})(?=[A-Z])", " ", name)))
    return next((unit for unit, pattern in SPELLINGS.items() for word in words if re.fullmatch(pattern, word)), None)


def parse_rate(given: object) -> float | None:
    """Return the rows in a second of an option such as `50`, `2kHz` or `1/15min`; None if it is not given.

    Raises:
        UsageError: it is not a rate, or is too high.
    """
    if given is None:
        return None
    rows, slash, time = str(given).partition("/")
    number, word = split_quantity(rows)
    # An unknown unit gives the rate 0, which is refused below.
    rate = number * HERTZ.get(word, 0)
    if slash:
        # A period without a number, as in `1/h`, means one such unit.
        period = time if time.strip()[:1].isdigit() else f"1{time}"
        seconds = find_seconds(period) or MONTH * (find_months(period) or 0)
        rate = number / seconds if seconds and not word else 0
    if not 0 < rate <= limits.MAX_LOG_RATE:
        raise UsageError(
            f"{option('rate')} is {given!r}: expected the rows in a second, such as 50, 0.1 or 1/15min, "
            f"and at most {limits.MAX_LOG_RATE:,}"
        )
    return rate
